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
    /// The restic command that each call stands for, in the order in which they started.
    var commands: [String] = []
    /// How long it takes to read the snapshot of a volume, and whether that fails.
    var downloadTime: Duration = .zero
    var failsDownloads: Bool = false
    fileprivate var files: [String: [UInt8]] = [:]
    fileprivate var lastID = 0x1000_0000

    /// Whether a snapshot has a volume with exactly these rows.
    func has(rows: [Int]) -> Bool { files.values.contains(Array(ByteBuffer(rows: rows).readableBytesView)) }
}

/// Takes the place of restic on one node.
struct SimulatedRepository: BackupRepository {
    /// The file in the snapshot of a volume.
    static let volumeFile: String = "rows"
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

    private func start(_ command: String) async throws {
        storage.commands.append(command)
        try await request()
    }

    private func checkUnlocked() throws {
        if storage.isLocked { throw StellarError(.aborted, "the backups are locked by another operation") }
    }

    func id() async throws -> String? {
        try await start("cat config")
        return storage.exists ? "simulated" : nil
    }

    func create() async throws {
        try await start("init")
        storage.exists = true
    }

    func listing() async throws -> Listing {
        try await start("snapshots")
        return (storage.snapshots, false)
    }

    func listingForWriter() async throws -> Listing {
        let found: Listing = try await listing()
        try checkUnlocked()
        return found
    }

    func save(
        file name: String,
        tags: [String],
        progress: @escaping Progress,
        _ body: @escaping @Sendable (@escaping Sink) async throws -> Void
    ) async throws -> SnapshotSummary {
        let received = Mutex<[UInt8]>([])
        try await body { buffer in received.withLock { $0 += buffer.readableBytesView } }
        try await start("backup \(name)")
        try checkUnlocked()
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
        try await start("dump \(name)")
        if name == Self.volumeFile {
            if storage.downloadTime > .zero { try await clock.sleep(for: storage.downloadTime) }
            if storage.failsDownloads { throw StellarError(.dataLoss, "the stored backups are damaged") }
        }
        guard let bytes = storage.files[snapshot] else { throw StellarError(.dataLoss, "snapshot \(snapshot) is gone") }
        try await body(ByteBuffer(bytes: bytes))
    }

    func forget(_ snapshots: [String], prune: Bool) async throws {
        try await start("forget")
        storage.snapshots.removeAll { snapshots.contains($0.id) }
        for id in snapshots { storage.files[id] = nil }
    }

    func testWriting() async throws {
        try await start("list keys")
        try checkUnlocked()
    }

    func removeStaleLocks() async throws { try await start("unlock") }
    /// No simulated process leaves a lock.
    func removeOwnLocks() -> Bool { false }
    func check(part: Int, of count: Int, progress: @escaping Progress) async throws { try await start("check") }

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
