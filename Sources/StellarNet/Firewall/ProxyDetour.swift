package import StellarCore

/// Sends the containers' connections to other nodes' proxies to this node's proxy, which serves the same sites.
///
/// The other proxy would see only this node's address, and could not tell a container from the node:
///
///     -A PREROUTING -i stellar0 -p tcp -m tcp --dport 80 -j STELLAR-stellar0-web
///     -A STELLAR-stellar0-web -d 10.0.0.2/32 -j DNAT --to-destination 172.16.0.1
package struct ProxyDetour: Sendable, Hashable {
    /// The IPv4 and IPv6 addresses at which containers would reach a proxy from outside its node. If empty, there are no rules.
    package var addresses: Set<String>
    var httpPort: Int
    var httpsPort: Int

    package init(addresses: Set<String>, httpPort: Int, httpsPort: Int) {
        self.addresses = addresses
        self.httpPort = httpPort
        self.httpsPort = httpsPort
    }

    /// The chains for the tables `nat` and `filter`. The second one admits the connections on a host that drops them by default.
    ///
    /// - Parameters:
    ///   - hosts: The addresses of one family, each with its prefix length.
    ///   - target: An address of this node in the same family.
    func chains(from hosts: [String], to target: String, on node: NodeFirewall) -> Chains {
        let ports: [String] = [
            "-p tcp -m tcp --dport \(httpPort)", "-p tcp -m tcp --dport \(httpsPort)",
            "-p udp -m udp --dport \(httpsPort)",
        ]
        func chain(_ rules: [String], after builtin: String) -> FirewallChain {
            FirewallChain(
                name: "\(node.chain)-web",
                rules: hosts.isEmpty ? [] : rules,
                jumps: ports.map { .init(builtin: builtin, condition: "-i \(node.bridge) \($0)", position: 1) }
            )
        }
        return (
            chain(hosts.sorted().map { "-d \($0) -j DNAT --to-destination \(target)" }, after: "PREROUTING"),
            chain(["-m conntrack --ctstate DNAT -j ACCEPT"], after: "INPUT")
        )
    }

    typealias Chains = (nat: FirewallChain, filter: FirewallChain)
}

extension NodeFirewall {
    var detourChains: ProxyDetour.Chains? {
        guard let detour else { return nil }
        let hosts: [String] = detour.addresses.compactMap { IPv4Address($0) }.map { "\($0)/32" }
        return detour.chains(from: hosts, to: gateway.description, on: self)
    }
}

extension IPv6Firewall {
    var detourChains: ProxyDetour.Chains? {
        guard let detour = node.detour else { return nil }
        let hosts: [String] = detour.addresses.compactMap { IPv6Address($0) }.map { "\($0)/128" }
        return detour.chains(from: hostAddress == nil ? [] : hosts, to: hostAddress?.description ?? "", on: node)
    }
}

extension IPv4Address {
    /// The source addresses of the container that has this address, in their canonical forms.
    package var containerSources: [String] { [description, IPv6Address(container: self).description] }
}
