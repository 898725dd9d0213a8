import StellarAgent
import StellarCore
import StellarPlanning
import StellarState

extension BackupSession {
    /// Runs a ``SaveHostMounts`` on a node.
    typealias HostMountSaver = (SaveHostMounts, _ node: String) async throws -> SaveHostMounts.Output

    /// Backs up the host paths of an app, and with them the volumes that share their containers. A node that fails does not
    /// stop the others.
    func saveHostMounts(
        of app: App,
        in plan: BackupPlan,
        backup: String,
        using save: HostMountSaver
    ) async -> BackupJob.Result {
        var result: BackupJob.Result = BackupJob.Result()
        guard !plan.hostMounts.isEmpty else { return result }
        let nodes: [NodeView] = await context.cluster.nodes()
        var byNode: [String: [PlannedHostMount]] = [:]
        for planned in plan.hostMounts {
            for node in context.nodes(of: planned, in: app, among: nodes) { byNode[node, default: []].append(planned) }
        }
        for (node, planned) in byNode.sorted(by: { $0.key < $1.key }) {
            let mounts: [HostMount] = planned.map(\.mount)
            func fail(_ path: String, because reason: String, needsOperator: Bool = false) {
                let name: String = "host path \(node):\(path.withoutRemedies) of \(app.name)"
                var failure: BackupFailure = BackupFailure(
                    apps: [app.name],
                    parts: [name],
                    reason: "cannot back up \(name): \(reason)"
                )
                if needsOperator { failure.leftOut = NodePath("\(node):\(path)") }
                result.failures.append(failure)
            }
            if let objection = nodes.objectionToHostMounts(on: node) {
                for mount in mounts
                where !plan.chosenHostPaths.contains(where: { $0.node == node && mount.path.isPath(atOrBelow: $0.path) }
                ) {
                    fail(mount.path, because: objection, needsOperator: true)
                }
                continue
            }
            let catalog: VolumeCatalog = context.reconciler.cache.volumeCatalog(of: app.name)
            let mounted: Set<VolumeID> = Set(planned.flatMap(\.volumes))
            let volumes: [VolumeID] = plan.volumeGroups.filter { !mounted.isDisjoint(with: $0) }.joined().filter {
                catalog.primary(of: $0)?.node == node
            }
            let beside: SaveVolumes = SaveVolumes(backup: backup, volumes: volumes, excluded: plan.excluded)
            do {
                let output: SaveHostMounts.Output = try await save(
                    SaveHostMounts(app: app.name, mounts: mounts, beside: beside),
                    node
                )
                result.volumes += output.volumes
                result.hostPaths += output.saved
                result.skippedHostPaths += output.skipped.compactMap { NodePath("\(node):\($0)") }
                for (path, reason) in output.errors.sorted(by: <) { fail(path, because: reason) }
                for path in output.oversized.sorted() {
                    let reason: String =
                        "it has more than \(HumanSize.format(SaveHostMounts.sizeLimit)). To include it, run "
                        + "\(Remedy("backups", "setup", "--host-path", "\(node):\(path)")). To leave it out, list its path "
                        + "in the container in backup_exclude, and deploy. Then run \(Remedy("backups", "run"))"
                    fail(path, because: reason, needsOperator: true)
                }
            } catch {
                for mount in mounts { fail(mount.path, because: StellarError(of: error).message) }
            }
        }
        return result
    }
}

extension BackupManifest {
    /// Adds the host paths of an app that a restore is about to change. The restore replaces none of their data, so a
    /// failure does not matter, but an undo can then fill a path that was lost since.
    mutating func addHostMounts(of app: String, backup: String, in session: BackupSession) async {
        guard hostPaths.isEmpty, let desired = state.desiredApp(named: app) else { return }
        let plan: BackupPlan = BackupPlan(of: desired, volumes: VolumeCatalog())
        let result: BackupJob.Result = await session.saveHostMounts(of: desired.app, in: plan, backup: backup) {
            try await session.perform($0, on: $1)
        }
        hostPaths = result.hostPaths
        skippedHostPaths = result.skippedHostPaths
    }

    /// Takes the host paths of an app that this backup lacks from an older one, and returns them.
    mutating func takeHostMounts(of app: String, from older: BackupManifest, id: String) -> [NodePath] {
        let known: [String] = (hostPaths.filter { $0.app == app }.map(\.source) + skippedHostPaths).map(\.description)
        var taken: [SavedHostPath] = older.hostPaths.filter { $0.app == app && !known.contains("\($0.source)") }
        for index in taken.indices { taken[index].backup = id }
        hostPaths += taken
        return taken.map(\.source)
    }
}
