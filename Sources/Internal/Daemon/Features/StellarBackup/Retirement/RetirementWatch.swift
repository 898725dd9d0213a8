import Logging
import StellarAPI
import StellarCore
import StellarPeers
import StellarState
import StellarStore
import StellarSystem
import Synchronization

/// Records at the backup location which servers the cluster has given up, and finds out whether this node is one of them.
///
/// Only a record that was actually read makes a node refuse changes. Storage that is slow or down can merely delay one.
package final class RetirementWatch: Sendable {
    /// How long a change waits for the storage. Clients give up after 30 seconds.
    private static let changeLimit = Duration.seconds(15)
    /// How long a client that is choosing a node waits for the storage. It gives up after 10 seconds.
    private static let connectionLimit = Duration.seconds(5)
    /// How long reading or adding records may take.
    static let storageLimit = Duration.seconds(120)
    static let tooSlow = StellarError(.deadlineExceeded, "the backup storage did not respond in time")
    private static let retryDelay = Duration.seconds(60)
    /// How long a node that has taken the location back ignores new records, in seconds. They may be forged, and the admin
    /// needs time for a rotation.
    private static let reprieve: Int64 = 600
    private static let pollInterval = Duration.milliseconds(50)

    private let context: BackupContext
    private let controller: Controller
    private let checks = Mutex(RetirementChecks())
    private let isReading = Atomic(false)
    /// Also kept here, because a node with a full disk cannot store it.
    private let found = Mutex<FoundRetirement?>(nil)
    /// When the ``reprieve`` ends.
    private let reprieveEnd: Mutex<Int64> = Mutex(0)

    init(context: BackupContext) {
        self.context = context
        controller = Controller(
            failure: "cannot check the backup location for replaced nodes",
            interval: .seconds(RetirementChecks.interval),
            clock: context.clock,
            logger: context.logger
        )
    }

    private var store: ReplicatedStore { context.cluster.store }
    private var now: Int64 { context.clock.unixSeconds }
    private var settings: BackupSettings? { store.backupSettings.flatMap { $0.isOff || $0.isRehearsal ? nil : $0 } }

    // MARK: This node's state

    /// The record that applies to this node, even if an admin has reinstated the node.
    private var retirement: Retirement? {
        guard let settings else { return nil }
        let known = store.rows(in: Tables.retirements).map(\.value) + [found.withLock { $0 }].compactMap(\.self)
        return known.first {
            $0.url == settings.location.url && $0.record.applies(toSeries: settings.series, key: context.ownKey)
        }?.record
    }

    private var isReinstated: Bool {
        store.get(context.own, from: Tables.reinstatements) == settings?.location.url
            || now < reprieveEnd.withLock { $0 }
    }

    /// Explains that this node was replaced or removed; nil if it was not.
    package var problem: String? {
        guard let summary = retirement?.summary(for: context.own) else { return nil }
        guard !isReinstated else {
            return "\(summary), so the backups that it now makes at this location are skipped in a cluster restore. "
                + "Choose a new location with: \(Remedy("backups", "setup", "URL"))"
        }
        return
            "\(summary), so it refuses changes and does not report on apps or volumes. "
            + "Use the current cluster (see: \(Remedy("context", "list")), or set STELLAR_ADDR to "
            + "one of its nodes), and shut this server down. If that is wrong, or to keep using it anyway, run on it as root: "
            + "\(Remedy("node", "uncordon", context.own, "--reinstate"))"
    }

    /// Throws if this node was replaced or removed. Only a change waits for the storage to find that out.
    package func checkIsInService(beforeChange: Bool) async throws {
        guard await refusesChanges(waiting: beforeChange ? Self.changeLimit : .zero), let problem else { return }
        throw StellarError(.failedPrecondition, problem)
    }

    /// Whether a client should look for another node.
    package func turnsClientsAway() async -> Bool { await refusesChanges(waiting: Self.connectionLimit) }

    private func refusesChanges(waiting limit: Duration) async -> Bool {
        guard let settings, !isReinstated else { return false }
        if retirement == nil, !settings.predatesRotation, limit > .zero { await waitForCheck(upTo: limit) }
        return retirement != nil
    }

    private func waitForCheck(upTo limit: Duration) async {
        let isIsolated = await context.cluster.nodes().availableIDs.count * 2 <= store.machines.count
        let (patience, count) = checks.withLock {
            ($0.patience(upTo: limit, isIsolated: isIsolated, now: now), $0.count)
        }
        guard patience > .zero else { return }
        if !isReading.load(ordering: .relaxed) { controller.wake() }
        let end = context.clock.now + patience
        while context.clock.now < end, checks.withLock({ $0.count }) == count, !Task.isCancelled {
            try? await context.clock.sleep(for: Self.pollInterval)
        }
    }

    /// Declares this node the real one.
    ///
    /// Between two machines with copies of one disk, the later declaration wins, and retires the other machine. A node that was
    /// removed, or replaced by a restored cluster, only accepts changes again, as do the nodes that it can reach. That needs no
    /// storage, and later records at the same location cannot undo it.
    package func reinstate(_ node: String) async throws {
        guard node == context.own else {
            throw StellarError(
                .failedPrecondition,
                "this command reached \(context.own); run it on the node to reinstate, or choose that node with --addr"
            )
        }
        if let settings { try await reinstate(with: settings) }
        try await context.history?.forgetOthers()
    }

    private func reinstate(with settings: BackupSettings) async throws {
        let session: BackupSession = try context.session(at: settings.location, for: .daemon)
        // The other machine may have been declared the real one since the last check.
        let stored: BackupCatalog? = try? await context.clock.withTimeout(Self.changeLimit, throwing: Self.tooSlow) {
            try await self.read(session, settings: settings)
        }
        guard let retirement else {
            guard context.history?.hasForkInBackups == true else { return }
            let catalog: BackupCatalog = try await session.catalog()
            return try await takeOver(catalog, from: catalog.nextSequence, in: session, settings: settings)
        }
        if let catalog = stored.map(context.view), catalog.canOverrule(retirement, as: context.ownKey, now: now) {
            reprieveEnd.withLock { $0 = now + Self.reprieve }
            return try await takeOver(catalog, from: retirement.sequence, in: session, settings: settings)
        }
        let nodes: [String] = Set(await context.cluster.nodes().availableIDs + [context.own]).sorted()
        try await context.publish(nodes.map { Tables.reinstatements.put(settings.location.url, at: $0) })
    }

    /// Begins a new series of backups, and retires the other machine, which still has an older one.
    ///
    /// - Parameter sequence: the number from which the backups of older series no longer count.
    private func takeOver(
        _ catalog: BackupCatalog,
        from sequence: Int64,
        in session: BackupSession,
        settings: BackupSettings
    ) async throws {
        var next: BackupSettings = settings
        next.series = catalog.nextSeries(now: now)
        // The record would otherwise retire this node too.
        try await context.publish([
            Tables.backupSettings.put(next, at: .only), Tables.reinstatements.delete(context.own),
        ])
        do {
            try await session.record([Retirement(.clusters(before: next.series), sequence: sequence, time: now)])
        } catch {
            // With the old series, the command can be repeated.
            try await context.publish([Tables.backupSettings.put(settings, at: .only)])
            throw error
        }
    }

    // MARK: The location

    /// Checks the location until the task is cancelled.
    package func run() async {
        await withDiscardingTaskGroup { group in
            group.addTask { await self.followRemovals() }
            await controller.run(on: [store.changes(in: Tables.backupSettings)]) {
                guard let settings, retirement == nil else { return }
                do { try await check(settings) } catch {
                    // The controller's own retries would start restic every few seconds. Backups report failing storage.
                    context.logger.debug("cannot check the backup location", metadata: ["reason": "\(error)"])
                    controller.wake(after: Self.retryDelay)
                }
            }
        }
    }

    /// The node that removes another one records that at once. If it fails to, the others do at their next check.
    private func followRemovals() async {
        for await _ in store.changes(in: Tables.revokedCertificates) where context.removals.last?.origin == context.own
        {
            controller.wake()
        }
    }

    private func check(_ settings: BackupSettings) async throws {
        let session = try context.session(at: settings.location, for: .daemon)
        let catalog = try await read(session, settings: settings)
        // A node that was given up must not retire the nodes that replaced it.
        guard retirement == nil else { return }
        let missing = context.retirements(missingFrom: catalog)
        try await context.clock.withTimeout(Self.storageLimit, throwing: Self.tooSlow) {
            try await session.record(missing)
        }
    }

    private func read(_ session: BackupSession, settings: BackupSettings) async throws -> BackupCatalog {
        var succeeded = false
        isReading.store(true, ordering: .relaxed)
        defer {
            isReading.store(false, ordering: .relaxed)
            checks.withLock { $0.finish(succeeded: succeeded, now: now) }
        }
        let catalog = try await context.clock.withTimeout(Self.storageLimit, throwing: Self.tooSlow) {
            try await session.repository.catalog()
        }
        await notice(catalog, settings: settings)
        succeeded = true
        return catalog
    }

    /// Remembers a record about this node, if the catalog has one, or that two machines have made its backups.
    func notice(_ catalog: BackupCatalog, settings: BackupSettings) async {
        if store.backupSettings == settings, retirement == nil, !settings.predatesRotation,
            context.view(of: catalog).isForked(settings.series),
            catalog.backups.contains(where: { $0.author == context.ownKey })
        {
            try? await context.history?.noteForkInBackups()
        }
        // A rotation says that removed nodes are not trusted, and they can still write to this location.
        guard store.backupSettings?.predatesRotation == false, retirement == nil,
            let record = catalog.retirements.first(where: { $0.applies(toSeries: settings.series, key: context.ownKey) }
            )
        else { return }
        let value = FoundRetirement(record, at: settings.location.url)
        found.withLock { $0 = value }
        context.logger.error(
            "this node was replaced or removed",
            metadata: ["reason": "\(record.summary(for: context.own))"]
        )
        try? await store.update(context.own, in: Tables.retirements, to: value)
    }
}
