import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

// A site's data is restored only to the nodes of that site. If a cluster restore has none, the app waits as an `AwaitedSite`.

extension BackupSession {
    /// An empty plan that uses only the nodes that may have an app's data.
    ///
    /// - Parameters:
    ///   - name: the app that gets the data.
    ///   - source: the app in the backup.
    func newPlan(
        for name: String,
        from source: String,
        in manifest: BackupManifest,
        input: PlacementInput
    ) async throws -> RestorePlan {
        let nodes: [NodeView] = await context.cluster.nodes()
        let cache: LiveAppCache = context.apps.context.cache
        var plan: RestorePlan = RestorePlan(
            for: name,
            attempt: context.randomNumber(),
            input: input,
            policy: context.policy
        )
        try plan.confine(to: manifest.state.site(of: source) ?? cache.site(of: source, among: nodes)?.name)
        try plan.confine(to: cache.site(of: name, among: nodes)?.name)
        return plan
    }

    /// The data that the cluster restore would have given an app that waits for its site; nil for any other app or backup.
    func awaitedBackup(of app: String, at: String) async throws -> ChosenBackup? {
        guard let awaited = context.cluster.store.awaitedSite(of: app), at.isEmpty || at == awaited.backup else {
            return nil
        }
        let (catalog, named): (BackupCatalog, [BackupCatalog.Backup]) = try await candidates(at: awaited.backup)
        guard let backup = named.first else { return nil }
        let source: AppSource = try await source(of: app, from: backup, in: catalog)
        let notes: [String] = source.warnings + [source.loss, source.unfinishedDeploy].compactMap(\.self)
        return ChosenBackup(backup: source.backup, manifest: source.manifest, skipped: notes)
    }

    /// The sources of the apps that were still waiting for their sites in `state`, which therefore lacks them.
    func sources(awaitedIn state: ClusterState, catalog: BackupCatalog) async throws -> [AppSource] {
        var sources: [AppSource] = []
        for awaited in state.rows(in: Tables.awaitedSites).map(\.value)
        where state.desiredApp(named: awaited.app) == nil {
            guard let backup = catalog.backups.first(where: { $0.id == awaited.backup }) else { continue }
            do {
                sources.append(try await source(of: awaited.app, from: backup, in: catalog))
            } catch let error as StellarError where !error.isOutage {
                warn("cannot read the backups of \(awaited.app): \(error.message)")
            }
        }
        return sources
    }

    private func source(
        of app: String,
        from backup: BackupCatalog.Backup,
        in catalog: BackupCatalog
    ) async throws -> AppSource {
        var source: AppSource = AppSource(of: app, in: backup, manifest: try await repository.manifest(of: backup))
        for older in catalog.sources(for: backup, selection: backup.id, before: .min).dropFirst()
        where source.wants(older) {
            source.add(older, manifest: try await repository.manifest(of: older))
        }
        return source
    }
}

extension BackupContext {
    /// The ids of the backups that have a part of an app that waits for its site.
    func backupsOfAwaitedSites(in catalog: BackupCatalog) -> Set<String> {
        let awaited: [AwaitedSite] = cluster.store.awaitedSites
        let apps: Set<String> = Set(awaited.map(\.app))
        let holding: [BackupCatalog.Backup] = catalog.backups.filter { backup in
            !apps.isDisjoint(with: backup.apps.union(backup.volumes.keys.map(\.app) + backup.dumps.keys.map(\.app)))
        }
        return Set(holding.map(\.id) + awaited.map(\.backup))
    }
}

extension AppSource {
    /// The record of the app if it belongs to a site that has none of `nodes`; otherwise nil.
    func awaitedSite(given nodes: [NodeView]) -> AwaitedSite? {
        let state: ClusterState = manifest.state
        guard let site = state.site(of: app),
            !nodes.contains(where: { $0.isAvailable && $0.labels[Site.nodeLabel] == site })
        else { return nil }
        // If it was waiting already, this backup lacks its settings.
        if state.desiredApp(named: app) == nil, let earlier = state.awaitedSite(of: app) { return earlier }
        return AwaitedSite(
            app: app,
            site: site,
            backup: backup.id,
            volumes: state.volumesWithData.filter { $0.app == app }
        )
    }
}

extension ClusterState {
    /// The site that an app's data belonged to; nil if it had none.
    fileprivate func site(of app: String) -> String? {
        if let desired = desiredApp(named: app) { return desired.app.homeSite }
        let homes: [VolumeID: String] = volumeCatalog.homes
        let labels: [Labels] = homes.filter { $0.key.app == app }.values.map(assignedLabels)
        return awaitedSite(of: app)?.site ?? Site.name(ofRemoved: app, on: labels)
    }

    fileprivate func awaitedSite(of app: String) -> AwaitedSite? {
        rows(in: Tables.awaitedSites).first { $0.key == app }?.value
    }

    /// The labels that `sctl node label` gave a node. A backup lacks those from configuration files.
    func assignedLabels(of node: String) -> Labels {
        rows(in: Tables.nodeLabels).first { $0.key == node }?.value.applied(to: [:]) ?? [:]
    }
}
