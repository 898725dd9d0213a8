import ArgumentParser
import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

struct ClusterForget: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "forget",
        abstract: "Stop tracking a node that will not come back.",
        usage: "sctl [global options] cluster forget <node> | --all-dead | --never-seen [--move-apps]",
        discussion: """
            A node that is down stays listed, and the other nodes keep trying to reach it until you forget it. You \
            cannot forget a live node, so stop its daemon first. To revoke the node's key as well, use 'sctl cluster \
            remove'.

            Replicas with volumes on the node keep waiting. The command lists those volumes and how to recover them. \
            Replicas with bind mounts start on other nodes, without that data.

            EXAMPLES:
              sctl cluster forget node-3
              sctl cluster forget --all-dead
              sctl cluster forget node-3 --move-apps
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(
        help: ArgumentHelp("The node's name, from 'sctl cluster nodes'.", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var node: String?

    @Flag(help: "Forget all nodes that are down.")
    var allDead = false

    @Flag(help: "Forget all nodes that are down and have never written to the store.")
    var neverSeen = false

    @Flag(
        help: ArgumentHelp(
            "Also move services that are pinned to the node, by redeploying their apps with the same images. "
                + "Replicas with volumes do not move. This also works for a node that is already forgotten."
        )
    )
    var moveApps = false

    func validate() throws { _ = try selection }

    private enum Selection {
        case node(String)
        case allDead
        case neverSeen
    }

    private var selection: Selection {
        get throws {
            switch (node ?? "", allDead, neverSeen) {
            case ("", false, false): throw ValidationError("you must specify a node, --all-dead or --never-seen")
            case ("", true, false): return .allDead
            case ("", false, true): return .neverSeen
            case (let node, false, false): return .node(node)
            default: throw ValidationError("specify only one of a node, --all-dead and --never-seen")
            }
        }
    }

    func run() async throws {
        let selection = try selection
        let (forgotten, failures) = try await withClient { client in
            var forgotten: [(node: String, outcomes: [ClusterNodeOutcome])] = []
            var failures: [String] = []
            for node in try await Self.nodes(selection, client) {
                do {
                    forgotten.append((node, try await client.cluster.forget(node)))
                } catch let error as RPCError where error.code == .notFound && moveApps {
                    // An earlier run already forgot the node, but its apps may still need moving.
                    forgotten.append((node, []))
                } catch let error as RPCError where self.node == nil {
                    failures.append("\(node): \(error.message)")
                }
            }
            return (forgotten, failures)
        }
        switch globals.output {
        case .table:
            if forgotten.isEmpty, failures.isEmpty { console.print("no nodes to forget") }
            for (node, outcomes) in forgotten where !outcomes.isEmpty {
                console.print("\(node) forgotten by \(outcomes.done.count.nodes)")
            }
        case .json: console.print(forgotten.flatMap(\.outcomes).jsonText)
        }
        for failure in failures { console.note(failure) }
        for (node, _) in forgotten { await noteVolumes(on: node) }
        if moveApps { try await move(Set(forgotten.map(\.node))) }
        guard failures.isEmpty else { throw Failure(["some nodes could not be forgotten"], status: .unavailable) }
        for (node, outcomes) in forgotten { try outcomes.failUnlessAll("\(node) was forgotten") }
    }

    /// Lists the recovery options for a node's volumes, which forgetting the node does not change.
    private func noteVolumes(on node: String) async {
        do {
            let problems = try await withClient { try await $0.volumes.list(.with { $0.node = node }) }.problems
            for problem in problems { console.note(problem.singleLine) }
        } catch {
            console.note("cannot check whether \(node) has volumes (see: sctl volumes list)")
        }
    }

    /// Redeploys each app that has replicas on the given nodes. If one app fails, the others are still moved.
    private func move(_ nodes: Set<String>) async throws {
        let console = console
        let failures = try await withClient(limit: nil) { client in
            var failures: [String] = []
            for app in try await client.application.list()
            where app.services.contains(where: { nodes.contains($0.node) }) {
                do {
                    guard var definition = try await client.application.get(app.name).definition.decodedSpec else {
                        failures.append(
                            "\(app.name): sctl cannot read the app's spec; use the daemon's version of sctl"
                        )
                        continue
                    }
                    for (index, service) in definition.services.enumerated() where nodes.contains(service.node ?? "") {
                        definition.services[index].node = nil
                        console.note("\(app.name).\(service.name): no longer pinned to a node")
                    }
                    var request = ApplicationCreateRequest(definition)
                    request.keepImages = true
                    try await client.application.create(request) { console.noteWaiting($0) }
                    console.note("\(app.name): redeployed without the forgotten nodes")
                } catch let error as RPCError {
                    failures.append("\(app.name): \(error.message)")
                }
            }
            return failures
        }
        guard !failures.isEmpty else { return }
        let commands = nodes.sorted().map { "sctl cluster forget --move-apps \($0)" }.joined(separator: "; ")
        throw Failure(
            failures + ["the other apps were moved; to retry these, run: \(commands)"],
            status: .notRunning
        )
    }

    private static func nodes(_ selection: Selection, _ client: APIClient) async throws -> [String] {
        if case .node(let node) = selection { return [node] }
        let copies = try await client.cluster.status()
        let dead = copies.filter { $0.node.nodeStatus == .dead }.map(\.node.id).sorted()
        guard case .neverSeen = selection else { return dead }
        let writers = Set(copies.flatMap { $0.store.seen.map(\.origin) })
        return dead.filter { !writers.contains($0) }
    }
}
