import NIOCore
import StellarBackup
import StellarCore
import StellarState
import StellarSystem
import Synchronization

/// A backup location in memory. Each snapshot has one file.
final class SimulatedStorage: @unchecked Sendable {  // why: one thread runs a simulation
    var exists = false
    var isDown = false
    /// Whether another process has the exclusive lock.
    var isLocked = false
    var snapshots: [RepositorySnapshot] = []
    fileprivate var files: [String: [UInt8]] = [:]
    fileprivate var lastID = 0x1000_0000

    /// Whether a snapshot has a volume with exactly these rows.
    func has(rows: [Int]) -> Bool { files.values.contains(Array(ByteBuffer(rows: rows).readableBytesView)) }
}

/// Takes the place of restic on one node.
struct SimulatedRepository: BackupRepository {
    private static let latency = Duration.milliseconds(30)
    private static let noDirectories = StellarError(.unimplemented, "a simulated host has no directories")

    let location: BackupLocation
    let storage: SimulatedStorage
    let host: SimulatedHost
    let clock: HostClock

    /// Waits for the storage. Like restic, this needs some free disk space.
    private func request() async throws {
        try await clock.sleep(for: Self.latency)
        try host.disk.checkSpace()
        if storage.isDown { throw StellarError(.unavailable, "cannot reach the backup storage") }
    }

    func id() async throws -> String? {
        try await request()
        return storage.exists ? "simulated" : nil
    }

    func create() async throws {
        try await request()
        storage.exists = true
    }

    func listing() async throws -> (snapshots: [RepositorySnapshot], hasDamage: Bool) {
        try await request()
        return (storage.snapshots, false)
    }

    func save(
        file name: String,
        tags: [String],
        progress: @escaping Progress,
        _ body: @escaping @Sendable (@escaping Sink) async throws -> Void
    ) async throws -> SnapshotSummary {
        let received = Mutex<[UInt8]>([])
        try await body { buffer in received.withLock { $0 += buffer.readableBytesView } }
        try await testWriting()
        let bytes = received.withLock { $0 }
        storage.lastID += 1
        let id = String(storage.lastID, radix: 16)
        storage.files[id] = bytes
        storage.snapshots.append(RepositorySnapshot(id: id, time: clock.unixSeconds, tags: tags))
        // The snapshot can exist although its writer gets an error.
        try await request()
        return SnapshotSummary(snapshot: id, size: UInt64(bytes.count))
    }

    func read(file name: String, of snapshot: String, _ body: (ByteBuffer) async throws -> Void) async throws {
        try await request()
        guard let bytes = storage.files[snapshot] else { throw StellarError(.dataLoss, "snapshot \(snapshot) is gone") }
        try await body(ByteBuffer(bytes: bytes))
    }

    func forget(_ snapshots: [String], prune: Bool) async throws {
        try await request()
        storage.snapshots.removeAll { snapshots.contains($0.id) }
        for id in snapshots { storage.files[id] = nil }
    }

    func testWriting() async throws {
        try await request()
        if storage.isLocked { throw StellarError(.aborted, "the backups are locked by another operation") }
    }

    func removeStaleLocks() async throws { try await request() }
    func check(part: Int, of count: Int, progress: @escaping Progress) async throws { try await request() }

    func save(
        directories: [String: String],
        tags: [String],
        options: [String],
        progress: @escaping Progress
    ) throws -> SnapshotSummary {
        throw Self.noDirectories
    }

    func save(
        hostDirectory path: String,
        as name: String,
        tags: [String],
        progress: @escaping Progress
    ) async throws -> Summary {
        throw Self.noDirectories
    }

    func restore(_ snapshot: String, into directory: String, size: UInt64, progress: @escaping Progress) throws {
        throw Self.noDirectories
    }
}
