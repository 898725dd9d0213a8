import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState

// Compares the code that a restore leaves with the data that it leaves.
extension BackupSession {
    /// Gives each restored volume its `StepLog`, and plans to run the steps that the app's volumes lack.
    func followData(in restore: inout AppRestore) async throws {
        restore.recordSteps()
        let current: DesiredApp? = restore.current?.withOwnSettings
        guard !restore.isVolumeCopy, !restore.removesApp, let code = restore.plan.definition ?? current else { return }
        let restored: [VolumeStatus] = restore.plan.parts.values.flatMap(\.volumes).map(\.status)
        let kept: [VolumeStatus] = restore.store.primaries(of: code.name)
            .filter { !restore.plan.volumes.contains($0.volume) }.map { current?.inspecting($0) ?? $0 }
        let due: Set<String> = Set((restored + kept).flatMap(code.dueServices))
        let keepsRelease: Bool = restore.saved == nil
        let held: Set<String> = keepsRelease ? current?.release.heldServices ?? [] : []
        func planRestart() throws {
            if let current, restore.plan.definition == nil {
                try keepSettings(of: current, in: &restore.plan, loading: [])
            }
        }
        // These services wait for the steps that an earlier restore has left undone.
        if !held.isEmpty {
            try planRestart()
            restore.plan.rerun(held.intersection(due))
        }
        guard !due.isEmpty else { return }
        // Only a deploy has the project's files, and only a command may start a stopped service or finish a failed deploy.
        let canRun: Bool =
            (restore.plan.definition ?? code).release.stop == nil
            && (!keepsRelease || current?.rollout == nil || current?.restore != nil)
            && !due.contains(where: (keepsRelease ? current ?? code : code).isTurnedOff)
            && !(restored + kept).contains(where: code.lacksFiles)
        if canRun {
            try planRestart()
            restore.plan.rerun(due)
        } else if keepsRelease {
            try await checkNodesRemember(restore.plan, lagging: code)
        } else {
            let lags: [String] = restored.filter { !restore.plan.missing.contains($0.volume) }.compactMap(
                code.describeLag
            )
            restore.plan.warnings += lags.map { "afterwards, \($0)" }
        }
    }

    /// Throws if a node would take a volume that lacks steps for one that has them.
    private func checkNodesRemember(_ plan: RestorePlan, lagging code: DesiredApp) async throws {
        let nodes: [NodeView] = await context.apps.context.nodes().filter { node in
            plan.parts[node.id]?.volumes.contains { !code.dueServices(for: $0.status).isEmpty } == true
        }
        let use: String = "the data needs steps that only the next deploy of \(plan.name) can run"
        guard let objection = FeatureLevel.objection(to: use, needing: 2, among: nodes) else { return }
        throw StellarError(.failedPrecondition, "nothing was changed, because \(objection)")
    }
}

extension AppRestore {
    /// Takes each volume's steps and last use from the backup. A volume that starts empty has neither.
    fileprivate mutating func recordSteps() {
        guard let state = manifest?.state else { return }
        let app: String = VolumeID(source)?.app ?? source
        let then: DesiredApp? = state.desiredApp(named: app)?.unprepared
        // The app as the restore brings it back, before it is renamed or adapted to the nodes.
        var original: DesiredApp? = saved?.desired
        if let earlier = original?.earlierReleaseToRestore { original?.release = earlier }
        let (definition, missing): (DesiredApp?, [VolumeID]) = (plan.definition, plan.missing)
        // Another app's steps say nothing about the one that gets the volume.
        guard !isVolumeCopy || app == plan.name else { return }
        plan.updateVolumes { volume in
            guard !missing.contains(volume.id) else { return }
            let past: VolumeStatus = volume.saved?.status ?? state.status(ofDumped: volume.id.moved(to: app))
            let status: VolumeStatus = then?.inspecting(past) ?? past
            (volume.lastUse, volume.steps) = (status.lastUse, status.steps)
            if let original, let definition {
                volume.steps = definition.adopting(status, from: original, as: volume.id)
            }
        }
    }
}

extension ClusterState {
    /// The status that a volume had when a dump was saved in its place.
    fileprivate func status(ofDumped volume: VolumeID) -> VolumeStatus {
        let claim: VolumeClaim? = volumeCatalog.primary(of: volume)
        return rows(in: Tables.volumes).map(\.value).first { $0.isPrimary(under: claim) } ?? VolumeStatus(blank: volume)
    }
}
