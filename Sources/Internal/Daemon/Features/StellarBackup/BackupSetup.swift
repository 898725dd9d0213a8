import StellarAPI
import StellarAgent
import StellarCore
import StellarPeers
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// Checks that a node can write to a particular repository.
struct TestLocation: BackupTask {
    static let kind = "TestLocation"

    var repository: String?

    func run(in session: BackupSession) async throws -> Bool {
        guard try await session.repository.id() == repository else {
            let advice = "a directory must be shared storage that every node has mounted. Otherwise use SFTP or S3"
            throw StellarError(
                .failedPrecondition,
                "this node does not find the same backups at that location; \(advice)"
            )
        }
        try await session.repository.testWriting()
        return true
    }
}

/// Removes the locks that a node's dead processes have left, and those that have expired.
struct RemoveStaleLocks: BackupTask {
    static let kind = "RemoveStaleLocks"

    /// The only node that looks for expired locks, which takes a start of restic; nil for every node.
    var sweeper: String?

    func run(in session: BackupSession) async throws -> Bool {
        if sweeper == nil || sweeper == session.context.own {
            try await session.repository.removeStaleLocks()
        } else {
            try await session.repository.removeOwnLocks()
        }
        return true
    }
}

extension BackupSession {
    /// Twice the time after which restic gives up on a request.
    private static let shortTaskLimit = ResticMonitor.retryLimit * 2

    /// Runs a short task on all reachable nodes, and returns the errors by node.
    @discardableResult
    func performEverywhere(_ task: some BackupTask) async -> [(node: String, error: StellarError)] {
        await withTaskGroup(of: (node: String, error: StellarError)?.self) { group in
            for node in await context.cluster.nodes().availableIDs {
                group.addTask {
                    let late = StellarError(.unavailable, "it did not answer in time; check the node and the storage")
                    do {
                        _ = try await context.clock.withTimeout(Self.shortTaskLimit, throwing: late) {
                            try await perform(task, on: node)
                        }
                    } catch { return (node, StellarError(of: error)) }
                    return nil
                }
            }
            return await group.reduce(into: []) { if let failure = $1 { $0.append(failure) } }.sorted {
                $0.node < $1.node
            }
        }
    }
}

extension BackupContext {
    func settings() throws -> BackupSettings {
        guard let settings = cluster.store.backupSettings else {
            throw StellarError(.failedPrecondition, "backups are not set up; run: \(Remedy("backups", "setup", "URL"))")
        }
        return settings
    }

    func checkMayWrite() throws {
        guard !cluster.store.isRehearsal else {
            throw StellarError(.failedPrecondition, "this cluster is a rehearsal, so it makes no backups")
        }
    }

    /// Implements `Backups.Setup`. The settings change only if every test passes.
    func setUp(_ request: BackupSetupRequest) async throws -> BackupSetupResponse {
        try checkMayWrite()
        let storage = request.storage
        guard storage.url != "off" else {
            var settings = try settings()
            settings.isOff = true
            try await publish([Tables.backupSettings.put(settings, at: .only)])
            return BackupSetupResponse()
        }
        var response = BackupSetupResponse()
        if storage.url.isEmpty {
            try await publish(try await preferenceChanges(for: request, at: settings().location))
        } else {
            response = try await setLocation(request)
        }
        response.warnings += notCovered
        response.options = cluster.store.backupPreferences.message
        return response
    }

    private func preferenceChanges(
        for request: BackupSetupRequest,
        at location: BackupLocation
    ) async throws -> [StoreChange] {
        let current = cluster.store.backupPreferences
        var preferences = current
        try preferences.apply(request)
        guard preferences != current else { return [] }
        let added = preferences.hostPaths.filter { !current.hostPaths.contains($0) }
        let available = await cluster.nodes().availableIDs
        for path in added where !available.contains(path.node) {
            throw StellarError(
                .notFound,
                "there is no reachable node \(quoted(path.node)) (see: \(Remedy("node", "list")))"
            )
        }
        if !added.isEmpty,
            let (node, error) = try await session(at: location, for: .daemon).performEverywhere(
                TestHostPaths(hostPaths: added)
            ).first
        {
            throw StellarError(error.code, "\(node) cannot use these options: \(error.message)")
        }
        return [Tables.backupPreferences.put(preferences, at: .only)]
    }

    private func setLocation(_ request: BackupSetupRequest) async throws -> BackupSetupResponse {
        let storage = request.storage
        let (current, now) = (cluster.store.backupSettings, cluster.clock.unixSeconds)
        var settings = BackupSettings(location: BackupLocation(storage), series: current?.series ?? now)
        settings.formerURL = current?.location.url == storage.url ? current?.formerURL : current?.location.url
        if current?.predatesRotation == true, current?.location.url == storage.url, storage.password.isEmpty {
            throw Self.refusalAfterRotation("removed nodes know its password", url: storage.url)
        }
        if storage.password.isEmpty { settings.location.password = try await defaultPassword() }
        settings.exposed = current?.exposure(now: now)
        guard settings.exposed?.passwords.contains(settings.location.password) != true else {
            throw Self.refusalAfterRotation("removed nodes know this password", url: storage.url)
        }
        let isCurrent: Bool = current?.location.url == storage.url && current?.predatesRotation == false
        let changes = try await preferenceChanges(for: request, at: settings.location)
        let (catalog, skipped) = try await prepare(settings, isCurrent: isCurrent)
        let backups = catalog.backups
        if current == nil { settings.series = catalog.nextSeries(now: now) }

        var outcomes: [BackupOutcome.Kind: BackupOutcome] = [.setup: BackupOutcome(time: now)]
        outcomes[.success] = backups.last(where: \.isComplete).map { BackupOutcome(time: $0.time) }
        if !backups.isEmpty { outcomes[.damage] = cluster.store.backupOutcome(.damage) }
        try await publish(
            changes + [Tables.backupSettings.put(settings, at: .only)]
                + BackupOutcome.Kind.allCases.map { Tables.backupOutcomes.put(outcomes[$0], at: $0.rawValue) }
        )
        let untested = await cluster.nodes().filter { !$0.isAvailable }.map {
            "not tested from \($0.id): \($0.standing)"
        }
        return .with { ($0.password, $0.warnings) = (settings.location.password, untested + skipped) }
    }

    private static func refusalAfterRotation(_ reason: String, url: String) -> StellarError {
        StellarError(
            .failedPrecondition,
            "cannot back up to \(url) after the key rotation: \(reason), and would get the new keys. Choose an empty "
                + "location, and supply a new password or none: \(Remedy("backups", "setup", "URL")). To read an old backup: "
                + "\(Remedy("backups", "restore", "NAME", "--from", "URL"))"
        )
    }

    /// Creates the repository if necessary, tests it, and returns the backups that it has.
    private func prepare(
        _ settings: BackupSettings,
        isCurrent: Bool
    ) async throws -> (BackupCatalog, warnings: [String]) {
        let (session, url) = (try session(at: settings.location, for: .daemon), settings.location.url)
        var id = try await session.repository.id()
        let catalog = id == nil ? BackupCatalog([]) : try await session.repository.catalog()
        let backups = catalog.backups
        guard isCurrent || settings.exposed?.includes(anyOf: backups.map(\.time)) != true else {
            throw Self.refusalAfterRotation("it has earlier backups, so removed nodes may know its key", url: url)
        }
        let origin = cluster.store.get(.only, from: Tables.clusterRestore)?.backup
        guard
            backups.isEmpty || isCurrent || backups.contains(where: { $0.series == settings.series || $0.id == origin })
        else {
            let advice =
                "Choose another path, or restore them with: \(Remedy("cluster", "init", "USER@HOST", "--restore", url))"
            throw StellarError(.alreadyExists, "\(url) has the backups of another cluster. \(advice)")
        }
        if id == nil {
            try await session.repository.create()
            id = try await session.repository.id()
        }
        let failures = await session.performEverywhere(TestLocation(repository: id))
        // If this node can write, then the storage has room, and another node's full disk must not keep backups off.
        if let (node, error) = failures.first(where: { $0.node == own || $0.error.code != .resourceExhausted }) {
            // In an outage, the node may be at fault and not the storage.
            let problem = error.isOutage ? "cannot test \(url) from \(node)" : "\(node) cannot use \(url)"
            throw StellarError(error.code, "\(problem): \(error.message)")
        }
        return (catalog, failures.map { "not tested from \($0.node): \($0.error.message)" })
    }

    private func defaultPassword() async throws -> String {
        if let current = cluster.store.backupSettings, !current.predatesRotation { return current.location.password }
        if let generated = cluster.store.get(.only, from: Tables.generatedBackupPassword) { return generated }
        let password = randomText(bytes: 20)
        try await publish([Tables.generatedBackupPassword.put(password, at: .only)])
        return password
    }

    /// Writes records, and gives the reachable nodes time to receive them.
    func publish(_ changes: [StoreChange]) async throws {
        guard let last = try await cluster.store.write(changes).last else { return }
        _ = await cluster.store.waitConverged(last.stamp, within: .seconds(3))
    }
}
