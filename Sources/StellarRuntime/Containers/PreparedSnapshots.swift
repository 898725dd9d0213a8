import Synchronization

/// Caches the mounts of new snapshots until their task is created, which saves a round trip on the first start.
final class PreparedSnapshots: Sendable {
    private let mounts = Mutex<[String: [ContainerdMount]]>([:])
    /// Bounds the cache in case containers are never started. Uncached mounts are requested again.
    private static let limit = 256

    func keep(_ list: [ContainerdMount], for id: String) {
        mounts.withLock { mounts in
            if mounts.count >= Self.limit { mounts.removeAll() }
            mounts[id] = list
        }
    }

    func take(_ id: String) -> [ContainerdMount]? {
        mounts.withLock { $0.removeValue(forKey: id) }
    }
}
