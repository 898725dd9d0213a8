import StellarCore
import StellarNet
import StellarState
import StellarSystem

/// The firewall rules that depend on the other nodes.
extension NodeNetwork {
    /// Updates the firewall rules. This works before the node has a subnet or routes.
    func applyRules() async throws {
        let claims = SubnetTable(storedClaims).standing.filter { $0.node != settings.node }
        var guards = NodeGuards(own: settings.guarded, otherSubnets: claims.map(\.subnet), foreign: foreign)
        if case .wireguard(let port) = settings.overlay {
            guards.isEncrypted = true
            guards.wireguardPort = port
        }
        guards.blocksMetadata = !settings.allowsMetadata
        guards.trustedInterfaces = settings.trustedInterfaces
        for node in (claims.map(\.node) + [settings.node]).compactMap({ store.addresses(of: $0) }) {
            for address in node.local + node.public { guards.apiPorts[address] = node.apiPort }
        }
        if let own = settings.guarded {
            guards.others = await otherNodes(claims.map(\.node), like: own)
            let reported = reportedHosts(guards, like: own)
            guards.others += reported
        }
        // After a restart, the previous daemon's routes are in use before this one has a plan. A connection that is
        // masqueraded in that moment stays masqueraded, and the other node drops all its packets.
        let claimed = guards.otherSubnets.filter { subnet in !foreign.contains { $0.subnet.overlaps(subnet) } }
        try await host.setRules(reachable: appliedPlan?.routes.map(\.destination) ?? claimed, guards: guards)
    }

    /// Returns the nodes' remaining IPv4 addresses, because the API can listen on all of them. This node's are included,
    /// because a NAT can send a connection to its public address back to it.
    private func reportedHosts(_ guards: NodeGuards, like own: GuardedHost) -> [GuardedHost] {
        let known = Set(guards.others.map(\.address) + [own.address])
        // An address in another site's LAN can belong to a container here.
        let containers: [IPv4Subnet] = SubnetTable(storedClaims).standing.map(\.subnet)
        var hosts: [GuardedHost] = []
        for (text, apiPort) in guards.apiPorts {
            guard let address = IPv4Address(text), !known.contains(address),
                !containers.contains(where: { $0.contains(address) })
            else { continue }
            var host = own
            host.address = address
            host.apiPort = apiPort
            hosts.append(host)
        }
        return hosts.sorted { $0.address < $1.address }
    }

    /// Returns the addresses and the API and gossip ports of the other nodes.
    ///
    /// - Parameters:
    ///   - stored: Nodes to include even if gossip does not know them yet, such as after a restart.
    ///   - own: This node. Its ports are assumed for nodes that gossip does not know.
    private func otherNodes(_ stored: [String], like own: GuardedHost) async -> [GuardedHost] {
        let members = await gossip.members()
        let absent = Set(stored).subtracting(members.map(\.name)).compactMap { store.network(of: $0) }.map {
            GuardedHost(
                address: $0.address,
                apiPort: own.apiPort,
                gossipPort: own.gossipPort,
                gatewayPort: own.gatewayPort
            )
        }
        let present = members.flatMap { member -> [GuardedHost] in
            guard !member.isSelf, let gossip = HostPort(member.address), let address = IPv4Address(gossip.host) else {
                return []
            }
            let api = HostPort(NodeAnnouncement(metadata: member.metadata).address)
            return [address, api.flatMap { IPv4Address($0.host) } ?? address].map {
                GuardedHost(
                    address: $0,
                    apiPort: UInt16(clamping: api?.port ?? gossip.port),
                    gossipPort: UInt16(clamping: gossip.port),
                    gatewayPort: own.gatewayPort
                )
            }
        }
        return Set(present + absent).sorted {
            ($0.address, $0.apiPort, $0.gossipPort) < ($1.address, $1.apiPort, $1.gossipPort)
        }
    }
}
