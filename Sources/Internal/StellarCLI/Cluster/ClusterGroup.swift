import ArgumentParser

struct ClusterGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Create, upgrade and inspect the cluster, and manage access.",
        subcommands: [
            ClusterInit.self, ClusterUpgrade.self, ClusterNodes.self,
            ClusterHealth.self,
            ClusterQuarantineGroup.self, ClusterAdmission.self, ClusterAdmit.self, ClusterTokenGroup.self,
            ClusterAccessGroup.self, ClusterRotate.self,
        ]
    )
}
