import StellarAgent
import StellarCore
import StellarSystem
import StellarVolumes

/// One node's part in restoring an app's host paths. It never replaces data: a host path has no trash, and may be in use by
/// programs that Stellar cannot stop.
struct RestoreHostMounts: BackupTask {
    static let kind: String = "RestoreHostMounts"

    enum Action: Sendable, Codable {
        /// Finds the paths that have no data, and checks that their downloads fit.
        case inspect
        case download
        case fill
        case discard
    }

    struct Item: Sendable, Codable {
        var path: String
        /// Has the path or one of its parents; nil if the backup has neither.
        var saved: SavedHostPath?
        /// The paths inside it that other apps have just got back, relative to it.
        var others: Set<String> = []
    }

    private static let pollInterval: Duration = .milliseconds(250)
    /// How long the runs of jobs get to stop.
    private static let stopLimit: Duration = .seconds(120)

    var app: String
    var attempt: UInt64
    /// Parents come before their subdirectories.
    var items: [Item] = []
    var action: Action = .inspect

    private var tokenPrefix: String { "host-paths-\(app)." }
    private var token: String { "\(tokenPrefix)\(attempt)" }
    /// No app has this name, so a missing path is no error, but a missing disk is.
    private static let nobody: HostPathUser = HostPathUser(app: "", createdAt: nil)

    /// - Returns: after `inspect`, the paths that have no data.
    func run(in session: BackupSession) async throws -> [String] {
        guard Name.problem(with: app) == nil else { throw StellarError(.invalidArgument, "invalid restore request") }
        for saved in items.compactMap(\.saved) { _ = try ResticRepository.validated(saved.snapshot) }
        let access: HostMountAccess = try HostMountAccess(session)
        switch action {
        case .inspect: return try await inspect(access)
        case .download: try await session.context.stagingLock.withLock(app) { try await download(access) }
        case .fill: try await session.context.stagingLock.withLock(app) { try await fill(access) }
        case .discard: await session.context.volumes.discardStaging(token: token)
        }
        return []
    }

    /// Runs a step for one path, and names the path in an error.
    private func withTree<Result: Sendable>(
        of item: Item,
        _ access: HostMountAccess,
        _ body: @escaping @Sendable (HostTree) throws -> Result
    ) async throws -> Result? {
        do {
            guard let tree = try await access.open(item.path, for: Self.nobody) else { return nil }
            return try await blocking(evenIfCancelled: true) { try body(tree) }
        } catch  where !Task.isCancelled {
            let cause: StellarError = StellarError(of: error)
            let name: String = "\(access.session.context.own):\(item.path)".withoutRemedies
            throw StellarError(cause.code, "host path \(name): \(cause.message)")
        }
    }

    private func inspect(_ access: HostMountAccess) async throws -> [String] {
        var empty: [String] = []
        for item in items {
            let isEmpty: Bool? = try await withTree(of: item, access) { tree in
                guard try !tree.hasData(awaiting: item.saved?.snapshot, besides: item.others) else { return false }
                guard let size = item.saved?.size, size > 0, let reason = tree.shortage(for: size) else { return true }
                throw StellarError(.resourceExhausted, "not enough disk space: \(reason). Free some space")
            }
            if isEmpty == true { empty.append(item.path) }
        }
        return empty
    }

    private func directory(of snapshot: String, _ access: HostMountAccess) async throws -> String {
        let name: String = try ResticRepository.validated(snapshot)
        return try await blocking(evenIfCancelled: true) {
            try access.host.volumes.folders.stageScratch(name, token: token)
        }
    }

    private func download(_ access: HostMountAccess) async throws {
        let session: BackupSession = access.session
        let disk: any BackupDisk = session.context.host.disk
        for name in try await disk.stagingTokens() where name.hasPrefix(tokenPrefix) {
            await session.context.volumes.discardStaging(token: name)
        }
        let parts: [String: SavedHostPath] = Dictionary(items.compactMap(\.saved).map { ($0.snapshot, $0) }) { $1 }
        let size: UInt64 = RestoreData.sum(parts.values.map(\.size))
        try await disk.withRoom(for: size, describedAs: "the host paths of \(app) on \(session.context.own)") {
            try await access.host.volumes.folders.flushing {
                for (snapshot, saved) in parts.sorted(by: { $0.key < $1.key }) {
                    try await session.repository.restore(
                        snapshot,
                        into: directory(of: snapshot, access),
                        size: saved.size,
                        progress: session.step("Downloading host path \(saved.source)")
                    )
                }
            }
        }
    }

    private func fill(_ access: HostMountAccess) async throws {
        let context: BackupContext = access.session.context
        let deadline: ContinuousClock.Instant = context.clock.now + Self.stopLimit
        while context.clock.now < deadline,
            try await access.host.volumes.writers(of: items.map(\.path)).contains(where: { $0.app == app })
        {
            try await context.clock.sleep(for: Self.pollInterval)
        }
        for (index, item) in items.enumerated() {
            guard let saved = item.saved else { continue }
            let download: String = try await directory(of: saved.snapshot, access)
            let inside: String = saved.file ?? item.path.path(inside: saved.source.path)
            let isInFilledPath: Bool = items[..<index].contains { item.path.isPath(below: $0.path) }
            // The copy of a subdirectory may be from a newer backup.
            let later: [Item] = items.filter {
                $0.path.isPath(below: item.path) && $0.saved?.snapshot != saved.snapshot
            }
            access.session.step("Filling host path \(context.own):\(item.path.withoutRemedies)")
            let isFilled: Bool? = try await withTree(of: item, access) { tree in
                guard try tree.hasData(awaiting: saved.snapshot, besides: item.others) else {
                    return try tree.fill(
                        from: download,
                        of: saved.snapshot,
                        at: "\(saved.source.volume)/data/\(inside)",
                        besides: item.others,
                        without: Set(later.map { $0.path.path(inside: item.path) })
                    )
                }
                guard !isInFilledPath else { return true }
                throw StellarError(.aborted, "it is no longer empty. To get the backup's files, move its own away")
            }
            guard isFilled == true || isInFilledPath else {
                throw StellarError(
                    .dataLoss,
                    "the download lacks host path \(item.path.withoutRemedies); try again, or choose another backup"
                )
            }
        }
    }
}
