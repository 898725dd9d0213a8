import StellarCore
import StellarSystem

/// Divides the free space of the volumes' disk between running apps and incoming data.
package struct DiskRoom: Sendable {
    var totalBytes: UInt64
    var freeBytes: UInt64
    var totalInodes: UInt64 = 0
    var freeInodes: UInt64 = 0

    /// The bytes that incoming data must leave free.
    var reserve: UInt64 { min(totalBytes / 8, 5 << 30) }
    private var inodeReserve: UInt64 { min(totalInodes / 16, 500_000) }

    /// The bytes that incoming data may use.
    package var available: UInt64 { freeInodes < inodeReserve ? 0 : freeBytes - min(reserve, freeBytes) }

    /// Whether the trash should be emptied early. The limit is inside the reserve, so data that fits never reaches it.
    package var isLow: Bool { freeBytes < reserve / 5 * 4 || freeInodes < inodeReserve / 5 * 4 }

    /// Explains why `bytes` more do not fit; nil if they do.
    func shortage(for bytes: UInt64) -> String? {
        guard bytes >= available else { return nil }
        guard freeInodes >= inodeReserve else { return "the disk has only \(freeInodes) free inodes" }
        return (bytes > 0 ? "it needs \(HumanSize.format(bytes)), but " : "")
            + "\(HumanSize.format(freeBytes)) is free, and \(HumanSize.format(reserve)) must stay free for running apps"
    }
}

extension VolumeFolders {
    private static let roomInterval = Duration.milliseconds(20)

    /// Measures the disk; nil if it does not report its size. Blocking.
    package var room: DiskRoom? {
        let parent = String(directory.dropLast(directory.pathParts.last?.count ?? 0))
        guard let space = DiskSpace(at: directory) ?? DiskSpace(at: parent), space.totalBytes > 0 else { return nil }
        return DiskRoom(
            totalBytes: space.totalBytes,
            freeBytes: space.freeBytes,
            totalInodes: space.totalInodes,
            freeInodes: space.freeInodes
        )
    }

    /// Throws `resourceExhausted` unless the disk can take `bytes` more and keep its reserve.
    package func checkRoom(for bytes: UInt64, describedAs name: String) async throws {
        if let reason = try await Self.blocking({ room?.shortage(for: bytes) }) {
            throw Self.noRoom(for: name, because: reason)
        }
    }

    /// Checks for room and runs `body`, which writes to the staging area. Cancels `body` if the disk reaches its reserve.
    /// After an error, the caller must delete what was written.
    ///
    /// - Parameters:
    ///   - bytes: how much `body` will write; 0 if that is unknown.
    ///   - name: completes "not enough disk space for".
    package func withRoom<Result: Sendable>(
        for bytes: UInt64,
        describedAs name: String,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        try await checkRoom(for: bytes, describedAs: name)
        return try await withThrowingTaskGroup(of: Result.self) { group in
            group.addTask {
                do {
                    return try await body()
                } catch  where "\(error)".lowercased().contains("no space left on device") {
                    throw Self.noRoom(for: name, because: "no space left on device")
                } catch {
                    try await checkRoom(for: 0, describedAs: name)
                    throw error
                }
            }
            group.addTask {
                while true {
                    try await Task.sleep(for: Self.roomInterval)
                    try await checkRoom(for: 0, describedAs: name)
                }
            }
            defer { group.cancelAll() }
            guard let result = try await group.next() else { throw CancellationError() }
            try await checkRoom(for: 0, describedAs: name)
            return result
        }
    }

    private static func noRoom(for name: String, because reason: String) -> StellarError {
        StellarError(
            .resourceExhausted,
            "not enough disk space for \(name): \(reason). Free some space, or use another node"
        )
    }
}
