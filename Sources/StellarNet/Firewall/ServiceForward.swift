package import StellarCore

/// A service's address on this node, and the replicas that it is forwarded to.
package struct ServiceForward: Sendable, Hashable {
    package var address: IPv4Address
    /// The addresses of the serving replicas, which get new connections in turn.
    package var targets: [IPv4Address]
    /// Whether new connections are refused. If false, a connection that finds no replica waits for one.
    package var refuses: Bool
    /// Whether ``address`` is not a service address, but belongs to a container on this node that uses the host network.
    private(set) var isHostContainer = false

    /// Forwards the address of a container that uses the host network to the node itself.
    package static func hostContainer(at address: IPv4Address) -> ServiceForward {
        var forward = ServiceForward(address: address, targets: [])
        forward.isHostContainer = true
        return forward
    }

    package init(address: IPv4Address, targets: [IPv4Address], refuses: Bool = false) {
        self.address = address
        self.targets = targets
        self.refuses = refuses
    }
}

/// The rules for service addresses. They apply to this node's containers and to the host, on all ports and protocols:
///
///     -A PREROUTING -d 172.16.0.0/22 -i stellar0 -j STELLAR-stellar0-svc
///     -A OUTPUT -d 172.16.0.0/22 -j STELLAR-stellar0-svc
///     -A STELLAR-stellar0-svc -d 172.16.3.9/32 -j DNAT --to-destination 172.16.4.2
///
/// The replica sees the client's own address, which ``NetworkPolicy`` depends on. Replies pass through the
/// host even between neighbours on the bridge, because of the routes in `ContainerNetwork+Routing.swift`.
///
/// The address of a container on the host network is forwarded to the gateway, for clients on all nodes. The container sends
/// its DNS queries to that address too. They get it as their source, which tells the nameserver who is asking:
///
///     -A STELLAR-stellar0-host -d 172.16.0.5/32 -j DNAT --to-destination 172.16.0.1
///     -A STELLAR-stellar0-self -p udp -m udp --dport 53 -m conntrack --ctorigdst 172.16.0.5 -j SNAT --to-source 172.16.0.5
extension NodeFirewall {
    private var toLocalReplica: String { "-d \(subnet) -m conntrack --ctstate DNAT --ctorigdst \(subnet)" }

    /// Exempts connections to a service address from the masquerading of ``hairpin``.
    var serviceExemption: String { "\(toLocalReplica) -j RETURN" }

    /// The chains in table `nat`.
    func serviceChains(_ services: [ServiceForward]) -> [FirewallChain] {
        let onHost = services.filter(\.isHostContainer).map(\.address)
        let forwards = services.flatMap { service in
            service.targets.enumerated().map { index, target in
                let turn = PortForward.turn(among: service.targets.count - index)
                // The kernel translates a connection's destination only once.
                let destination = onHost.contains(target) ? gateway : target
                return "-d \(service.address)/32 \(turn)-j DNAT --to-destination \(destination)"
            }
        }
        let queries = onHost.flatMap { address in
            ["udp", "tcp"].map {
                "-p \($0) -m \($0) --dport 53 -m conntrack --ctorigdst \(address) -j SNAT --to-source \(address)"
            }
        }
        // A replica that is forwarded to itself would drop a packet from its own address.
        let loops = services.flatMap(\.targets).filter { subnet.contains($0) }.map {
            "-s \($0)/32 -d \($0)/32 -j SNAT --to-source \(gateway)"
        }
        return [
            FirewallChain(
                name: "\(chain)-self",
                // The last rule keeps the host's own masquerading from hiding the client.
                rules: services.isEmpty ? [] : loops + queries + ["-j ACCEPT"],
                jumps: [.init(builtin: "POSTROUTING", condition: toLocalReplica, position: 1)]
            ),
            FirewallChain(
                name: "\(chain)-svc",
                rules: forwards,
                jumps: [
                    .init(builtin: "PREROUTING", condition: "-d \(subnet) -i \(bridge)", position: 1),
                    .init(builtin: "OUTPUT", condition: "-d \(subnet)", position: 1),
                ]
            ),
            FirewallChain(
                name: "\(chain)-host",
                rules: onHost.map { "-d \($0)/32 -j DNAT --to-destination \(gateway)" },
                jumps: ["PREROUTING", "OUTPUT"].map { .init(builtin: $0, condition: "-d \(subnet)", position: 1) }
            ),
        ]
    }

    /// The chain in table `filter` for connections that table `nat` did not forward to a replica.
    ///
    /// Dropping the first packet makes the connection wait: the kernel does not remember a dropped packet, so the client's
    /// retransmission is matched against the rules again.
    func unservedChain(_ services: [ServiceForward]) -> FirewallChain {
        let refusal = ["-p tcp -j REJECT --reject-with tcp-reset", "-j REJECT --reject-with icmp-host-unreachable"]
        return FirewallChain(
            name: "\(chain)-svc",
            rules: services.filter { !$0.isHostContainer }.flatMap { service in
                (service.refuses ? refusal : ["-j DROP"]).map { "-d \(service.address)/32 \($0)" }
            },
            jumps: ["FORWARD", "OUTPUT"].map {
                .init(builtin: $0, condition: "-d \(subnet) -m conntrack --ctstate NEW", position: 1)
            }
        )
    }
}
