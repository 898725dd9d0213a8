package import StellarAPI
import StellarCore
import StellarHost
import StellarNet
import StellarPeers
import StellarProxy
import StellarRPC
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

extension BackupContext {
    /// Implements `Backups.RestoreCluster`, including its last event.
    package func restoreCluster(_ request: BackupRestoreClusterRequest, report: @escaping BackupReporter) async throws {
        let session = try session(at: BackupLocation(request.storage), report: report)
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
/// 3. The images and the apps are restored.
/// 4. Nightly backups are turned on.
private struct ClusterRestore {
    /// How long an app that failed to start gets to recover, now that the apps it needs may be back.
    private static let startLimit = Duration.seconds(90)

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
            return .with { $0.backup = backup.info }
        }
        if earlier == nil, request.at.isEmpty, let other = catalog.backups.last(where: { $0.series > backup.series }) {
            session.warn(
                "two clusters have used this location, and backup \(backup.id) is of the original. To get the one that was "
                    + "restored from it, use --at \(other.id) (\(WallClock.rfc3339(other.time)))"
            )
        }
        let manifest = try await session.repository.manifest(of: backup)
        var status = earlier ?? ClusterRestoreStatus(backup: backup.id, cluster: manifest.state.cluster)
        guard status.cluster == manifest.state.cluster else { throw occupied("has a part of another cluster") }
        status.backup = backup.id

        let needsIdentity = status.cluster != nil && status.cluster != context.access?.identity.own.cluster
        if earlier == nil || needsIdentity {
            let latest = try await latestState(after: backup, in: catalog, of: status.cluster) ?? manifest.state
            if earlier == nil { try await begin(status, chosen: manifest.state, latest: latest, catalog: catalog) }
            if let identity = context.access?.identity, let cluster = latest.cluster, let authority = latest.authority {
                try identity.adopt(authority, of: cluster)
                return .with { $0.needsRestart = true }
            }
        }
        try await restoreData(of: backup, manifest: manifest, catalog: catalog, status: &status)
        status.isFinished = true
        try await store.write([Tables.clusterRestore.put(status, at: .only), settings(after: catalog)])
        return .with { $0.backup = backup.info }
    }

    // MARK: Checks

    private func occupied(_ reason: String) -> StellarError {
        StellarError(
            .failedPrecondition,
            "\(context.own) \(reason); restore the cluster on a new server, or restore one app with: sctl backups restore APP"
        )
    }

    private func checkIsEmpty() async throws {
        guard await context.cluster.nodes().count == 1, store.machines.allSatisfy({ $0 == context.own }) else {
            throw occupied("is part of a cluster with other nodes")
        }
        let contents = [
            ("apps", store.entries(in: Tables.apps)), ("volumes", store.entries(in: Tables.volumeClaims)),
            ("secrets", store.entries(in: Tables.secrets)), ("backups", store.entries(in: Tables.backupSettings)),
        ]
        for (name, entries) in contents where !entries.isEmpty { throw occupied("is already a cluster with \(name)") }
    }

    /// Refuses to make a second cluster that would run the same jobs and write to the same backups.
    private func checkIsGone(_ state: ClusterState) async throws {
        session.step("Checking that the old nodes are gone")
        let authority = state.authority
        let own = store.outsideAddresses(of: context.own, announced: context.cluster.own.address)
        let living = await withTaskGroup(of: [String].self) { group in
            for (name, addresses) in state.nodes {
                // Without a CA, any open port counts as a node, so more addresses would mean more false alarms.
                let probed: [String] = authority == nil ? Array(addresses.prefix(1)) : addresses
                for address in Set(probed).subtracting(own) {
                    group.addTask { await Self.isNode(at: address, of: authority) ? ["\(name) (\(address))"] : [] }
                }
            }
            return await group.reduce([], +).sorted()
        }
        guard !living.isEmpty else { return }
        throw StellarError(
            .failedPrecondition,
            "the original cluster still runs on \(living.joined(separator: ", ")); shut down its servers first, or add "
                + "--rehearsal to test the restore"
        )
    }

    /// The address may belong to someone else by now, so this compares the CA, and sends no credentials.
    private static func isNode(at address: String, of authority: CertificateAuthority?) async -> Bool {
        guard await HostPresence.probe(address) == .accepted, let endpoint = try? StellarEndpoint(address) else {
            return false
        }
        guard let authority else { return true }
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
        let candidates = catalog.backups.drop(while: { $0.id != backup.id }).dropFirst().filter {
            $0.series == backup.series || !catalog.isDuplicate($0.series)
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
        if let cluster = latest.cluster {
            guard let identity = context.access?.identity else {
                throw StellarError(
                    .failedPrecondition,
                    "the backup is of a secured cluster; start this node without --insecure and --tls-cert"
                )
            }
            guard identity.own.cluster != cluster else { throw occupied("is a node of the original cluster") }
        }
        if !request.rehearsal { try await checkIsGone(latest) }
        session.step("Restoring logins, secrets and certificates")
        var changes = Tables.changes(rebuildingFrom: chosen.entries.filter(suitsThisNetwork), latest: latest.entries)
        if let key = await context.cluster.gossipKeys().first {
            changes += try SharedCertificates.changes(
                importing: latest.entries,
                oldKeys: latest.gossipKeys,
                newKey: key
            )
        }
        if request.rehearsal { changes.append(settings(after: catalog)) }
        try await store.write(changes + [Tables.clusterRestore.put(status, at: .only)])
    }

    /// Leaves out a route that would cut this node off.
    private func suitsThisNetwork(_ entry: StoreEntry) -> Bool {
        guard let route = Tables.routes.row(entry)?.value, let own = store.network(of: context.own)?.address,
            let reason = NodeNetwork.refusal(of: route, hosts: [own])
        else { return true }
        session.warn("the route to \(route.destination) was not restored: \(reason)")
        return false
    }

    private func settings(after catalog: BackupCatalog) -> StoreChange {
        var settings = BackupSettings(
            location: session.repository.location,
            series: catalog.nextSeries(now: context.cluster.clock.unixSeconds)
        )
        settings.isRehearsal = request.rehearsal
        return Tables.backupSettings.put(settings, at: .only)
    }

    // MARK: Images and apps

    private func restoreData(
        of backup: BackupCatalog.Backup,
        manifest: BackupManifest,
        catalog: BackupCatalog,
        status: inout ClusterRestoreStatus
    ) async throws {
        var failures: [String] = []
        do {
            try await session.restoreImages(of: nil, from: manifest)
        } catch {
            failures.append("pushed images: \(StellarError(of: error).message)")
        }
        var queue = RestoreQueue(
            manifest.state.appsToRestore(adding: backup.apps).filter { !status.restored.contains($0) }
        )
        while let app = queue.next() {
            try Task.checkCancellation()
            do {
                // Without a hold, the app has its data and may have taken writes since.
                if let current = try store.records(of: app)?.merged(), current.restore == nil {
                    try await waitUntilRunning(app)
                } else {
                    let source =
                        backup.apps.contains(app)
                        ? manifest : try await olderManifest(of: app, before: backup, in: catalog)
                    try await session.restoreApp(app, as: app, from: source)
                }
                status.restored.insert(app)
                try await store.update(.only, in: Tables.clusterRestore, to: status)
                queue.succeeded()
            } catch {
                queue.failed(app, reason: StellarError(of: error).message)
            }
        }
        failures += queue.failures.map { "\($0.app): \($0.reason)" }
        guard !failures.isEmpty else { return }
        let advice =
            request.rehearsal ? "" : " To go on without these parts, turn backups on with: sctl backups setup URL"
        throw StellarError(
            .failedPrecondition,
            "cannot restore \(failures.joined(separator: "; ")). Everything else is back. Run this command again to retry.\(advice)"
        )
    }

    private func waitUntilRunning(_ app: String) async throws {
        session.step("Waiting for \(app), which already has its data")
        let clock = context.cluster.clock
        let end = clock.now + Self.startLimit
        while clock.now < end, let desired = try store.records(of: app)?.merged() {
            let runs = desired.assignment.entries.allSatisfy { id, node in
                guard desired.app.service(named: id.service)?.job == nil else { return true }
                guard let status = store.status(of: id, on: node) else { return false }
                return status.hasCompleted || status.state == .known(.running) && status.isServing
            }
            if runs, desired.rollout == nil { return }
            try await clock.sleep(for: .milliseconds(500))
        }
        throw StellarError(.failedPrecondition, "its data is back, but it does not run (see: sctl why \(app))")
    }

    private func olderManifest(
        of app: String,
        before backup: BackupCatalog.Backup,
        in catalog: BackupCatalog
    ) async throws -> BackupManifest {
        let earlier = catalog.history(of: backup.series).prefix(while: { $0.id != backup.id })
        guard let older = earlier.last(where: { $0.apps.contains(app) }) else {
            throw StellarError(.notFound, "neither backup \(backup.id) nor an earlier one has all of its data")
        }
        session.warn(
            "backup \(backup.id) does not have all of \(app), so it comes from backup \(older.id) of \(WallClock.rfc3339(older.time))"
        )
        return try await session.repository.manifest(of: older)
    }
}

extension ClusterState {
    /// All apps, including removed ones that still have volumes. The oldest come first, because newer apps may need them.
    fileprivate func appsToRestore(adding saved: Set<String>) -> [String] {
        let deployed = rows(in: Tables.apps).sorted { ($0.value.createdAt, $0.key) < ($1.value.createdAt, $1.key) }.map(
            \.key
        )
        let claims = VolumeCatalog(rows(in: Tables.volumeClaims).map(\.value)).claims
        return deployed + saved.union(claims.filter(\.hasData).map(\.volume.app)).subtracting(deployed).sorted()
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
