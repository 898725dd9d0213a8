package import StellarCore
package import StellarPlanning

/// How far `sctl cluster init --restore` has come, so that running it again continues from there.
package struct ClusterRestoreStatus: Sendable, Hashable, Codable {
    /// The id of the backup.
    package var backup: String
    /// The id of the original cluster; nil if it had no access control.
    package var cluster: String?
    /// The apps that are back.
    package var restored: Set<String> = []
    /// Whether all data is back. An app may still need a deploy to run.
    package var isFinished = false
    /// The sequence number of the first backup that did not exist when the restore began.
    package var sequence: Int64
    /// The id or time that selected the backup; empty for the latest.
    package var selection = ""
    /// Advice for each app whose data is not fully restored. It still applies after the app has been deployed.
    package var advice: [String: String] = [:]
    /// The volumes that the node already had, because it had lost only its store.
    @OmittedIfEmpty package var keptVolumes: Set<VolumeID> = []

    package init(backup: String, cluster: String?, sequence: Int64) {
        self.backup = backup
        self.cluster = cluster
        self.sequence = sequence
    }
}

extension StoreBackend {
    /// Whether this cluster is a rehearsal of a restore. It then sends no alerts, orders no certificates and runs no schedules.
    package var isRehearsal: Bool { backupSettings?.isRehearsal == true }

    /// The health problem of a cluster that is only partly restored.
    package var restoreProblems: [String] {
        guard get(.only, from: Tables.clusterRestore)?.isFinished == false,
            isRehearsal || entry(.only, in: Tables.backupSettings) == nil
        else { return [] }
        return [
            "the restore of this cluster has not finished, so it makes no backups; if the restore has stopped, run "
                + "the same \(Remedy("cluster", "init")) command again"
        ]
    }
}
