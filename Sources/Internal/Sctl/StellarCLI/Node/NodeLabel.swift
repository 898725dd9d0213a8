import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import SwiftProtobuf

struct NodeLabel: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "label",
        abstract: "Show or change a node's labels.",
        usage: "sctl [global options] node label <node> [<label> ...]",
        discussion: """
            Placement rules select nodes by their labels. A change needs no restart, works while the node is down, \
            and overrides the node's configuration. Global services follow it automatically. Other replicas stay \
            on their nodes until the next deploy. The command lists the ports that become public or close, \
            and the global replicas that it removes.

            The label stellar.group names the node's group. Apps stay in their group, and new ones go to "main".
            The label stellar.metered=true reduces the node's idle traffic. Its failure is then noticed later.

            EXAMPLES:
              sctl node label node-2 site=berlin disk=ssd
              sctl node label node-2 disk-   # Remove a label
              sctl node label node-2         # Show the labels
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    @Argument(help: ArgumentHelp("KEY=VALUE sets a label, and KEY- removes it.", valueName: "label"))
    var changes: [String] = []

    @Flag(name: .shortAndLong, help: "Do not ask before a private port becomes public on the node.") var yes = false

    func validate() throws { _ = try makeRequest() }

    func makeRequest() throws -> ClusterLabelRequest {
        var request = ClusterLabelRequest()
        request.node = try argument.name
        for change in changes {
            if change.contains("="), let label = Labels.split(change) {
                request.labels[label.key] = label.value
            } else if change.hasSuffix("-") {
                request.removedKeys.append(String(change.dropLast()))
            } else {
                throw ValidationError("invalid label \(quoted(change)): use KEY=VALUE to set it, or KEY- to remove it")
            }
        }
        return request
    }

    func run() async throws {
        let request = try makeRequest()
        guard changes.isEmpty else {
            let (node, labels, keys) = (request.node, request.labels, request.removedKeys)
            try await withOneConnection { client in
                let plan = try await client.plan(labelingNode: node, setting: labels, removing: keys)
                for message in plan.messages { console.note(message.singleLine) }
                if !yes { try confirmExposure(of: plan.exposedServices, on: node) }
                try await client.labelNode(node, setting: labels, removing: keys, allowingPublicPorts: true)
            }
            return report(request.node, "labeled")
        }
        let nodes: [ClusterNode] = try await withClient { try await $0.cluster.nodes() }
        guard let node = nodes.first(where: { $0.id == request.node }) else {
            throw Failure("there is no node \(request.node); see: \(Remedy("node", "list"))", status: .notFound)
        }
        Console.verbatim { render(node.labels) { Labels(node.labels).list.terminated } }
    }
}
