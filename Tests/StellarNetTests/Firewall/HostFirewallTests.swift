import StellarCore
import StellarTestKit
import Testing

@testable import StellarNet

struct HostFirewallTests {
    private let entrances: [HostFirewall.Entrance] = [
        .init(interface: "eth0", address: IPv4Address(203, 0, 113, 5), isUplink: true),
        .init(interface: "eth1", address: IPv4Address(10, 0, 0, 5), isUplink: false),
    ]

    private func expect(_ firewall: HostFirewall, drops dropped: [String], admits open: [String]) throws {
        try expectEqual((dropped + open).filter { try firewall.drops(PublishedPort.parse($0)) }, dropped)
    }

    private func firewall(policy: String, _ rules: String) -> HostFirewall {
        var firewall = HostFirewall(entrances: entrances)
        firewall.add(iptables: "*filter\n:INPUT \(policy) [0:0]\n\(rules)\nCOMMIT\n")
        return firewall
    }

    @Test func followsUFWsChains() throws {
        let rules = """
            -A INPUT -j ufw-before-input
            -A ufw-before-input -i lo -j ACCEPT
            -A ufw-before-input -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
            -A ufw-before-input -m conntrack --ctstate INVALID -j DROP
            -A ufw-before-input -j ufw-not-local
            -A ufw-before-input -j ufw-user-input
            -A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN
            -A ufw-not-local -j DROP
            -A ufw-user-input -m limit --limit 3/min -j LOG --log-prefix "[UFW] -j ACCEPT "
            -A ufw-user-input -p tcp -m tcp --dport 8080 -m comment --comment "not -j DROP" -j ACCEPT
            -A ufw-user-input -i eth+ -p udp -m multiport --dports 53,6000:6010 -j ACCEPT
            -A ufw-user-input -s 10.0.0.0/24 -p tcp -m tcp --dport 5432 -j ACCEPT
            """
        try expect(
            firewall(policy: "DROP", rules),
            drops: ["81:80", "8080:80/udp", "5432:5432", "6000-6011:6000-6011/udp", "eth1:81:80"],
            admits: ["8080:80", "53:53/udp", "6000-6010:6000-6010/udp", "10.0.0.5:5432:5432", "127.0.0.1:81:80"]
        )
    }

    @Test func bansDoNotCloseAPort() throws {
        let rules = """
            -A INPUT -s 198.51.100.7/32 -j REJECT --reject-with icmp-port-unreachable
            -A INPUT -m set --match-set banned src -j DROP
            -A INPUT -p tcp -m tcp ! --tcp-flags FIN,SYN,RST,ACK SYN -j DROP
            -A INPUT ! -s 198.51.100.0/24 -p tcp -m tcp --dport 81 -j DROP
            -A INPUT -i eth0 -p tcp -m tcp --dport 82 -j REJECT
            -A INPUT -p tcp -m tcp --dport 83 -g loop
            -A loop -g loop
            """
        try expect(
            firewall(policy: "ACCEPT", rules),
            drops: ["81:80", "82:80"],
            admits: ["80:80", "eth1:82:80", "83:80"]
        )
    }

    @Test(.requires(.root, .netns)) func readsWhatNFTPrints() async throws {
        let rules = """
            table inet host {
                set open { type inet_service; flags interval; elements = { 8080, 9000-9010 }; }
                chain input {
                    type filter hook input priority 0; policy drop
                    ct state vmap { established : accept, related : accept, invalid : drop }
                    iifname "lo" accept
                    ip6 saddr != ::1 drop
                    meta nfproto ipv4 jump zone
                }
                chain zone {
                    tcp dport @open ct state { new, untracked } counter accept
                    ip saddr 10.0.0.0/24 tcp dport 5432 accept
                    udp dport != 53 reject
                    meta l4proto udp accept
                }
            }
            table inet stellar-own { chain input { type filter hook input priority 0; }; }
            """
        func list(_ what: String) async throws -> String {
            let script = #"echo "$1" | nft -f - && nft --json list $2"#
            return try await ChildProcess.check("unshare", ["--net", "sh", "-c", script, "sh", rules, what])
        }
        try await expectEqual(HostFirewall.inputTables(in: list("chains")), [["inet", "host"]])
        var firewall = HostFirewall(entrances: entrances)
        firewall.add(nftables: try await list("table inet host"))
        try expect(
            firewall,
            drops: ["81:80", "9010-9011:9010-9011", "5432:5432", "54:53/udp"],
            admits: ["8080:80", "9000-9010:9000-9010", "10.0.0.5:5432:5432", "53:53/udp"]
        )
    }
}
