import ArgumentParser
import StellarAPI

struct ClusterLeave: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "leave",
        abstract: "Make the contacted node leave the cluster.",
        usage: "sctl [global options] cluster leave",
        discussion: """
            The other nodes list the node as 'left'. Its containers keep running, and its daemon works on its own. \
            The node rejoins when its daemon restarts. To remove a node permanently, use 'sctl node remove'.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        try await withClient { try await $0.cluster.leave() }
        report("", "left", "left the cluster")
    }
}
