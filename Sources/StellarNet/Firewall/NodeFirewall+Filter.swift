import StellarCore

/// Rules in the `filter` table for DNS, forwarded traffic and unreachable nodes.
extension NodeFirewall {
    /// Lets containers reach the nameserver on a host that drops incoming traffic by default, as ufw does.
    var dnsChain: FirewallChain {
        FirewallChain(
            name: "\(chain)-dns",
            rules: ["udp", "tcp"].map { "-d \(gateway)/32 -p \($0) -m \($0) --dport 53 -j ACCEPT" },
            jumps: [.init(builtin: "INPUT", condition: "-i \(bridge)", position: 1)]
        )
    }

    /// Lets other nodes reach this one inside WireGuard, and relay through it, on a host that drops traffic by default.
    var tunnelChain: FirewallChain {
        let device = Overlay(bridge: bridge).wireguardName
        return FirewallChain(
            name: "\(chain)-tun",
            rules: guards.isEncrypted ? ["-j ACCEPT"] : [],
            jumps: [
                .init(builtin: "INPUT", condition: "-s \(IPv4Subnet.tunnels) -i \(device)", position: 1),
                .init(
                    builtin: "FORWARD",
                    condition: "-i \(device) -o \(device) -m conntrack ! --ctstate DNAT",
                    position: 1
                ),
            ]
        )
    }

    /// Drops the forwarded traffic that Stellar made possible but does not need: connections from outside the cluster to
    /// unpublished container ports, and connections through this host to its other networks.
    ///
    /// The chain is last in `FORWARD`, so the host's own `ACCEPT` rules take precedence. It does not change the policy of
    /// `FORWARD`, because that would break VPNs and virtual machines that start later and rely on the default.
    /// In a cluster, ``NetworkBoundary`` protects the containers whatever those rules accept.
    var forwardChain: FirewallChain {
        // `reachable` lacks the nodes that have no route yet.
        let cluster = IPv4Subnet.merged(reachable + guards.otherSubnets)
        let allowed =
            ["-m conntrack --ctstate RELATED,ESTABLISHED,DNAT", "-i \(bridge)"] + cluster.map { "-s \($0)" }
        // With br_netfilter, traffic within one of the host's bridges also passes through FORWARD.
        let denied = ["-o \(bridge)"] + closedInterfaces.map { "-i \($0) ! -o \($0)" }
        return FirewallChain(
            name: "\(chain)-fwd",
            rules: allowed.map { "\($0) -j RETURN" } + denied.map { "\($0) -j DROP" },
            jumps: [.init(builtin: "FORWARD")],
            stays: .last
        )
    }

    /// Rejects connections to the containers of unreachable nodes, so that clients fail instead of waiting for a timeout.
    ///
    /// Established connections of containers are not affected, so they can survive a short network partition. The node's
    /// gateway is exempt because the daemon probes it to find out when the node is back.
    var unreachableChain: FirewallChain {
        FirewallChain(
            name: "\(chain)-out",
            rules: unreachable.flatMap { subnet in
                [
                    "-d \(subnet.gateway ?? subnet.network)/32 -j RETURN",
                    "-d \(subnet) -p tcp -j REJECT --reject-with tcp-reset",
                    "-d \(subnet) -j REJECT --reject-with icmp-host-unreachable",
                ]
            },
            jumps: [
                .init(builtin: "FORWARD", condition: "-m conntrack --ctstate NEW", position: 1),
                .init(builtin: "OUTPUT", position: 1),
            ]
        )
    }
}
