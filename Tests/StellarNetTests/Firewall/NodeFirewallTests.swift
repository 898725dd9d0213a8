import StellarCore
import StellarTestKit
import Testing

@testable import StellarNet

struct NodeFirewallTests {
    /// Returns the firewall of a cluster whose nodes cover the whole network, unless `reachable` is given.
    private func firewall(
        _ bridge: String = "stellar0",
        _ subnet: String = "172.16.0.0/22",
        reachable: [String] = ["172.16.0.0/12"]
    ) throws -> NodeFirewall {
        NodeFirewall(
            bridge: bridge,
            subnet: try #require(IPv4Subnet(subnet)),
            network: try #require(IPv4Subnet("172.16.0.0/12")),
            reachable: try reachable.map { try #require(IPv4Subnet($0)) }
        )
    }

    /// The cluster network can contain hosts that are not containers, such as on Docker's bridge or a cloud network.
    @Test func onlyNodeSubnetsAreExemptFromMasquerading() throws {
        let change = try #require(
            try firewall(reachable: ["172.16.4.0/22", "172.16.8.0/22", "10.9.0.0/16"]).change(from: FirewallTables(""))
        )
        let rules = change.split(separator: "\n").filter { $0.hasSuffix("-j ACCEPT") }
        #expect(
            rules.map { $0.split(separator: " ")[3] } == [
                "10.9.0.0/16", "172.16.0.0/21", "172.16.8.0/22", "224.0.0.0/4",
            ]
        )
    }

    @Test func subnetsAreMerged() throws {
        let all = try IPv4Subnet.parse("172.16.0.0/12").nodeSubnets()
        #expect(IPv4Subnet.merged(all.reversed()).map(\.description) == ["172.16.0.0/12"])
        #expect(IPv4Subnet.merged(all.dropFirst()).count == 10)
        #expect(IPv4Subnet.merged([all[0], all[0]] + [all[2], all[1]]).map(\.prefixLength) == [21, 22])
        #expect(IPv4Subnet.merged([]).isEmpty)
    }

    /// Containers are blocked from the API and gossip ports of every node.
    @Test func containersAreBlockedFromNodePorts() throws {
        var rules = try firewall()
        rules.guards.own = GuardedHost(address: IPv4Address(10, 0, 0, 1), apiPort: 9000, gossipPort: 7946)
        rules.guards.others = [GuardedHost(address: IPv4Address(10, 0, 0, 2), apiPort: 9001, gossipPort: 7946)]
        let changes = rules.changes(from: FirewallTables(Self.whole + Self.filter)).filter { !$0.isOptional }
        let text = try #require(changes.first?.text)
        #expect(
            text == """
                *filter
                :STELLAR-stellar0-own - [0:0]
                -A STELLAR-stellar0-own -p tcp -m tcp --dport 7946 -j REJECT --reject-with tcp-reset
                -A STELLAR-stellar0-own -p tcp -m tcp --dport 9000 -j REJECT --reject-with tcp-reset
                -A STELLAR-stellar0-own -p udp -m udp --dport 7946 -j REJECT --reject-with icmp-port-unreachable
                -I INPUT 1 -i stellar0 -j STELLAR-stellar0-own
                :STELLAR-stellar0-api - [0:0]
                -A STELLAR-stellar0-api -d 10.0.0.2/32 -p tcp -m tcp --dport 7946 -j REJECT --reject-with tcp-reset
                -A STELLAR-stellar0-api -d 10.0.0.2/32 -p tcp -m tcp --dport 9001 -j REJECT --reject-with tcp-reset
                -A STELLAR-stellar0-api -d 10.0.0.2/32 -p udp -m udp --dport 7946 -j REJECT --reject-with icmp-port-unreachable
                -I FORWARD 1 -i stellar0 -m conntrack --ctstate NEW -j STELLAR-stellar0-api
                COMMIT

                """
        )
        // Once iptables-save lists the rules, nothing changes. Removing the ports removes the rules.
        let saved = text.replacing("-I INPUT 1", with: "-A INPUT").replacing("-I FORWARD 1", with: "-A FORWARD")
        let tables = FirewallTables(saved)
        #expect(rules.changes(from: tables).allSatisfy { !$0.text.contains("-own") && !$0.text.contains("-api") })
        let removal = try #require(try firewall().changes(from: tables).first { $0.text.contains("-own") }?.text)
        #expect(removal.contains("-X STELLAR-stellar0-own\n") && removal.contains("-X STELLAR-stellar0-api\n"))
    }

    @Test func containersCannotTakeOverTheWireGuardFlow() throws {
        var rules = try firewall()
        rules.guards.others = [GuardedHost(address: IPv4Address(10, 0, 0, 2), apiPort: 9000, gossipPort: 7946)]
        rules.guards.wireguardPort = 51820
        let text = rules.changes(from: FirewallTables("")).map(\.text).joined()
        #expect(text.contains("--sport 51820 -j MASQUERADE --to-ports 61000-65535\n-A STELLAR-stellar0 -j MASQUERADE"))
        #expect(text.contains("-d 10.0.0.2/32 -p udp -m udp --dport 51820 -j DROP"))
    }

    /// Another node has claimed the subnet of this host's VPN.
    @Test func hostNetworksAreNotTreatedAsContainers() throws {
        var rules = try firewall()
        rules.guards = NodeGuards(
            own: GuardedHost(address: IPv4Address(10, 0, 0, 1), apiPort: 9000, gossipPort: 7946),
            otherSubnets: [try #require(IPv4Subnet("172.16.4.0/22"))],
            foreign: [ForeignNetwork(subnet: try #require(IPv4Subnet("172.16.5.0/24")), link: "tun0")],
            isEncrypted: true
        )
        let exception = "-s 172.16.5.0/24 -i tun0 -j RETURN"
        #expect(rules.sourceGuard.rules.suffix(2) == [exception, "-s 172.16.0.0/21 -j DROP"])
        #expect(rules.portGuards[0].rules.first == exception)
        #expect(rules.portGuards[0].jumps.map(\.condition) == ["-i stellar0", "-s 172.16.4.0/22"])
    }

    /// The rules must match the output of iptables 1.8.9 exactly, so that existing rules are recognized.
    @Test func publishedPortsForwardToContainers() throws {
        var rules = try firewall(reachable: ["172.16.4.0/22", "10.9.0.0/16"])
        let targets = [IPv4Address(172, 16, 0, 2), IPv4Address(172, 16, 4, 2)]
        rules.forwards = [
            PortForward(try PublishedPort.parse("8080:80"), to: targets),
            PortForward(try PublishedPort.parse("127.0.0.1:53:53/udp"), to: [targets[0]]),
            PortForward(try PublishedPort.parse("eth1:9000-9001:9000-9001"), to: [targets[0]]),
            PortForward(try PublishedPort.parse("7000-7001:70-71"), to: [targets[0]]),
            PortForward(try PublishedPort.parse("99:99"), to: []),
        ]
        let changes = rules.changes(from: FirewallTables("")).map(\.text)
        #expect(
            changes.first == """
                *mangle
                :STELLAR-stellar0-lo - [0:0]
                -A STELLAR-stellar0-lo -j DROP
                -I PREROUTING 1 -d 127.0.0.0/8 ! -i lo -j STELLAR-stellar0-lo
                COMMIT

                """
        )
        let translated = "-m conntrack --ctstate DNAT"
        let local = "! -d 172.16.0.1/32 -m addrtype --dst-type LOCAL"
        #expect(
            changes.dropFirst().first == """
                *nat
                :STELLAR-stellar0 - [0:0]
                -A STELLAR-stellar0 -d 172.16.0.0/22 -m conntrack --ctstate DNAT --ctorigdst 172.16.0.0/22 -j RETURN
                -A STELLAR-stellar0 -d 172.16.0.0/22 \(translated) -j MASQUERADE
                -A STELLAR-stellar0 -d 172.16.4.0/22 \(translated) ! --ctorigdst 172.16.0.0/22 -j SNAT --to-source 172.16.0.1
                -A STELLAR-stellar0 -d 10.9.0.0/16 -j ACCEPT
                -A STELLAR-stellar0 -d 172.16.0.0/21 -j ACCEPT
                -A STELLAR-stellar0 -d 224.0.0.0/4 -j ACCEPT
                -A STELLAR-stellar0 -j MASQUERADE
                -I POSTROUTING 1 -s 172.16.0.0/22 -j STELLAR-stellar0
                :STELLAR-stellar0-far - [0:0]
                -A STELLAR-stellar0-far -s 127.0.0.0/8 -j SNAT --to-source 172.16.0.1
                -A STELLAR-stellar0-far -s 10.0.0.0/8 -j SNAT --to-source 172.16.0.1
                -A STELLAR-stellar0-far -s 100.64.0.0/10 -j SNAT --to-source 172.16.0.1
                -A STELLAR-stellar0-far -s 172.16.0.0/12 -j SNAT --to-source 172.16.0.1
                -A STELLAR-stellar0-far -s 192.168.0.0/16 -j SNAT --to-source 172.16.0.1
                -A STELLAR-stellar0-far -j SNAT --to-source 172.16.0.0
                :STELLAR-stellar0-six - [0:0]
                -A STELLAR-stellar0-six -d 172.16.0.0/22 -j SNAT --to-source 192.88.99.1
                -A STELLAR-stellar0-six -j SNAT --to-source 172.16.0.0
                -I POSTROUTING 1 -s 127.88.99.1/32 -d 172.16.0.0/12 -j STELLAR-stellar0-six
                :STELLAR-stellar0-src - [0:0]
                -A STELLAR-stellar0-src -s 127.0.0.0/8 -d 172.16.0.0/22 -j SNAT --to-source 172.16.0.1
                -A STELLAR-stellar0-src -s 172.16.0.0/22 -j RETURN
                -A STELLAR-stellar0-src -d 172.16.4.0/22 -g STELLAR-stellar0-far
                -A STELLAR-stellar0-src -d 172.16.0.0/22 -j ACCEPT
                -I POSTROUTING 1 \(translated) -j STELLAR-stellar0-src
                :STELLAR-stellar0-pub - [0:0]
                -A STELLAR-stellar0-pub -p tcp -m tcp --dport 8080 -m statistic --mode nth --every 2 --packet 0 -j DNAT --to-destination 172.16.0.2:80
                -A STELLAR-stellar0-pub -p tcp -m tcp --dport 8080 -j DNAT --to-destination 172.16.4.2:80
                -A STELLAR-stellar0-pub -d 127.0.0.1/32 -p udp -m udp --dport 53 -j DNAT --to-destination 172.16.0.2:53
                -A STELLAR-stellar0-pub -i eth1 -p tcp -m tcp --dport 9000:9001 -j DNAT --to-destination 172.16.0.2
                -A STELLAR-stellar0-pub -p tcp -m tcp --dport 7000 -j DNAT --to-destination 172.16.0.2:70
                -A STELLAR-stellar0-pub -p tcp -m tcp --dport 7001 -j DNAT --to-destination 172.16.0.2:71
                -I PREROUTING 1 \(local) -j STELLAR-stellar0-pub
                -I OUTPUT 1 \(local) -j STELLAR-stellar0-pub
                COMMIT

                """
        )
    }

    @Test func serviceAddressesForwardDropOrReject() throws {
        var rules = try firewall()
        let services = [
            ServiceForward(
                address: IPv4Address(172, 16, 3, 1),
                targets: [IPv4Address(172, 16, 0, 2), IPv4Address(172, 16, 4, 2)]
            ),
            ServiceForward(address: IPv4Address(172, 16, 3, 2), targets: [], refuses: true),
        ]
        #expect(
            rules.serviceChains(services).flatMap(\.rules) == [
                "-s 172.16.0.2/32 -d 172.16.0.2/32 -j SNAT --to-source 172.16.0.1", "-j ACCEPT",
                "-d 172.16.3.1/32 -m statistic --mode nth --every 2 --packet 0 -j DNAT --to-destination 172.16.0.2",
                "-d 172.16.3.1/32 -j DNAT --to-destination 172.16.4.2",
            ]
        )
        #expect(
            rules.unservedChain(services).rules == [
                "-d 172.16.3.1/32 -j DROP", "-d 172.16.3.2/32 -p tcp -j REJECT --reject-with tcp-reset",
                "-d 172.16.3.2/32 -j REJECT --reject-with icmp-host-unreachable",
            ]
        )
        rules.services = services
        let saved = FirewallTables(rules.changes(from: FirewallTables("")).map(\.text).joined())
        func removals() -> Int {
            rules.changes(from: saved).flatMap { $0.text.split(separator: "\n") }.count { $0.hasPrefix("-X") }
        }
        // A daemon that has just started keeps the rules of the previous one.
        rules.services = nil
        #expect(removals() == 0)
        rules.services = []
        #expect(removals() == 3)
    }

    /// A daemon that has just started does not know its ports yet, so it keeps the previous daemon's rules.
    @Test func previousDaemonsPortRulesStayUntilFirstPublish() throws {
        let saved = """
            *nat
            :STELLAR-stellar0-pub - [0:0]
            -A PREROUTING ! -d 172.16.0.1/32 -m addrtype --dst-type LOCAL -j STELLAR-stellar0-pub
            -A STELLAR-stellar0-pub -p tcp -m tcp --dport 8080 -j DNAT --to-destination 172.16.0.2:80
            COMMIT
            """
        var rules = try firewall()
        try expectEqual(#require(rules.change(from: FirewallTables(saved))).contains("-pub"), false)
        rules.forwards = []
        try expectValue(#require(rules.change(from: FirewallTables(saved)))) {
            $0.contains("-X STELLAR-stellar0-pub\n")
        }
    }

    /// MSS clamping is a separate change, because the kernel may lack the module.
    @Test func mssIsClampedToPathMTU() throws {
        let changes = try firewall().changes(from: FirewallTables(Self.whole + Self.filter))
        #expect(changes.map(\.isOptional) == [true])
        let text = try #require(changes.first?.text)
        #expect(text.contains("-A FORWARD -j STELLAR-stellar0\n"))
        let rule = "-p tcp -m tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu"
        for option in ["-i", "-o"] { #expect(text.contains("-A STELLAR-stellar0 \(option) stellar0 \(rule)\n")) }
        let saved = text.replacing(
            ":STELLAR-stellar0 - [0:0]\n",
            with: ":FORWARD ACCEPT [0:0]\n:STELLAR-stellar0 - [0:0]\n"
        )
        try expectEmpty(firewall().changes(from: FirewallTables(Self.whole + Self.filter + saved)))
    }

    /// The output of `iptables-save` on a host with Docker and a daemon of ours, from iptables 1.8.9.
    private static let whole = #"""
        # Generated by iptables-save v1.8.9 (nf_tables) on Mon Nov 23 01:55:46 2026
        *filter
        :INPUT ACCEPT [0:0]
        :FORWARD DROP [3:180]
        :OUTPUT ACCEPT [0:0]
        :DOCKER-USER - [0:0]
        :STELLAR-stellar0 - [0:0]
        -A FORWARD -j DOCKER-USER
        -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
        -A FORWARD -j STELLAR-stellar0
        -A DOCKER-USER -j RETURN
        -A STELLAR-stellar0 -i stellar0 -j ACCEPT
        -A STELLAR-stellar0 -s 172.16.0.0/12 -o stellar0 -j ACCEPT
        -A STELLAR-stellar0 -o stellar0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
        COMMIT
        *nat
        :PREROUTING ACCEPT [0:0]
        :INPUT ACCEPT [0:0]
        :OUTPUT ACCEPT [0:0]
        :POSTROUTING ACCEPT [0:0]
        :STELLAR-stellar0 - [0:0]
        -A POSTROUTING -s 172.16.0.0/22 -j STELLAR-stellar0
        -A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE
        -A STELLAR-stellar0 -d 172.16.0.0/22 -m conntrack --ctstate DNAT --ctorigdst 172.16.0.0/22 -j RETURN
        -A STELLAR-stellar0 -d 172.16.0.0/12 -j ACCEPT
        -A STELLAR-stellar0 -d 224.0.0.0/4 -j ACCEPT
        -A STELLAR-stellar0 -j MASQUERADE
        COMMIT
        """#

    /// The chains for DNS and forwarded traffic, to append to ``whole``.
    private static let filter = """

        *filter
        :STELLAR-stellar0-dns - [0:0]
        :STELLAR-stellar0-fwd - [0:0]
        -A INPUT -i stellar0 -j STELLAR-stellar0-dns
        -A FORWARD -j STELLAR-stellar0-fwd
        -A STELLAR-stellar0-dns -d 172.16.0.1/32 -p udp -m udp --dport 53 -j ACCEPT
        -A STELLAR-stellar0-dns -d 172.16.0.1/32 -p tcp -m tcp --dport 53 -j ACCEPT
        -A STELLAR-stellar0-fwd -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j RETURN
        -A STELLAR-stellar0-fwd -i stellar0 -j RETURN
        -A STELLAR-stellar0-fwd -s 172.16.0.0/12 -j RETURN
        -A STELLAR-stellar0-fwd -o stellar0 -j DROP
        COMMIT

        """

    @Test func forwardChainStaysAfterForeignRules() throws {
        func steps(after rule: String) throws -> [String] {
            try firewall().forwardChain.steps(from: FirewallTables(Self.filter + rule).filter)
        }
        let jump = "FORWARD -j STELLAR-stellar0-fwd"
        try expectEqual(steps(after: "-A FORWARD -i wg0 -j ACCEPT").suffix(2), ["-D \(jump)", "-A \(jump)"])
        try expectEmpty(steps(after: "-A FORWARD -j STELLAR-stellar1-fwd"))
    }

    private static let natOfOurs = """
        *nat
        :STELLAR-stellar0 - [0:0]
        -A STELLAR-stellar0 -d 172.16.0.0/22 -m conntrack --ctstate DNAT --ctorigdst 172.16.0.0/22 -j RETURN
        -A STELLAR-stellar0 -d 172.16.0.0/12 -j ACCEPT
        -A STELLAR-stellar0 -d 224.0.0.0/4 -j ACCEPT
        -A STELLAR-stellar0 -j MASQUERADE
        -I POSTROUTING 1 -s 172.16.0.0/22 -j STELLAR-stellar0
        COMMIT

        """

    @Test func createsAllRulesOnEmptyFirewall() throws {
        try expectEqual(firewall().change(from: FirewallTables("")), Self.natOfOurs)
    }

    @Test func presentRulesAreLeftAlone() throws {
        try expectNil(firewall().change(from: FirewallTables(Self.whole)))
    }

    /// Each missing rule of ours is restored, and a second jump is removed.
    @Test func missingRulesAreRestored() throws {
        let lines = Self.whole.split(separator: "\n")
        for (index, line) in lines.enumerated() where line.hasPrefix("-A") && line.contains("STELLAR") {
            var damaged = lines
            damaged.remove(at: index)
            let change = try firewall().change(from: FirewallTables(damaged.joined(separator: "\n")))
            // The jump of POSTROUTING goes to the first place, all others to the end.
            let rule = line.replacing("-A POSTROUTING", with: "-I POSTROUTING 1")
            #expect(change?.contains("\(rule)\n") == true, "\(line)")
        }
        let jump = "-A POSTROUTING -s 172.16.0.0/22 -j STELLAR-stellar0\n"
        let doubled = Self.whole.replacing(jump, with: jump + jump)
        let change = try #require(try firewall().change(from: FirewallTables(doubled)))
        #expect(change.split(separator: "\n").filter { $0.hasPrefix("-D POSTROUTING") }.count == 2)
        #expect(change.contains("-I POSTROUTING 1 -s 172.16.0.0/22 -j STELLAR-stellar0\n"))
    }

    @Test func rulesAreUpdatedWhenSubnetChanges() throws {
        let change = try firewall("stellar0", "172.16.4.0/22").change(from: FirewallTables(Self.whole))
        #expect(
            change == """
                *nat
                :STELLAR-stellar0 - [0:0]
                -A STELLAR-stellar0 -d 172.16.4.0/22 -m conntrack --ctstate DNAT --ctorigdst 172.16.4.0/22 -j RETURN
                -A STELLAR-stellar0 -d 172.16.0.0/12 -j ACCEPT
                -A STELLAR-stellar0 -d 224.0.0.0/4 -j ACCEPT
                -A STELLAR-stellar0 -j MASQUERADE
                -D POSTROUTING -s 172.16.0.0/22 -j STELLAR-stellar0
                -I POSTROUTING 1 -s 172.16.4.0/22 -j STELLAR-stellar0
                COMMIT

                """
        )
    }

    @Test func rulesOfASecondDaemonAreNotTouched() throws {
        let second = try firewall("stellar01", "172.16.4.0/22")
        let change = try #require(second.change(from: FirewallTables(Self.whole)))
        #expect(!change.split(separator: "\n").contains { $0.hasSuffix("STELLAR-stellar0") || $0.hasPrefix("-D") })
        #expect(second.removal(from: FirewallTables(Self.whole)) == nil)
    }

    @Test func addsAcceptRulesIfHostDropsForwardedPackets() throws {
        let forwarding = """
            *filter
            :STELLAR-stellar0 - [0:0]
            -A STELLAR-stellar0 -i stellar0 -j ACCEPT
            -A STELLAR-stellar0 -s 172.16.0.0/12 -o stellar0 -j ACCEPT
            -A STELLAR-stellar0 -o stellar0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT

            """
        func change(_ forward: String) throws -> String? {
            try firewall().change(from: FirewallTables("*filter\n\(forward)\nCOMMIT\n"))
        }
        let closed = try change(":FORWARD DROP [0:0]\n-A FORWARD -i eth7 -j DROP")
        #expect(closed == Self.natOfOurs + forwarding + "-A FORWARD -j STELLAR-stellar0\nCOMMIT\n")
        let refusing = try change(
            ":FORWARD ACCEPT [0:0]\n-A FORWARD -i eth7 -j DROP\n-A FORWARD -j REJECT --reject-with icmp-host-prohibited"
        )
        #expect(refusing == Self.natOfOurs + forwarding + "-I FORWARD 2 -j STELLAR-stellar0\nCOMMIT\n")
        try expectEqual(change(":FORWARD ACCEPT [0:0]\n-A FORWARD -i eth7 -j DROP"), Self.natOfOurs)
    }

    @Test func removalRemovesAllRules() throws {
        try expectEqual(
            firewall().removal(from: FirewallTables(Self.whole)),
            """
            *nat
            -D POSTROUTING -s 172.16.0.0/22 -j STELLAR-stellar0
            -F STELLAR-stellar0
            -X STELLAR-stellar0
            COMMIT
            *filter
            -D FORWARD -j STELLAR-stellar0
            -F STELLAR-stellar0
            -X STELLAR-stellar0
            COMMIT

            """
        )
        try expectNil(firewall().removal(from: FirewallTables("")))
    }
}
