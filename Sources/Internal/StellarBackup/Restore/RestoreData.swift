import Glibc
import NIOCore
import StellarAgent
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarRuntime
import StellarState
import StellarSystem
import SystemPackage

/// One node's part of a restore. Data waits in the staging area, which a restart of the daemon empties.
struct RestoreData: BackupTask {
    static let kind = "RestoreData"

    enum Action: Sendable, Codable {
        case download
        /// Checks that `install` can start as soon as the replicas have stopped.
        case check
        /// Replaces the volumes, or with `isNew` creates them.
        case install(known: VolumeCatalog, isNew: Bool)
        /// Passes the dumps of a service to its running replicas.
        case load(service: String)
        case discard
    }

    struct Volume: Sendable, Codable {
        var id: VolumeID
        /// nil for an empty volume.
        var saved: SavedVolume?
    }

    /// Per-app lock, so that no restore installs data that a newer one is deleting.
    private static let lock = KeyedLock<String>()
    private static let pollInterval = Duration.milliseconds(250)
    /// How long the runs of jobs get to stop.
    private static let stopLimit = Duration.seconds(120)
    /// How long a service may take to initialize its empty volumes and open a port.
    private static let startLimit = Duration.seconds(600)
    /// How long to wait for further signs of readiness after that. Some never come while the service has no data.
    private static let settleLimit = Duration.seconds(60)
    private static let chunkSize = 256 << 10

    var app: String
    var attempt: UInt64
    var volumes: [Volume] = []
    var dumps: [SavedDump] = []
    var action = Action.download

    private var tokenPrefix: String { "restore-\(app)." }
    private var token: String { "\(tokenPrefix)\(attempt)" }

    /// - Returns: the new claims.
    func run(in session: BackupSession) async throws -> [VolumeClaim] {
        guard Name.problem(with: app) == nil, volumes.allSatisfy({ $0.id.app == app }) else {
            throw StellarError(.invalidArgument, "invalid restore request")
        }
        let context = session.context
        switch action {
        case .download: try await Self.lock.withLock(app) { try await download(in: session) }
        case .check: try await check(context)
        case .install(let known, let isNew):
            return try await Self.lock.withLock(app) { try await install(context, known: known, isNew: isNew) }
        case .load(let service):
            for dump in dumps where dump.replica.service == service { try await load(dump, in: session) }
        case .discard: await context.volumes.discardStaging(token: token)
        }
        return []
    }

    private func path(_ name: String, in folders: VolumeFolders) -> String {
        "\(folders.staging)/\(token)/.download/\(name)"
    }

    // MARK: Downloading

    private func download(in session: BackupSession) async throws {
        let disk = session.context.volumes
        let folders = disk.folders
        for name in try await blocking(evenIfCancelled: true, { try Disk.names(in: folders.staging) })
        where name.hasPrefix(tokenPrefix) {
            await disk.discardStaging(token: name)
        }
        // A dump needs room twice: as a file, and in the database.
        let size = Self.sum(volumes.compactMap(\.saved?.size) + (dumps + dumps).map(\.size))
        do {
            try await folders.withRoom(for: size, describedAs: "the restore of \(app) on \(session.context.own)") {
                try await blocking(evenIfCancelled: true) { try folders.create(".staging", token, ".download") }
                for snapshot in Set(volumes.compactMap(\.saved?.snapshot)).sorted() {
                    try await download(snapshot, in: session)
                }
                for dump in dumps { try await download(dump, in: session) }
                // Otherwise the data would be written to disk while the app is stopped.
                try await blocking(evenIfCancelled: true) { try VolumeFolders.flush(folders.directory) }
            }
        } catch {
            await shielded { await disk.discardStaging(token: token) }
            throw error
        }
    }

    private static func sum(_ sizes: [UInt64]) -> UInt64 {
        UInt64(clamping: sizes.reduce(UInt128.zero) { $0 + UInt128($1) })
    }

    private func download(_ snapshot: String, in session: BackupSession) async throws {
        let folders = session.context.volumes.folders
        let wanted = volumes.compactMap { volume in volume.saved.map { (id: volume.id, saved: $0) } }.filter {
            $0.saved.snapshot == snapshot
        }
        let directory = path("files", in: folders)
        try await blocking(evenIfCancelled: true) { try folders.create(".staging", token, ".download", "files") }
        let progress = session.step("Downloading volume \(wanted.map(\.id.description).joined(separator: ", "))")
        try await session.repository.restore(
            snapshot,
            into: directory,
            size: Self.sum(wanted.map(\.saved.size)),
            progress: progress
        )
        try await blocking(evenIfCancelled: true) {
            for (id, saved) in wanted {
                let source = "\(directory)/\(saved.status.volume)"
                guard VolumeFolders.isDirectory(source), VolumeFolders.isDirectory("\(source)/data") else {
                    throw StellarError(
                        .dataLoss,
                        "the backup lacks the data of volume \(saved.status.volume); choose another with --at"
                    )
                }
                try folders.create(".staging", token, "\(id)")
                for part in ["data", "seeds"] where VolumeFolders.isDirectory("\(source)/\(part)") {
                    guard rename("\(source)/\(part)", "\(folders.staged(id, token: token))/\(part)") == 0 else {
                        throw Disk.failure("move", source)
                    }
                }
            }
        }
        try await VolumeFolders.remove([directory])
    }

    private func download(_ dump: SavedDump, in session: BackupSession) async throws {
        let progress = session.step("Downloading the dump of \(dump.replica)")
        let path = FilePath(path(dump.file, in: session.context.volumes.folders))
        let file = try FileDescriptor.open(
            path,
            .writeOnly,
            options: [.create, .exclusiveCreate, .closeOnExec],
            permissions: .ownerReadWrite
        )
        defer { try? file.close() }
        var size: UInt64 = 0
        try await session.repository.read(file: dump.file, of: dump.snapshot) { buffer in
            let count = try await blocking(evenIfCancelled: true) { try file.writeAll(buffer.readableBytesView) }
            size += UInt64(count)
            if Self.isWorthReporting(size, after: count) { progress(size, dump.size) }
        }
    }

    /// Limits progress reports to one in 16 MiB.
    private static func isWorthReporting(_ total: UInt64, after count: Int) -> Bool { total % (16 << 20) < count }

    // MARK: Replacing volumes

    private func check(_ context: BackupContext) async throws {
        try await context.reconciler.volumes.waitForOperations(of: app)
        guard VolumeFolders.isDirectory(path("", in: context.volumes.folders)) else {
            throw StellarError(.aborted, "\(context.own) no longer has the downloaded data; try again")
        }
        let runs = context.apps.context.store.jobRuns(of: app).map(\.container)
        for user in try await context.volumes.users(of: volumes.map(\.id))
        where user.isTemporary && !runs.contains(user) {
            throw StellarError(
                .failedPrecondition,
                "\"sctl run \(app).\(user.service)\" is using the volumes; wait for it to finish"
            )
        }
    }

    private func install(_ context: BackupContext, known: VolumeCatalog, isNew: Bool) async throws -> [VolumeClaim] {
        let deadline = ContinuousClock.now + Self.stopLimit
        while .now < deadline, try await !context.volumes.users(of: volumes.map(\.id)).isEmpty {
            try await Task.sleep(for: Self.pollInterval)
        }
        var claims: [VolumeClaim] = []
        for volume in volumes {
            let claim = try await context.reconciler.volumes.restore(
                volume.id,
                from: volume.saved == nil ? .empty : .staged(token: token),
                known: known.claims(of: volume.id),
                isNew: isNew,
                needsAdmin: volume.saved?.status.needsAdmin ?? false
            )
            claims.append(claim)
        }
        return claims
    }

    // MARK: Loading dumps

    private func load(_ dump: SavedDump, in session: BackupSession) async throws {
        let container = DumpContainer(replica: dump.replica.moved(to: app), context: session.context)
        let file = try FileDescriptor.open(
            FilePath(path(dump.file, in: session.context.volumes.folders)),
            .readOnly,
            options: .closeOnExec
        )
        defer { try? file.close() }
        session.step("Waiting for \(container.replica) to accept its dump")
        try await waitUntilReady(container, for: dump)
        let progress = session.step("Loading the dump of \(container.replica)")
        try await session.context.volumes.folders.withRoom(for: 0, describedAs: "the data of \(container.replica)") {
            try await container.load(dump.commands.restore) {
                try await blocking(evenIfCancelled: true) {
                    var buffer = ByteBuffer()
                    let count = try buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.chunkSize) {
                        try file.read(into: $0)
                    }
                    let offset = UInt64(try file.seek(offset: 0, from: .current))
                    if Self.isWorthReporting(offset, after: count) { progress(offset, dump.size) }
                    return count == 0 ? nil : buffer
                }
            }
        }
    }

    /// Waits until the replica behaves as it did during the backup: it has the same ports open, and can make a dump.
    ///
    /// A health check is not enough. Database images run a temporary local server while they initialize, which passes it.
    private func waitUntilReady(_ container: DumpContainer, for dump: SavedDump) async throws {
        var deadline = ContinuousClock.now + Self.startLimit
        while .now < deadline {
            guard container.context.apps.context.cache.current.apps[app]?.restore?.id == attempt else {
                throw StellarError(.aborted, "app \(app) was removed, or a newer restore has taken over")
            }
            let open = try await container.openPorts()
            if container.runningStatus != nil, dump.ports.isEmpty || !open.isDisjoint(with: dump.ports) {
                deadline = min(deadline, .now + Self.settleLimit)
                if open.isSuperset(of: dump.ports),
                    (try? await container.dump(dump.commands.dump, stallLimit: Self.settleLimit) { _ in }) != nil
                {
                    return
                }
            }
            try await Task.sleep(for: Self.pollInterval)
        }
    }
}
