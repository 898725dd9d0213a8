import ArgumentParser

struct ClusterGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Create, upgrade and check the cluster.",
        subcommands: [
            ClusterInit.self, ClusterUpgrade.self, ClusterHealth.self, ClusterEncrypt.self, ClusterRotate.self,
            ClusterToken.self,
            ClusterAdmission.self, ClusterAdmit.self, ClusterQuarantineGroup.self, ClusterNodes.self,
        ]
    )
}
