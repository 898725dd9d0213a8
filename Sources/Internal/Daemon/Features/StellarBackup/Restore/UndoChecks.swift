import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState

extension BackupSession {
    /// Throws if an undo would combine the earlier settings and secrets with the data that the restore has left.
    func checkUndoIsWhole(_ chosen: ChosenBackup, of app: String) async throws {
        let before: VolumeCatalog = chosen.manifest.state.volumeCatalog
        let now: VolumeCatalog = context.apps.context.cache.volumeCatalog(of: app)
        let lacking: [VolumeID] = before.volumes.filter { volume in
            guard chosen.backup.missing.contains(where: { $0.hasPrefix(UndoBackup.gap(of: volume)) }) else {
                return false
            }
            // A later attempt may have saved the volume, or the operator may have promoted its old data.
            return !before.claims(of: volume).contains { earlier in
                chosen.manifest.volumes.contains { $0.status.claim == earlier }
                    || now.primary(of: volume)?.hasDataOf(earlier) == true
            }
        }
        guard !lacking.isEmpty else { return }
        let promotions: [Remedy] = lacking.map {
            Remedy("volumes", "promote", $0, "--node", before.primary(of: $0)?.node ?? "NODE")
        }
        let steps: [Remedy] =
            [Remedy("stop", app)] + promotions + [Remedy("backups", "restore", app, "--undo"), Remedy("start", app)]
        throw StellarError(
            .failedPrecondition,
            "nothing was changed, because the backup from before the restore lacks the data of \(lacking.names). That "
                + "data is still on its former node. Once the node is up, run: \(steps.map(\.description).joined(separator: "; ")). "
                + "To go back without that data: \(Remedy("backups", "restore", app, "--at", chosen.backup.id))"
        )
    }

    /// A sentence for each volume whose data from before a restore may be left on another node.
    func adviceOnDivergedData(of app: String) async -> [String] {
        context.apps.context.cache.volumeReports(of: app, nodes: await context.cluster.nodes()).flatMap { report in
            report.promotable.filter { $0.status.role == .diverged }.map {
                "To use the data that \($0.node) still has: \(Remedy("volumes", "promote", report.volume, "--node", $0.node))"
            }
        }
    }
}
