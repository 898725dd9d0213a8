import ArgumentParser

/// The root of the command tree.
struct Sctl: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "sctl",
        abstract: "Deploy Compose apps to your own servers.",
        usage: "sctl [global options] <command> ...",
        groupedSubcommands: [
            CommandGroup(
                name: "App",
                subcommands: [
                    Deploy.self, TopLevelVerb<ApplicationsList>.self,
                    TopLevelVerb<ApplicationsScale>.self, TopLevelVerb<ApplicationsRestart>.self,
                    TopLevelVerb<ApplicationsStop>.self, TopLevelVerb<ApplicationsStart>.self,
                    TopLevelVerb<ApplicationsHistory>.self, TopLevelVerb<ApplicationsRollback>.self,
                    TopLevelVerb<ApplicationsDelete>.self,
                    Convert.self, JobsGroup.self, SecretsGroup.self, ApplicationsGroup.self,
                ]
            ),
            CommandGroup(
                name: "Troubleshooting",
                subcommands: [
                    Ps.self, Logs.self, Why.self, Events.self, Top.self, Exec.self, Run.self, Copy.self,
                    Forward.self,
                ]
            ),
            CommandGroup(name: "Monitoring", subcommands: [Dashboard.self, AlertsGroup.self, Metrics.self]),
            CommandGroup(
                name: "Storage and network",
                subcommands: [
                    VolumesGroup.self, BackupsGroup.self, ImagesGroup.self, ProxyGroup.self,
                    Ports.self,
                    NameserverGroup.self,
                ]
            ),
            CommandGroup(
                name: "Cluster",
                subcommands: [ClusterGroup.self, NodeGroup.self, AccessGroup.self]
            ),
            CommandGroup(
                name: "Client",
                subcommands: [Login.self, ContextGroup.self, VersionShow.self, CompletionScript.self]
            ),
        ]
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(name: [.long, .customShort("v")], help: "Print the sctl version and exit.")
    var version = false

    func validate() throws {
        if version { throw CleanExit.message(BuildInformation.line) }
    }
}
