import StellarAPI
import StellarCore

/// Probes the ports between a server and the nodes, to find its way into the cluster.
struct PeerSearch {
    /// A node through which the new one can join.
    struct Peer {
        let name: String
        let host: RemoteHost
        let address: String
        /// Whether only the peer can open a connection between the two.
        var isHidden = false
    }

    let hosts: ClusterHosts
    let overlay: String

    /// Returns a peer if the new node can join without WireGuard, and then also sets the new node's address.
    func directPeer(for installer: inout NodeInstaller) throws -> Peer? {
        let others = hosts.claims.map(\.address).filter { !$0.isEmpty }
        let shared = installer.facts.network.privateAddress(inSubnetOf: others)
        if overlay == "routes", shared == nil || installer.chosenAddress ?? shared != shared { return nil }
        let ports = ["\(installer.configuration.apiPort)/tcp"] + PortProbe.gossip
        for node in hosts.live {
            guard let address = hosts.claim(of: node.id)?.address, let host = try hosts.connectIfReachable(to: node.id)
            else { continue }
            let outbound = try PortProbe(ports: ports, addresses: [address]).run(from: installer.host, to: host)
            // The server may be at another site that uses the same private range.
            guard outbound.respondingAddress != nil else { return nil }
            let own = try shared ?? installer.host.facts(reaching: IPv4Address(address)).network.source
            installer.setAddress(own)
            let inbound = try PortProbe(ports: ports, addresses: [installer.localAddress]).run(
                from: host,
                to: installer.host
            )
            guard inbound.respondingAddress != nil else { return nil }
            let problems = [
                outbound.problem(from: installer.name, to: node.id), inbound.problem(from: node.id, to: installer.name),
            ].compactMap { $0 }
            guard problems.isEmpty else { throw Failure(problems, status: .unavailable, notes: [PortProbe.advice]) }
            return Peer(name: node.id, host: host, address: address)
        }
        return nil
    }

    /// Returns a node that accepts a tunnel from the new one. If no public node is up, a node that can open one will do.
    func tunnelPeer(for installer: inout NodeInstaller) throws -> Peer {
        // A hidden node on the same LAN would respond, but does not connect the new one to the rest of the cluster.
        let live = hosts.live.filter { $0.id == hosts.onlyPeer ?? $0.id }
        let exposed = live.filter { !$0.publicAddresses.isEmpty }
        var problems: [String] = []
        var hidden: [Peer] = []
        for node in exposed.isEmpty ? live : exposed {
            guard let host = try hosts.connectIfReachable(to: node.id) else {
                problems.append(
                    "cannot connect to \(node.id) over SSH; to record its address, run: \(Remedy("node", "add", "USER@HOST"))"
                )
                continue
            }
            let near = node.localAddresses.filter { installer.facts.network.privateAddress(inSubnetOf: [$0]) != nil }
            let probe = try PortProbe(
                ports: host.facts().configuration.tunnelPorts,
                addresses: near + node.publicAddresses + node.localAddresses
            )
            .run(from: installer.host, to: host)
            if let address = probe.openAddress { return Peer(name: node.id, host: host, address: address) }
            if let problem = probe.problem(from: installer.name, to: node.id) { problems.append(problem) }
            if exposed.isEmpty, let address = node.localAddresses.first {
                hidden.append(Peer(name: node.id, host: host, address: address, isHidden: true))
            }
        }
        if let first = hidden.first { try installer.findPublicAddress(witness: first.host) }
        let inbound = PortProbe(ports: installer.configuration.tunnelPorts, addresses: installer.publicAddresses)
        for peer in hidden where !inbound.addresses.isEmpty {
            let result = try inbound.run(from: peer.host, to: installer.host)
            guard let problem = result.problem(from: peer.name, to: installer.name) else { return peer }
            problems = [problem]
        }
        var notes = [PortProbe.advice]
        if exposed.isEmpty, installer.publicAddresses.isEmpty {
            problems.append("neither \(installer.name) nor any node that is up has a public address")
            let ports = inbound.ports.joined(separator: " and ")
            notes = [
                "Add a public server first.",
                "Or forward \(ports) to one node, and run: \(Remedy("node", "add", "USER@NODE", "--public-addr", "ADDRESS"))",
            ]
        }
        throw Failure(problems, status: .unavailable, notes: notes)
    }
}
