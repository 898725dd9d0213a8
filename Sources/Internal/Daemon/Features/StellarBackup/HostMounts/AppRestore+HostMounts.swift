import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

/// The plan for restoring an app's host paths.
struct HostMountRestore: Sendable {
    /// The work of each node.
    fileprivate var parts: [String: RestoreHostMounts] = [:]
    /// The paths that keep their current data, although the backup has them, each with a warning.
    fileprivate var kept: [(path: String, warning: String)] = []
    /// The paths that have no data and get none, as `NODE:PATH`.
    fileprivate var lacking: [String] = []

    /// The paths that an earlier attempt of this restore has filled already.
    fileprivate var finished: [(node: String, item: RestoreHostMounts.Item)] = []

    /// The paths that have the backup's data after the restore.
    fileprivate var restored: [(node: String, item: RestoreHostMounts.Item)] {
        finished + parts.flatMap { node, part in part.items.map { (node, $0) } }
    }

    /// The value of ``RestoreHold/hostPaths`` before or after this attempt has filled its paths.
    func names(isFilled: Bool) -> Set<String> {
        Set((isFilled ? restored : finished).map { "\($0.node):\($0.item.path)" })
    }

    /// The paths that get the backup's data, by node.
    private var filled: [(node: String, path: String)] {
        parts.sorted { $0.key < $1.key }.flatMap { node, part in part.items.map { (node, $0.path) } }
    }

    /// Describes them for the plan.
    var changes: [String] {
        filled.map { "Host path \($0.node):\($0.path.withoutRemedies) has no data, and gets that of the backup." }
    }

    /// Whether a path gets the backup's data on every node that mounts it.
    fileprivate func restores(_ path: String) -> Bool {
        restored.contains { $0.item.path == path } && !kept.contains { $0.path == path }
    }
}

extension AppRestore {
    /// Asks the nodes which of the app's host paths have no data, and plans to fill those.
    mutating func planHostMounts() async throws {
        guard let manifest, let then = saved?.desired, let definition = plan.finalDefinition else { return }
        guard !isCopy else {
            plan.warnings += manifest.hostPaths.filter { $0.app == then.name }.map {
                "the copy does not get host path \($0.source). \(offer($0))"
            }
            return
        }
        let wanted: [PlannedHostMount] = VolumeID(source) == nil ? definition.backedUpHostMounts : []
        let others: Set<String> = Set(definition.app.services.flatMap(\.hostMounts).map(\.path))
        plan.warnings += others.subtracting(wanted.map(\.mount.path)).sorted().map {
            "host path \($0.withoutRemedies) keeps its current data"
        }
        guard !wanted.isEmpty else { return }
        let nodes: [NodeView] = await session.context.cluster.nodes()
        let candidates: [String: [RestoreHostMounts.Item]] = items(wanted, from: then, in: manifest, among: nodes)
        for (node, items) in candidates.sorted(by: { $0.key < $1.key }) {
            try await planHostMounts(items, on: node, among: nodes)
        }
        plan.warnings += hostMounts.kept.map(\.warning)
        plan.warnings += hostMounts.lacking.map { "host path \($0) has no data, and this backup has none for it" }
        leaveOutDuplicateDumps(of: definition.app)
    }

    /// Pairs each path on each of its nodes with a saved copy.
    private mutating func items(
        _ wanted: [PlannedHostMount],
        from then: DesiredApp,
        in manifest: BackupManifest,
        among nodes: [NodeView]
    ) -> [String: [RestoreHostMounts.Item]] {
        let sites: [String: String] = nodes.reduce(into: [:]) { $0[$1.id] = $1.labels[Site.nodeLabel] }
        let earlier: [PlannedHostMount] = then.backedUpHostMounts
        // An app that a cluster restore has brought back before this one may have filled a subdirectory.
        let restored: [String] =
            kind != .partOfCluster
            ? []
            : apps.context.cache.current.apps.values.filter { $0.name != plan.name }
                .flatMap(\.backedUpHostMounts).map(\.mount.path)
        var items: [String: [RestoreHostMounts.Item]] = [:]
        for planned in wanted {
            let path: String = planned.mount.path
            let before: PlannedHostMount? = earlier.first { $0.mount.path == path }
            let sources: HostMountSources = HostMountSources(of: path, as: before, in: then.app, from: manifest)
            var targets: Set<String> = planned.nodes
            if targets.isEmpty {
                // A stopped service will start on the node that has its files.
                let usable: Set<String> = session.context.nodes(of: planned, in: then.app, among: nodes)
                let former: Set<String> = usable.intersection(sources.nodes)
                let withVolumes: Set<String> = usable.intersection(plan.parts.keys)
                targets = former.isEmpty ? Set((withVolumes.isEmpty ? usable : withVolumes).sorted().prefix(1)) : former
            }
            let (copies, unused, isIncomplete): ([String: SavedHostPath], [SavedHostPath], Bool) = sources.assign(
                to: targets,
                sites: sites
            )
            plan.warnings += unused.map { "no node gets the saved host path \($0.source). \(offer($0))" }
            let inner: Set<String> = Set(restored.filter { $0.isPath(below: path) }.map { $0.path(inside: path) })
            for node in targets where copies[node] != nil || isIncomplete {
                items[node, default: []].append(.init(path: path, saved: copies[node], others: inner))
            }
        }
        return items
    }

    private mutating func planHostMounts(
        _ items: [RestoreHostMounts.Item],
        on node: String,
        among nodes: [NodeView]
    ) async throws {
        for item in items { try checkNotTaken(item, on: node) }
        var task: RestoreHostMounts = RestoreHostMounts(app: plan.name, attempt: plan.attempt, items: items)
        let isReachable: Bool = nodes.availableIDs.contains(node)
        let empty: [String] = isReachable ? try await emptyPaths(of: task, on: node, among: nodes) : []
        let earlier: RestoreHold? = current?.restore?.backup == backup?.id ? current?.restore : nil
        for item in items {
            let name: String = "\(node):\(item.path.withoutRemedies)"
            if isReachable, !empty.contains(item.path), earlier?.hostPaths.contains("\(node):\(item.path)") == true {
                hostMounts.finished.append((node, item))
            } else if !empty.contains(item.path) {
                if isReachable { try checkNotLeftBehind(item, on: node) }
                let reason: String = isReachable ? "it is not empty" : "\(node) is unreachable"
                let warning: String = "host path \(name) is not restored, and keeps its current data, because "
                let advice: String? = item.saved.map { "\(reason). \(offer($0))" }
                hostMounts.kept.append((item.path, warning + (advice ?? "this backup lacks it")))
            } else if item.saved == nil {
                hostMounts.lacking.append(name)
            }
        }
        task.items = items.filter { empty.contains($0.path) && $0.saved != nil }
        if !task.items.isEmpty { hostMounts.parts[node] = task }
    }

    /// Throws if the app would come to share a path with another app, which had its own on another node.
    private func checkNotTaken(_ item: RestoreHostMounts.Item, on node: String) throws {
        guard let saved = item.saved, current?.nodes(writing: item.path).contains(node) != true else { return }
        for other in apps.context.cache.current.apps.values where other.nodes(writing: item.path).contains(node) {
            let former: Set<String> = manifest?.state.desiredApp(named: other.name)?.nodes(writing: item.path) ?? []
            guard other.name != plan.name, !(former.isEmpty ? [node] : former).contains(saved.source.node) else {
                continue
            }
            throw StellarError(
                .failedPrecondition,
                "\(plan.name) was not restored, because host path \(node):\(item.path.withoutRemedies) has the data of "
                    + "\(other.name). Add a node named \(saved.source.node), and restore \(plan.name) again. \(offer(saved))"
            )
        }
    }

    /// Throws if the app would move to a node where its path still has the files of an app that has left.
    private func checkNotLeftBehind(_ item: RestoreHostMounts.Item, on node: String) throws {
        guard let saved = item.saved, saved.source.node != node,
            current?.nodes(writing: item.path).contains(node) != true
        else { return }
        let former: [String] = store.rows(in: Tables.hostPaths).filter { row in
            row.value.contains { $0.isWritten && $0.nodes.contains(node) && $0.path.overlapsPath(item.path) }
        }.map(\.key)
        let apps: [String: DesiredApp] = self.apps.context.cache.current.apps
        guard !former.contains(plan.name),
            let other = former.first(where: { apps[$0]?.nodes(writing: item.path).contains(node) != true })
        else { return }
        throw StellarError(
            .failedPrecondition,
            "\(plan.name) was not restored, because host path \(node):\(item.path.withoutRemedies) still has the data of "
                + "\(other). Move those files away, and run this command again"
        )
    }

    private func emptyPaths(
        of task: RestoreHostMounts,
        on node: String,
        among nodes: [NodeView]
    ) async throws -> [String] {
        guard let objection = nodes.objectionToHostMounts(on: node), let app = plan.definition?.app else {
            return try await session.perform(task, on: node)
        }
        let contents: HostPathContents = await apps.placementInput(restoring: app).hostPaths.contents[node] ?? [:]
        let empty: [RestoreHostMounts.Item] = task.items.filter { contents[$0.path] != true }
        guard let item = empty.first(where: { $0.saved != nil }) else { return empty.map(\.path) }
        throw StellarError(.failedPrecondition, "cannot restore \(item.path.withoutRemedies): \(objection)")
    }

    /// A dump that replaces nothing may have the same rows as the files of a host path.
    private mutating func leaveOutDuplicateDumps(of app: App) {
        let filled: [String] = hostMounts.restored.map(\.item).filter { $0.saved?.size != 0 }.map(\.path)
        for replica in plan.dumpsWithoutVolumes {
            let services: [Service] = app.requirements(of: replica.service).compactMap { app.service(named: $0) }
            guard app.service(named: replica.service)?.backup.commands?.replaces == nil,
                let mount = services.flatMap(\.hostMounts).first(where: { filled.contains($0.path) })
            else { continue }
            plan.leaveOutDump(of: replica)
            plan.warnings.append(
                "the dump of \(replica) is not loaded, because host path \(mount.path.withoutRemedies) may have the same "
                    + "data. To load it, set backup.replaces to [], deploy, make a backup, and restore that"
            )
        }
    }

    private func offer(_ saved: SavedHostPath) -> String {
        let id: String = saved.backup ?? backup?.id ?? "ID"
        return "To get the backup's files as a volume: "
            + "\(Remedy("backups", "restore", saved.source, "--at", id, "--as", "\(plan.name).VOLUME"))"
    }

    /// Throws if a service would go back to an older image while a host path keeps the data of the newer one.
    func checkHostMountsGoBack() throws {
        let upgraded: [Service] = servicesWithOtherImages
        guard let mount = upgraded.flatMap(\.hostMounts).first(where: { !hostMounts.restores($0.path) }) else { return }
        let id: String = backup?.id ?? "ID"
        let isSaved: Bool = manifest?.hostPaths.contains { $0.source.path == mount.path } == true
        throw StellarError(
            .failedPrecondition,
            "host path \(mount.path.withoutRemedies) keeps its current data, so the old version would run on newer data. "
                + (isSaved
                    ? "A restore fills it only if it is empty, so stop the app (\(Remedy("stop", plan.name))), move its "
                        + "files away, and run this command again. "
                    : "Backup \(id) lacks it. ")
                + "To restore the rest anyway: \(Remedy("backups", "restore", plan.name, "--at", id))"
        )
    }

    /// Runs a step on each node that has a path to fill.
    func performOnHostMounts(_ action: RestoreHostMounts.Action) async throws {
        for (node, var part) in hostMounts.parts.sorted(by: { $0.key < $1.key }) {
            part.action = action
            do { _ = try await session.perform(part, on: node) } catch  where action == .discard {}
        }
    }

    /// Says which host paths were left alone, and throws if the app is without the data of one.
    func reportHostMounts() throws {
        // A cluster restore has only just shown these.
        if kind == .inPlace { hostMounts.kept.map(\.warning).forEach(session.warn) }
        guard !hostMounts.lacking.isEmpty else { return }
        throw MissingHostData(
            message:
                "the rest of \(plan.name) is restored, but host path \(hostMounts.lacking.joined(separator: " and ")) "
                + "has no data, and this backup has none for it. Copy the files there, or restore a backup that has them "
                + "(see: \(Remedy("backups", "list")))"
        )
    }
}

/// The restore has finished, but a host path of the app is still without its data. Repeating it would not help.
struct MissingHostData: DaemonError {
    let code: StellarError.Code = .failedPrecondition
    var message: String
}
