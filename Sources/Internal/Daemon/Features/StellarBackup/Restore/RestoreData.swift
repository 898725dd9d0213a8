import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarSystem

/// One node's part of a restore. Data waits in the staging area, which a restart of the daemon empties.
struct RestoreData: BackupTask {
    static let kind = "RestoreData"

    enum Action: Sendable, Codable {
        /// Checks that the data fits, or with `discarding` that it would without the volumes' current data and trash.
        case checkRoom(discarding: Bool)
        /// Reads the data from the repository, which checks it, without storing it.
        case verify
        /// Permanently deletes the volumes' data.
        case erase
        case download
        /// Checks that `install` can start as soon as the replicas have stopped.
        case check
        /// Waits until the runs of jobs have stopped too.
        case waitUntilUnused
        /// Replaces the volumes, or with `isNew` creates them.
        case install(known: VolumeCatalog, isNew: Bool)
        /// Passes the dumps of a service to its running replicas.
        case load(service: String)
        /// Records that all dumps are loaded.
        case finishLoading
        case discard
    }

    struct Volume: Sendable, Codable {
        var id: VolumeID
        /// The files to restore. Without them, the volume starts empty.
        var saved: SavedVolume?
        /// See `VolumeStatus`.
        var lastUse: VolumeStatus.LastUse?
        var steps: StepLog?

        /// The part of the volume's status after the restore that says which code it fits.
        var status: VolumeStatus {
            var status: VolumeStatus = VolumeStatus(blank: id)
            (status.lastUse, status.steps) = (lastUse, steps ?? StepLog())
            return status
        }
    }

    private static let pollInterval = Duration.milliseconds(250)
    /// How long the runs of jobs get to stop.
    private static let stopLimit = Duration.seconds(120)
    /// How long a service may take to initialize its empty volumes and open a port.
    private static let startLimit = Duration.seconds(600)
    /// How long to wait for further signs of readiness after that. Some never come while the service has no data.
    private static let settleLimit = Duration.seconds(60)

    var app: String
    var attempt: UInt64
    var volumes: [Volume] = []
    var dumps: [SavedDump] = []
    /// Whether this gives up an unfinished restore. A volume that it has not replaced then stays, with its last writes.
    var isGivingUp = false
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
        case .checkRoom(let discarding): try await checkRoom(context, discarding: discarding)
        case .verify: try await verify(in: session)
        case .erase:
            try await waitUntilUnused(context)
            try await context.reconciler.volumes.erase(volumes.map(\.id), of: app, by: session.requester)
        case .waitUntilUnused: try await waitUntilUnused(context)
        case .download: try await context.stagingLock.withLock(app) { try await download(in: session) }
        case .check: try await check(context)
        case .install(let known, let isNew):
            return try await context.stagingLock.withLock(app) {
                try await install(context, known: known, isNew: isNew, by: session.requester)
            }
        case .load(let service):
            for dump in dumps where dump.replica.service == service { try await load(dump, in: session) }
        case .finishLoading: try await context.reconciler.volumes.finishLoading(volumes.map(\.id), of: app)
        case .discard: await context.volumes.discardStaging(token: token)
        }
        return []
    }

    // MARK: Making room

    /// The bytes that the download needs. A dump needs room twice: as a file, and in the database.
    private var size: UInt64 { Self.sum(volumes.compactMap(\.saved?.size) + (dumps + dumps).map(\.size)) }

    private func checkRoom(_ context: BackupContext, discarding: Bool) async throws {
        let deleted = discarding ? volumes.map(\.id) : []
        guard let reason = try await context.host.disk.shortage(for: size, without: deleted, staged: downloads(context))
        else { return }
        throw StellarError(
            .resourceExhausted,
            "not enough disk space for the restore of \(app) on \(context.own): \(reason)"
        )
    }

    /// Whether the download would fit twice, so that a backup's temporary files are unlikely to take the room that it needs.
    func hasRoomToSpare(_ context: BackupContext) async throws -> Bool {
        try await context.host.disk.shortage(for: Self.sum([size, size]), without: [], staged: []) == nil
    }

    private func verify(in session: BackupSession) async throws {
        let files = volumes.compactMap(\.saved).map { (name: "/", snapshot: $0.snapshot) }
        try await checkNoRuns(session.context)
        session.step("Verifying the backup of \(app)")
        for (name, snapshot) in files + dumps.map({ (name: $0.file, snapshot: $0.snapshot) }) {
            try await session.repository.read(file: name, of: snapshot) { _ in }
        }
    }

    // MARK: Downloading

    /// The staging areas of all attempts to restore the app.
    private func downloads(_ context: BackupContext) async throws -> [String] {
        try await context.host.disk.stagingTokens().filter { $0.hasPrefix(tokenPrefix) }
    }

    private func discardDownloads(_ context: BackupContext) async throws {
        for name in try await downloads(context) { await context.volumes.discardStaging(token: name) }
    }

    private func download(in session: BackupSession) async throws {
        let context = session.context
        let disk = context.host.disk
        try await discardDownloads(context)
        let saved: [VolumeID: SavedVolume] = volumes.reduce(into: [:]) { $0[$1.id] = $1.saved }
        do {
            try await disk.withRoom(for: size, describedAs: "the restore of \(app) on \(context.own)") {
                try await disk.stage(saved, dumps: dumps, token: token, in: session)
            }
        } catch {
            try? await context.apps.withoutInterruption { await context.volumes.discardStaging(token: token) }
            throw error
        }
    }

    static func sum(_ sizes: [UInt64]) -> UInt64 {
        UInt64(clamping: sizes.reduce(UInt128.zero) { $0 + UInt128($1) })
    }

    // MARK: Replacing volumes

    private func check(_ context: BackupContext) async throws {
        try await checkNoRuns(context)
        guard try await context.host.disk.stagingTokens().contains(token) else {
            throw StellarError(.aborted, "\(context.own) no longer has the downloaded data; try again")
        }
    }

    private func checkNoRuns(_ context: BackupContext) async throws {
        try await context.reconciler.volumes.waitForOperations(of: app)
        let runs = context.apps.context.store.jobRuns(of: app).map(\.container)
        for user in try await context.volumes.users(of: volumes.map(\.id))
        where user.isTemporary && !runs.contains(user) {
            throw StellarError(
                .failedPrecondition,
                "\(Remedy("run", "\(app).\(user.service)")) is using the volumes; wait for it to finish"
            )
        }
    }

    private func waitUntilUnused(_ context: BackupContext) async throws {
        let deadline = context.clock.now + Self.stopLimit
        while context.clock.now < deadline, try await !context.volumes.users(of: volumes.map(\.id)).isEmpty {
            try await context.clock.sleep(for: Self.pollInterval)
        }
    }

    private func install(
        _ context: BackupContext,
        known: VolumeCatalog,
        isNew: Bool,
        by requester: Requester
    ) async throws -> [VolumeClaim] {
        try await waitUntilUnused(context)
        var claims: [VolumeClaim] = []
        for volume in volumes {
            let claim = try await context.reconciler.volumes.restore(
                volume.id,
                from: volume.saved == nil ? .empty : .staged(token: token),
                known: known.claims(of: volume.id),
                isNew: isNew,
                keeping: isGivingUp ? volume.saved?.status.claim : nil,
                by: requester
            ) { status in
                status.needsAdmin = status.needsAdmin || volume.saved?.status.needsAdmin == true
                (status.lastUse, status.steps) = (volume.lastUse, volume.status.steps)
                status.awaitsDump = volume.saved?.status.awaitsDump ?? !dumps.isEmpty
            }
            claims.append(claim)
        }
        return claims
    }

    // MARK: Loading dumps

    private func load(_ dump: SavedDump, in session: BackupSession) async throws {
        let host = session.context.host
        let container = host.container(of: dump.replica.moved(to: app))
        session.step("Waiting for \(container.replica) to accept its dump")
        try await waitUntilReady(container, for: dump, in: session.context)
        let progress = session.step("Loading the dump of \(container.replica)")
        try await host.disk.withRoom(for: 0, describedAs: "the data of \(container.replica)") {
            try await host.disk.load(dump, token: token, into: container, progress: progress)
        }
    }

    /// Waits until the replica behaves as it did during the backup: it has the same ports open, and can make a dump.
    ///
    /// A health check is not enough. Database images run a temporary local server while they initialize, which passes it.
    private func waitUntilReady(
        _ container: any DumpTarget,
        for dump: SavedDump,
        in context: BackupContext
    ) async throws {
        var deadline = context.clock.now + Self.startLimit
        while context.clock.now < deadline {
            guard context.apps.context.cache.current.apps[app]?.restore?.id == attempt else {
                throw StellarError(.aborted, "app \(app) was removed, or a newer restore has taken over")
            }
            let open = try await container.openPorts()
            if container.isRunning, dump.ports.isEmpty || !open.isDisjoint(with: dump.ports) {
                deadline = min(deadline, context.clock.now + Self.settleLimit)
                if open.isSuperset(of: dump.ports),
                    (try? await container.dump(dump.commands.dump, stallLimit: Self.settleLimit) { _ in }) != nil
                {
                    return
                }
            }
            try await context.clock.sleep(for: Self.pollInterval)
        }
    }
}
