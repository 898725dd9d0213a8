import StellarCore
import StellarSystem

/// The routes and firewall rules inside a container's network namespace.
extension ContainerNetwork {
    /// The address of Docker's resolver, which many nginx configurations contain.
    private static let dockerResolver = "127.0.0.11"

    /// Forwards DNS queries for 127.0.0.11 to the node's nameserver. The interface does not have to exist yet.
    ///
    /// That needs `route_localnet`, which by itself would let neighbours reach the container's loopback addresses
    /// (CVE-2020-8558). ICMP redirects are dropped because they would undo the routes of ``route(_:through:)``.
    func redirectResolver(of id: String, to gateway: IPv4Address) async throws {
        let redirects = ["udp", "tcp"].map {
            "-A OUTPUT -d \(Self.dockerResolver) -p \($0) --dport 53 -j DNAT --to-destination \(gateway)"
        }
        let rules = """
            *mangle
            -A PREROUTING -d 127.0.0.0/8 ! -i lo -j DROP
            -A PREROUTING -p icmp --icmp-type redirect -j DROP
            COMMIT
            *nat
            \(redirects.joined(separator: "\n"))
            -A POSTROUTING -s 127.0.0.0/8 ! -o lo -j MASQUERADE
            COMMIT

            """
        let program = try await BlockingThreads.run { try ProgramSearch.require("iptables") + "-restore" }
        let arguments = ["--net=\(namespacePath(id))", program, "--wait=5"]
        let command = "\(program) for \(id)"
        _ = try await ProgramRun.output(of: "/usr/bin/nsenter", arguments, input: rules, command: command)
    }

    /// Sends a container's packets for its own subnet through the gateway instead of directly over the bridge.
    ///
    /// The host translates service addresses and filters the traffic, so ``NetworkPolicy`` allows no other path.
    func route(_ id: String, through subnet: IPv4Subnet) async throws {
        // The two halves are more specific than the kernel's route to the subnet, which is still needed for the gateway.
        let halves = [subnet.network, subnet.broadcast].compactMap {
            IPv4Subnet(containing: $0, prefixLength: subnet.prefixLength + 1)
        }
        try await RouteSession.open(namespace: namespacePath(id)) { session in
            guard let link = try session.link(named: Self.interface) else { return }
            for half in halves {
                try session.addRoute(Route(destination: half, gateway: subnet.gateway, link: link.index))
            }
            try session.enable(.routeLocalnet, on: link)
        }
    }
}
