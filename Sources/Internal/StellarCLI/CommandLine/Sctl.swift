import ArgumentParser

/// The root of the command tree.
struct Sctl: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "sctl",
        abstract: "Deploy and manage apps on a Stellar cluster.",
        usage: "sctl [global options] <command> ...",
        discussion: """
            EXAMPLES:
              sctl cluster init root@host      Install Stellar on a server
              sctl deploy                      Deploy compose.yaml from this directory
              sctl deploy -f shop.yaml         Deploy an app, or update it
              sctl ls                          List the apps
              sctl logs -f shop                Follow an app's logs
              sctl scale shop.web 3            Run three replicas of a service
              sctl exec shop.web.0 sh          Open a shell in a replica
              sctl rollback shop               Roll back to the previous version
              sctl why shop                    Find out why an app is not running
            """,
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
                    VolumesGroup.self, BackupsGroup.self, ImagesGroup.self, RegistryGroup.self, ProxyGroup.self,
                    Ports.self,
                    NameserverGroup.self,
                    NetworkGroup.self,
                ]
            ),
            CommandGroup(
                name: "Cluster",
                subcommands: [ClusterGroup.self, NodeGroup.self]
            ),
            CommandGroup(
                name: "Client",
                subcommands: [Login.self, Logout.self, ContextGroup.self, VersionShow.self, CompletionScript.self]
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
