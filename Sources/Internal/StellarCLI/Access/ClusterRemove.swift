import ArgumentParser
import StellarAPI
import StellarRPC

struct ClusterRemove: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "remove",
        abstract: "Remove a node permanently and revoke its key.",
        usage: "sctl [global options] cluster remove [--rotate] <node>",
        discussion: """
            Use this for a machine that was lost, sold or compromised. To retire a working node, use 'sctl node \
            remove' instead.

            The node's replicas are rescheduled, and the admission window closes. Containers on the machine itself \
            keep running. The machine still has the cluster's CA key, so on a terminal the command offers to run \
            'sctl cluster rotate'. To use the machine again, delete its data directory and admit it.

            EXAMPLES:
              sctl cluster remove node-3
              sctl cluster remove --rotate node-3
            """
    )

    /// How long to wait for the removed node to be declared dead. This takes at most 25 seconds in a small cluster.
    private static let limit = Duration.seconds(90)

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Flag(help: "Also run 'sctl cluster rotate', without asking. All logins and tokens stop working.")
    var rotate = false
    @Argument(help: "The node's name, from 'sctl cluster nodes'.") var node: String

    func run() async throws {
        try await remove()
        // Its daemon may still be running, and must not receive this machine's commands.
        try (try? globals.managedContext())?.forget(node: node)
        report(node, "removed")
    }

    func remove() async throws {
        try await withClient { client in
            try await client.access.removeNode(node)
            console.note("Removed node \(node). The other nodes now reject it and use a new gossip key.")
            let end = ContinuousClock.now + Self.limit
            while true {
                do {
                    _ = try await client.cluster.forget(node)
                    return
                } catch let error as RPCError where error.code == .notFound {
                    return
                } catch let error as RPCError where error.code == .failedPrecondition && ContinuousClock.now < end {
                    // The node has not been declared dead yet, so retry.
                    try await Task.sleep(for: .seconds(1))
                }
            }
        }
        if !rotate {
            console.note(
                "\(node) still has the keys of the cluster's CA and the proxy's CA. To replace them: sctl cluster rotate"
            )
            guard console.isInteractive, console.confirm("Rotate now? All logins and tokens will stop working.") else {
                return
            }
        }
        try await withClient { try await $0.access.changeAuthority() }
        console.note(ClusterRotate.summary)
    }
}
