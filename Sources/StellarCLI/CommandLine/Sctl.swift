import ArgumentParser

/// The root of the command tree.
struct Sctl: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "sctl",
        abstract: "Operates a Stellar cluster through any of its nodes.",
        usage: "sctl [global options] <command> ...",
        discussion: """
            A command stands after the global options (which may also follow it). It prints its result on stdout and \
            everything else on stderr.

            \(SctlExit.table)
            """,
        subcommands: [
            ApplicationsGroup.self, ClusterGroup.self, NodeGroup.self, NameserverGroup.self, NetworkGroup.self,
            ProxyGroup.self, Ports.self, ImagesGroup.self, VolumesGroup.self, Ps.self, Top.self, Logs.self, Attach.self,
            Events.self,
            Exec.self, Run.self,
            Copy.self, Forward.self, Why.self, Doctor.self, Simulate.self, Login.self, Logout.self, ContextGroup.self,
            VersionShow.self,
            CompletionScript.self,
        ]
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(name: [.long, .customShort("v")], help: "Print the version of sctl and stop.")
    var version = false

    func validate() throws {
        if version { throw CleanExit.message(BuildInformation.line) }
    }
}
