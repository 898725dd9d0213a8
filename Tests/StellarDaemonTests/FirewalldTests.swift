import Testing

@testable import StellarDaemon

struct FirewalldTests {
    private func firewalld(zones: String = "goto filter_IN_public", allowing: String = "") -> Firewalld {
        let table = """
            table inet firewalld {
            \tchain filter_INPUT_ZONES {
            \t\t\(zones)
            \t}
            \tchain filter_IN_trusted {
            \t\taccept
            \t}
            \tchain filter_IN_public_allow {
            \t\ttcp dport 22 accept
            \t\t\(allowing)
            \t}
            }
            """
        return Firewalld(table: table, interfaces: ["stellar0"], ports: [(80, "tcp"), (443, "udp"), (9000, "tcp")])
    }

    @Test func theDefaultsBlockEverything() {
        #expect(
            firewalld().remedy
                == "firewall-cmd --permanent --zone=trusted --add-interface=stellar0 && firewall-cmd --permanent "
                + "--add-port=80/tcp --add-port=443/udp --add-port=9000/tcp && firewall-cmd --reload"
        )
    }

    @Test func onlyWireGuardNeedsASecondInterface() {
        var configuration = DaemonConfiguration(hostName: "a", address: "10.0.0.1")
        #expect(configuration.interfaces == ["stellar0"])
        configuration.configuredOverlay = .wireguard
        #expect(configuration.interfaces == ["stellar0", "wg-stellar0"])
    }

    @Test func findsWhatTheOwnerHasOpened() {
        let found = firewalld(
            zones: "iifname \"stellar0\" goto filter_IN_trusted\ngoto filter_IN_public",
            allowing: "tcp dport { 80, 443 } ct state { new, untracked } accept\ntcp dport 8000-9999 accept"
        )
        #expect(found.blockedInterfaces.isEmpty && found.closedPorts == ["443/udp"])
        let open = firewalld(zones: "goto filter_IN_trusted")
        #expect(open.blockedInterfaces.isEmpty && open.closedPorts.isEmpty)
    }
}
