import ArgumentParser

struct ClusterGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Create, upgrade, inspect and secure the cluster.",
        subcommands: [
            ClusterInit.self, ClusterUpgrade.self, ClusterNodes.self, ClusterInfo.self, ClusterStatus.self,
            ClusterHealth.self, ClusterContainers.self,
            ClusterPeers.self, ClusterRTT.self, ClusterKeysGroup.self,
            ClusterQuarantineGroup.self, ClusterAdmission.self, ClusterAdmit.self, ClusterTokenGroup.self,
            ClusterAccessGroup.self, ClusterLeave.self, ClusterForget.self, ClusterRemove.self, ClusterRotate.self,
            ClusterSecure.self,
        ]
    )
}
