import ArgumentParser
import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

struct ClusterRotate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rotate",
        abstract: "Replace the cluster's CA and the keys of all nodes.",
        usage: "sctl [global options] cluster rotate [--force | --gossip-key]",
        discussion: """
            Run this after removing a node, or if someone may have copied a node's keys. All \
            logins and tokens stop working, and the admission window closes. The daemons restart, and then the proxies, one at a time. \
            Containers keep running. Clients that trust \
            the proxy's CA for private names need its new root certificate. Each node encrypts its database with a new \
            key. Backups are paused until you choose a new location with 'sctl backups setup', because removed nodes know \
            the password of the old one.
            """
    )

    static let summary = "the cluster has a new CA, and its nodes have new keys"

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "Replace only the gossip key. Logins keep working, and nodes may be down.")
    var gossipKey = false

    @Flag(help: "Go ahead while nodes are offline. They keep their apps and data, and rejoin with 'sctl node add'.")
    var force = false

    func run() async throws {
        if gossipKey {
            try await withClient { try await $0.access.changeGossipKey() }
            return report("", "rotated", "the cluster has a new gossip key")
        }
        try await rotateAuthority(isForced: force, in: globals.endpoint().contextName.map(SavedContext.named)) {
            report("", "rotated", Self.summary)
        }
    }
}

extension Verb {
    /// Replaces the cluster's CA, and says what is left to do.
    ///
    /// - Parameter announce: Reports the success.
    func rotateAuthority(isForced: Bool, in context: SavedContext?, announce: () -> Void) async throws {
        let (failures, missing) = try await withClient(limit: nil) { client in
            let rotation = try await client.access.changeAuthority(.with { $0.force = isForced })
            if context?.isLogin == false { try? context?.pinAuthority(rotation.certificate) }
            console.note("If the old keys were stolen, do the following in this order, once this command has ended:")
            for (index, step) in rotation.steps.enumerated() { console.note("\(index + 1). \(step)".singleLine) }
            console.note("Restarting the daemons, while containers keep running")
            return (rotation.failures, await client.waitForRestarts(after: rotation))
        }
        announce()
        guard failures.isEmpty else {
            throw Failure(
                "these nodes did not confirm the new CA, and may still accept the old keys: \(failures.joined(separator: "; "))",
                status: .unavailable,
                notes: [
                    "If \(Remedy("node", "list")) does not show such a node as up, run: \(Remedy("node", "add", "USER@HOST"))"
                ]
            )
        }
        guard !missing.isEmpty else { return }
        throw Failure(
            "these nodes have the new CA, but are not back yet: \(missing.joined(separator: ", "))",
            status: .unavailable,
            notes: ["Check them with: \(Remedy("node", "list"))", "On such a node, see: journalctl -u stellar"]
        )
    }
}

extension APIClient {
    /// A daemon stops within 30 seconds at the latest.
    private static let restartLimit = Duration.seconds(60)

    /// Waits until the nodes have installed the new CA and found each other.
    ///
    /// - Returns: The nodes that have not in time. It is empty if the rotation has ended this client's login.
    fileprivate func waitForRestarts(after rotation: AccessChangeAuthorityResponse) async -> [String] {
        let client = APIClient(rpc, options: RPCCallOptions(timeout: .seconds(10)))
        let end = ContinuousClock.now + Self.restartLimit
        var missing = rotation.nodes
        while !missing.isEmpty, ContinuousClock.now < end, (try? await Task.sleep(for: .seconds(1))) != nil {
            do {
                guard try await client.access.authority(.init()).certificate == rotation.certificate else { continue }
                let nodes: [ClusterNode] = try await client.cluster.nodes()
                missing.removeAll { name in nodes.contains { $0.id == name && $0.nodeStatus == .alive } }
            } catch {
                if StellarError(of: error).connectionFailure == .untrustedNode { return [] }
            }
        }
        return missing
    }
}
