package import StellarAPI
import StellarAgent
import StellarCore
import StellarHost
import StellarNet
import StellarPeers
import StellarPlanning
import StellarProxy
import StellarRPC
package import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

extension BackupContext {
    /// Implements `Backups.RestoreCluster`, including its last event.
    package func restoreCluster(
        _ request: BackupRestoreClusterRequest,
        by requester: Requester,
        report: @escaping BackupReporter
    ) async throws {
        let session = try session(at: BackupLocation(request.storage), for: requester, report: report)
        try await clusterRestoreLock.withLock(.only) {
            session.step("Waiting for the restore that is already running")
        } _: {
            report(try await ClusterRestore(session: session, request: request).run())
        }
    }
}

/// Rebuilds a lost cluster on a new node. Each step can be interrupted and repeated.
///
/// 1. One transaction writes the cluster-wide records and a ``ClusterRestoreStatus``.
/// 2. The node adopts the old CA, and the client restarts the daemon. The node keeps its own gossip key.
/// 3. The images and the apps are restored. A single server that has lost only its store keeps its CA and its volumes.
/// 4. Once all data is back, the old cluster is recorded as replaced, and backups are turned on. An app that has its data but
///    does not run, for example because its image is gone, does not hold this up. Neither does one that must wait for a node
///    of its site.
private struct ClusterRestore {
    /// How long an app that failed to start gets to recover, now that the apps it needs may be back.
    private static let startLimit = Duration.seconds(90)

    /// The longest file name, which a context's name is.
    private static let maximumContextName = 255

    let session: BackupSession
    let request: BackupRestoreClusterRequest

    private var context: BackupContext { session.context }
    private var store: ReplicatedStore { context.cluster.store }

    /// - Returns: The last event.
    func run() async throws -> BackupEvent {
        let earlier = store.get(.only, from: Tables.clusterRestore)
        if earlier == nil { try await checkIsEmpty() }
        guard earlier == nil || store.isRehearsal == request.rehearsal else {
            throw occupied("was restored \(store.isRehearsal ? "with" : "without") --rehearsal")
        }
        session.step("Reading the backups")
        let catalog = try await session.repository.catalog()
        let begun = catalog.backups.first { $0.id == earlier?.backup && request.at.isEmpty }
        let backup = try begun ?? catalog.backup(at: request.at)
        if let earlier, earlier.isFinished || !request.rehearsal && store.contains(.only, in: Tables.backupSettings) {
            guard earlier.isFinished, earlier.backup == backup.id else {
                throw occupied("is already a restored cluster")
            }
            session.warn("an earlier run finished this restore, so this run changed nothing")
            let idle = try store.keys(in: Tables.apps).filter { try !earlier.restored.contains($0) && !isRunning($0) }
            var reasons = earlier.advice.filter { !isDeployed($0.key) }
            for app in idle { reasons[app] = Self.notRunning(app).message }
            return result(backup, notRunning: reasons.sorted(by: <).map { "\($0): \($1)" })
        }
        let manifest = try await session.repository.manifest(of: backup)
        var status =
            earlier
            ?? ClusterRestoreStatus(backup: backup.id, cluster: manifest.state.cluster, sequence: catalog.nextSequence)
        guard status.cluster == manifest.state.cluster else { throw occupied("has a part of another cluster") }
        status.backup = backup.id
        if begun == nil { status.selection = request.at }
        let sequence = max(status.sequence, backup.sequence &+ 1)
        status.sequence = sequence
        let candidates = catalog.sources(for: backup, selection: status.selection, before: sequence)
        var sources = try await sources(among: candidates, chosen: backup, manifest: manifest, catalog: catalog)
        if earlier == nil { status.keptVolumes = try await volumesToKeep(in: manifest.state) }
        for index in sources.indices { sources[index].leaveOut(status.keptVolumes) }
        if earlier == nil { try await keepOwnSite(in: manifest.state) }
        let awaited: [AwaitedSite] = await removeAwaitedSites(from: &sources)
        if earlier == nil || earlier?.backup != backup.id {
            announce(sources.filter { !status.restored.contains($0.app) }, from: backup, in: catalog)
            awaited.map(\.explanation).forEach(session.warn)
        }

        let needsIdentity = status.cluster != nil && status.cluster != context.access?.identity.own.cluster
        let latest = try await latestState(after: backup, in: catalog, of: status.cluster) ?? manifest.state
        // Every run checks this, because the old cluster may have come back since the last one.
        if !request.rehearsal {
            try await checkIsGone(latest)
            if begun != nil { try checkNoBackup(since: sequence, in: catalog, continuing: candidates.first ?? backup) }
        }
        if earlier?.backup != backup.id {
            let exposed = announcePorts(of: sources.filter { !status.restored.contains($0.app) })
            guard exposed.isEmpty || request.allowPublicPorts else { return .with { $0.exposedServices = exposed } }
        }
        if earlier == nil || needsIdentity {
            if earlier == nil { try await begin(status, chosen: manifest.state, latest: latest, catalog: catalog) }
            if needsIdentity, let identity = context.access?.identity, let cluster = latest.cluster,
                let authority = latest.authority
            {
                try identity.adopt(authority, of: cluster)
                return .with { $0.needsRestart = true }
            }
        }
        for site in awaited { try await store.update(site.app, in: Tables.awaitedSites, to: site) }
        let notRunning = try await restoreData(sources, images: manifest, status: &status)
        let settings = settings(after: catalog)
        if !request.rehearsal { try await recordReplacement(by: settings.series, from: sequence) }
        status.isFinished = true
        try await store.write([
            Tables.clusterRestore.put(status, at: .only), Tables.backupSettings.put(settings, at: .only),
        ])
        return result(backup, notRunning: notRunning)
    }

    private func result(_ backup: BackupCatalog.Backup, notRunning: [String]) -> BackupEvent {
        var event = BackupEvent()
        event.backup = backup.info
        event.notRunning = notRunning
        event.awaitedSites = store.awaitedSites.map(\.explanation)
        return event
    }

    /// If this fails, ``RetirementWatch`` keeps trying.
    private func recordReplacement(by series: Int64, from sequence: Int64) async throws {
        session.step("Recording that the old servers are replaced")
        let record = Retirement(.clusters(before: series), sequence: sequence, time: context.clock.unixSeconds)
        do {
            try await context.clock.withTimeout(RetirementWatch.storageLimit, throwing: RetirementWatch.tooSlow) {
                try await session.record([record])
            }
        } catch  where !Task.isCancelled {
            session.warn(
                "cannot write to the backup location: \(StellarError(of: error).message). Stellar keeps trying. Until it "
                    + "succeeds, an old server that starts again accepts deploys"
            )
        }
    }

    // MARK: The plan

    /// The source of each app, in the order in which to restore them.
    ///
    /// - Parameter candidates: newest first. Those before `chosen` are backups of single apps.
    private func sources(
        among candidates: [BackupCatalog.Backup],
        chosen: BackupCatalog.Backup,
        manifest: BackupManifest,
        catalog: BackupCatalog
    ) async throws -> [AppSource] {
        let newer = candidates.prefix { $0.id != chosen.id }
        let apps = (manifest.state.appsToRestore(adding: chosen.apps) + newer.compactMap(\.scope)).firstDistinct(.max)
        var sources: [String: AppSource] = [:]
        for backup in candidates {
            let wanting = apps.filter { sources[$0]?.wants(backup) ?? (backup.id == chosen.id || backup.scope == $0) }
            guard !wanting.isEmpty else { continue }
            do {
                let content = backup.id == chosen.id ? manifest : try await session.repository.manifest(of: backup)
                for app in wanting {
                    sources[app]?.add(backup, manifest: content)
                    if sources[app] == nil { sources[app] = AppSource(of: app, in: backup, manifest: content) }
                }
            } catch let error as StellarError where !error.isOutage {
                session.warn("skipping \(backup.title), which cannot be read: \(error.message)")
            }
        }
        let awaited: [AppSource] = try await session.sources(awaitedIn: manifest.state, catalog: catalog)
        for source in awaited where sources[source.app]?.manifest.state.desiredApp(named: source.app) == nil {
            sources[source.app] = source
        }
        return (apps + awaited.map(\.app)).firstDistinct(.max).compactMap { sources[$0] }
    }

    /// Takes out the apps whose sites have no node in this cluster, and returns their records.
    private func removeAwaitedSites(from sources: inout [AppSource]) async -> [AwaitedSite] {
        let nodes: [NodeView] = await context.cluster.nodes()
        let awaited: [AwaitedSite] = sources.filter { !isDeployed($0.app) }.compactMap { $0.awaitedSite(given: nodes) }
        sources.removeAll { source in awaited.contains { $0.app == source.app } }
        return awaited
    }

    private func announce(_ sources: [AppSource], from backup: BackupCatalog.Backup, in catalog: BackupCatalog) {
        session.step("Plan: restore the cluster on \(context.own) from \(backup.title)")
        for source in sources {
            session.step("  \(source.summary)")
            source.warnings.forEach(session.warn)
            [source.loss, source.unfinishedDeploy].compactMap(\.self).forEach(session.warn)
        }
        for path in backup.hostPaths.keys.filter({ !sources.restore($0) }).map(\.description).sorted() {
            session.warn(
                "host path \(path) is not restored. Afterwards, run \(Remedy("backups", "restore", path, "--as", "APP.VOLUME")) and "
                    + "\(Remedy("backups", "setup", "--remove-host-path", path))"
            )
        }
        if !request.rehearsal { session.step("  Once all data is back, the old servers are told to refuse changes") }
        guard request.at.isEmpty else { return }
        let later = catalog.backups.drop { $0.id != backup.id }
        if let other = later.last(where: { $0.scope == nil && catalog.isAbandoned($0) }) {
            session.warn(
                "skipping the newer \(other.title), because its server had been replaced or removed. To restore it instead, "
                    + "use --at \(other.id) on a new server"
            )
        }
        let duplicates = catalog.duplicates()
        if let other = catalog.backups.last(where: { $0.series > backup.series && duplicates.contains($0.series) }) {
            session.warn(
                "two clusters have used this location, and backup \(backup.id) is of the first. To get the "
                    + "other one, use --at \(other.id) (\(WallClock.rfc3339(other.time)))"
            )
        }
    }

    /// Lists the ports that become public on this node, and returns the services whose ports have been private.
    private func announcePorts(of sources: [AppSource]) -> [String] {
        let node = store.portNode(own: context.cluster.own)
        let changes = sources.flatMap { $0.manifest.state.publicPorts(of: $0.app, restoredOn: node) }
        for change in changes {
            if change.wasPrivate {
                session.warn("\(change.message) It was private.")
            } else {
                session.step(change.message)
            }
        }
        return Set(changes.filter(\.wasPrivate).map(\.service)).sorted()
    }

    // MARK: Checks

    private func occupied(_ reason: String) -> StellarError {
        StellarError(
            .failedPrecondition,
            "\(context.own) \(reason); restore the cluster on a new or reinstalled server, or restore one app with: \(Remedy("backups", "restore", "APP"))"
        )
    }

    private func checkIsEmpty() async throws {
        guard await context.cluster.nodes().count == 1, store.machines.allSatisfy({ $0 == context.own }) else {
            throw occupied("is part of a cluster with other nodes")
        }
        let contents = [
            ("apps", store.entries(in: Tables.apps)), ("secrets", store.entries(in: Tables.secrets)),
            ("backups", store.entries(in: Tables.backupSettings)),
        ]
        for (name, entries) in contents where !entries.isEmpty { throw occupied("is already a cluster with \(name)") }
    }

    /// The volumes of this node, if it has lost the store of the backup's cluster. Any other node must have none.
    private func volumesToKeep(in state: ClusterState) async throws -> Set<VolumeID> {
        // The store may not list them yet.
        let volumes = try await context.volumes.volumes(of: nil)
        guard let cluster = state.cluster, context.access?.identity.own.cluster == cluster else {
            guard volumes.isEmpty, store.entries(in: Tables.volumeClaims).isEmpty else {
                throw occupied("is already a cluster with volumes")
            }
            return []
        }
        guard !request.rehearsal else { throw occupied("is a node of the original cluster") }
        return Set(volumes.filter { $0.role == .primary }.map(\.volume))
    }

    /// A server that has lost only its store is still at its site, although the label was in that store.
    private func keepOwnSite(in state: ClusterState) async throws {
        guard let cluster = state.cluster, context.access?.identity.own.cluster == cluster,
            let site = state.assignedLabels(of: context.own)[Site.nodeLabel]
        else { return }
        var labels: LabelOverrides = store.get(context.own, from: Tables.nodeLabels) ?? LabelOverrides()
        try labels.update(setting: [Site.nodeLabel: site], removing: [])
        try await store.update(context.own, in: Tables.nodeLabels, to: labels)
    }

    /// Refuses to make a second cluster that would run the same jobs and write to the same backups.
    private func checkIsGone(_ state: ClusterState) async throws {
        session.step("Checking that the old nodes are gone")
        guard let authority = state.authority else { return }
        let own = await context.cluster.nodes().flatMap { store.outsideAddresses(of: $0.id, announced: $0.address) }
        let living = await withTaskGroup(of: [String].self) { group in
            for (name, addresses) in state.nodes {
                for address in Set(addresses).subtracting(own) {
                    group.addTask { await Self.isNode(at: address, of: authority) ? ["\(name) (\(address))"] : [] }
                }
            }
            return await group.reduce([], +).sorted()
        }
        guard !living.isEmpty else { return }
        throw StellarError(
            .failedPrecondition,
            "the original cluster still runs on \(living.joined(separator: ", ")); shut down its servers first, or "
                + (store.contains(.only, in: Tables.clusterRestore)
                    ? "keep using it and delete this server" : "add --rehearsal to test the restore")
        )
    }

    /// Throws if the old cluster has made a backup since the restore began, which finishing it would abandon.
    private func checkNoBackup(
        since sequence: Int64,
        in catalog: BackupCatalog,
        continuing backup: BackupCatalog.Backup
    ) throws {
        guard let newer = catalog.history(of: .max).last, newer.sequence >= sequence else { return }
        throw StellarError(
            .failedPrecondition,
            "the original cluster has made \(newer.title) since this restore began. To get that data, restore on a new or "
                + "reinstalled server. To go on with the older data, add --at \(WallClock.rfc3339(backup.time))"
        )
    }

    /// The address may belong to someone else by now, so this compares the CA, and sends no credentials.
    private static func isNode(at address: String, of authority: CertificateAuthority) async -> Bool {
        guard await HostPresence.probe(address) == .accepted, let endpoint = try? StellarEndpoint(address) else {
            return false
        }
        let announced = try? await APIClient.connected(
            to: endpoint.with(.init(skipVerification: true)),
            options: RPCCallOptions(timeout: .seconds(20))
        ) { try await $0.access.authority() }
        return announced.map { CertificateAuthority(announced: $0).fingerprint } == authority.fingerprint
    }

    // MARK: Cluster-wide records

    /// The state in the cluster's newest readable backup; nil if that is `backup`.
    private func latestState(
        after backup: BackupCatalog.Backup,
        in catalog: BackupCatalog,
        of cluster: String?
    ) async throws -> ClusterState? {
        var otherSeries: Set<Int64> = []
        // A node that was given up has missed the revocations since, even those in earlier backups.
        let others =
            catalog.isAbandoned(backup) ? catalog.backups[...] : catalog.backups.drop { $0.id != backup.id }.dropFirst()
        let duplicates = catalog.duplicates()
        let candidates = others.filter {
            !catalog.isAbandoned($0) && ($0.series == backup.series || !duplicates.contains($0.series))
        }
        for later in candidates.reversed() where !otherSeries.contains(later.series) {
            do {
                let state = try await session.repository.manifest(of: later).state
                if state.cluster == cluster { return state }
                otherSeries.insert(later.series)
            } catch let error as StellarError where !error.isOutage {
                session.warn("cannot read backup \(later.id), so logins come from an older one: \(error.message)")
            }
        }
        return nil
    }

    private func begin(
        _ status: ClusterRestoreStatus,
        chosen: ClusterState,
        latest: ClusterState,
        catalog: BackupCatalog
    ) async throws {
        session.step("Restoring logins, secrets and certificates")
        var changes = Tables.changes(rebuildingFrom: chosen.entries, latest: latest.entries)
        // A server that restores its own store keeps its key.
        changes.removeAll { $0.key == context.ownKey.map(Tables.revokedCertificates.storeKey) }
        // The table of secrets lags behind the versions that the apps use, and an app may be deployed instead of restored.
        let current = chosen.desiredApps.map(\.app).flatMap { app in
            app.secretVersions.sorted(by: <).map { Tables.secrets.put($0.value, at: NestedKey(app.name, $0.key)) }
        }
        let keys = Set(current.map(\.key))
        changes = changes.filter { !keys.contains($0.key) } + current
        if let key = await context.cluster.gossipKeys().first {
            changes += try SharedCertificates.changes(
                importing: latest.entries,
                oldKeys: latest.gossipKeys,
                newKey: key
            )
        }
        if request.rehearsal { changes.append(Tables.backupSettings.put(settings(after: catalog), at: .only)) }
        try await store.write(changes + [Tables.clusterRestore.put(status, at: .only)])
    }

    private func settings(after catalog: BackupCatalog) -> BackupSettings {
        var settings = BackupSettings(
            location: session.repository.location,
            series: catalog.nextSeries(now: context.cluster.clock.unixSeconds)
        )
        settings.isRehearsal = request.rehearsal
        return settings
    }

    // MARK: Images and apps

    /// Throws if running the restore again could bring more data back.
    ///
    /// - Returns: An explanation for each app that does not run as it did.
    private func restoreData(
        _ sources: [AppSource],
        images manifest: BackupManifest,
        status: inout ClusterRestoreStatus
    ) async throws -> [String] {
        var failures: [String] = []
        do {
            try await session.restoreImages(of: nil, from: manifest)
        } catch {
            failures.append("pushed images: \(StellarError(of: error).message)")
        }
        var lackingImages: [String] = []
        let pending = sources.filter { !status.restored.contains($0.app) }
        let outdated = pending.compactMap { source in
            isDeployed(source.app)
                ? nil : source.versionProblem(with: store.primaries(of: source.app)).map { (source.app, $0) }
        }
        var queue = RestoreQueue(pending.map(\.app).filter { app in !outdated.contains { $0.0 == app } })
        while let app = queue.next(), let source = sources.first(where: { $0.app == app }) {
            try Task.checkCancellation()
            do {
                try await restore(source, status: &status)
                status.restored.insert(app)
                try await store.update(.only, in: Tables.clusterRestore, to: status)
                queue.succeeded()
            } catch let error as MissingHostData {
                lackingImages.append("\(app): \(error.message)")
            } catch let error as MissingImage {
                lackingImages.append("\(app): \(error.message)")
            } catch {
                queue.failed(app, reason: StellarError(of: error).message)
            }
        }
        try Task.checkCancellation()
        let reasons = lackingImages + outdated.map { "\($0): \($1)" } + queue.failures.map { "\($0.app): \($0.reason)" }
        if failures.isEmpty, queue.failures.map(\.app).allSatisfy(isDeployed) {
            return reasons + sources.compactMap(\.loss)
        }
        let advice =
            request.rehearsal
            ? ""
            : " To go on without these parts, turn backups on with the same password and credentials: "
                + "\(Remedy("--context", request.context.nonEmpty?.prefix(Self.maximumContextName) ?? "NAME", "backups", "setup", session.repository.location.url))"
        throw StellarError(
            .failedPrecondition,
            "cannot restore \((failures + reasons).joined(separator: "; ")). Everything else is back. Run this command again to retry.\(advice)"
        )
    }

    private func restore(_ source: AppSource, status: inout ClusterRestoreStatus) async throws {
        let app = source.app
        guard !isDeployed(app) else {
            if let advice = status.advice[app] { throw StellarError(.failedPrecondition, advice) }
            return try await waitUntilRunning(app)
        }
        status.advice[app] = nil
        try await store.update(.only, in: Tables.clusterRestore, to: status)
        do {
            try await session.restoreApp(app, from: source.manifest, of: source.dumpBackup ?? source.backup)
        } catch  where !isDeployed(app) || (error as? MissingImage)?.hasPendingDumps == true {
            let advice =
                (error as? MissingImage)?.message
                ?? "it was deployed before its data was restored; run: \(Remedy("backups", "restore", app, "--at", source.backup.id))"
            status.advice[app] = advice
            try await store.update(.only, in: Tables.clusterRestore, to: status)
            throw error
        }
    }

    /// Whether an app exists without a hold. It may have taken writes since, so its data must not be replaced.
    private func isDeployed(_ app: String) -> Bool {
        (try? store.records(of: app)?.merged()).map { $0.restore == nil } ?? false
    }

    private func isRunning(_ app: String) throws -> Bool {
        guard let desired = try store.records(of: app)?.merged(), desired.rollout == nil else { return false }
        return desired.assignment.entries.allSatisfy { id, node in
            guard desired.app.service(named: id.service)?.job == nil else { return true }
            guard let status = store.status(of: id, on: node) else { return false }
            return status.hasCompleted || status.state == .known(.running) && status.isServing
        }
    }

    private func waitUntilRunning(_ app: String) async throws {
        session.step("Waiting for \(app), which already has its data, to start (see: \(Remedy("why", app)))")
        let end = context.clock.now + Self.startLimit
        while try !isRunning(app) {
            guard context.clock.now < end else { throw Self.notRunning(app) }
            try await context.clock.sleep(for: .milliseconds(500))
        }
    }

    private static func notRunning(_ app: String) -> StellarError {
        StellarError(
            .failedPrecondition,
            "its data is restored, but it does not run. Find the cause with \(Remedy("why", app)), and deploy a version that works"
        )
    }
}

extension ClusterState {
    /// All apps, including removed ones that still have volumes. The oldest come first, because newer apps may need them.
    fileprivate func appsToRestore(adding saved: Set<String>) -> [String] {
        let deployed = rows(in: Tables.apps).sorted { ($0.value.createdAt, $0.key) < ($1.value.createdAt, $1.key) }.map(
            \.key
        )
        return deployed + saved.union(volumesWithData.map(\.app)).subtracting(deployed).sorted()
    }
}

/// Orders the attempts to restore apps. A failed app is tried again if another app, which it may need, has come back since.
struct RestoreQueue {
    private var waiting: ArraySlice<String>
    /// The failures since the last success.
    private(set) var failures: [(app: String, reason: String)] = []

    init(_ apps: [String]) { waiting = apps[...] }

    mutating func next() -> String? { waiting.popFirst() }

    mutating func succeeded() {
        waiting += failures.map(\.app)
        failures = []
    }

    mutating func failed(_ app: String, reason: String) { failures.append((app, reason)) }
}
