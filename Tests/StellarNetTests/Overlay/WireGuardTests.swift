import StellarCore
import Testing

@testable import StellarNet

struct WireGuardTests {
    private static let keys = [
        "p/PuASo80AVhy+3rty8cWR0XUaXu0v+RBvYSUej/7k0=", "NAAQ8EpSpgnOlQ4aZQpOzDLbJLu0L7ebvtbrvZMmSSk=",
        "cIC+l5ijK9dq5lwk0N8gYoM+zmt1c35kP5NTqhd+eHs=",
    ]

    private func key(_ index: Int) throws -> WireGuardKey { try #require(WireGuardKey(Self.keys[index])) }

    private func peer(_ index: Int, at host: UInt8) throws -> OverlayPeer {
        OverlayPeer(
            node: "n\(index)",
            subnet: try #require(IPv4Subnet("172.16.\(index * 4).0/22")),
            address: IPv4Address(10, 0, 0, host),
            tunnel: WireGuardEnd(key: try key(index), port: 51820)
        )
    }

    private func plan(_ peers: [OverlayPeer], claimed: [String] = [], mtu: UInt32? = 1500) throws -> OverlayPlan {
        let plan = OverlayPlan(
            .wireguard(port: 51820),
            subnet: try #require(IPv4Subnet("172.16.0.0/22")),
            address: IPv4Address(10, 0, 0, 1),
            mtu: mtu,
            peers: peers,
            claimed: claimed.compactMap { IPv4Subnet($0) }
        )
        return try #require(plan)
    }

    private func changes(_ dump: String, _ plan: OverlayPlan, after earlier: OverlayPlan? = nil) throws -> String {
        let arguments = WireGuardState(dump: dump).changes(
            to: try #require(plan.tunnel),
            ownKey: try key(0),
            keyPath: "/key",
            earlier: earlier?.tunnel,
            now: 1_000_000
        )
        return arguments.joined(separator: " ")
    }

    /// The lines that wg(8) prints for a device that has all settings, with a handshake some seconds ago.
    private func dump(endpoint: String, secondsAgo: Int) -> String {
        """
        private\t\(Self.keys[0])\t51820\toff
        \(Self.keys[1])\t(none)\t\(endpoint)\t172.16.4.0/22\t\(1_000_000 - secondsAgo)\t1\t1\toff

        """
    }

    @Test func rejectsMalformedWireGuardKeys() {
        #expect(Self.keys.allSatisfy { WireGuardKey($0)?.description == $0 })
        // The same 32 bytes, with a last letter that `wg` refuses.
        #expect(WireGuardKey(Self.keys[0].dropLast(2) + "1=") == nil)
        let first = Self.keys[0]
        for text in [
            "", "remove", first.dropLast() + "", first + "=", first.replacing("+", with: " "), "-" + first.dropFirst(),
        ] {
            #expect(WireGuardKey(text) == nil, "\(text)")
        }
    }

    @Test func newDeviceIsFullyConfigured() throws {
        let plan = try plan([try peer(1, at: 2)])
        #expect(
            try changes("(none)\t(none)\t0\toff\n", plan)
                == "private-key /key listen-port 51820 peer \(Self.keys[1]) endpoint 10.0.0.2:51820 allowed-ips 172.16.4.0/22"
        )
        #expect(try changes(dump(endpoint: "10.0.0.2:51820", secondsAgo: 9), plan) == "")
        #expect(
            try changes(dump(endpoint: "10.0.0.2:51820", secondsAgo: 9), self.plan([])) == "peer \(Self.keys[1]) remove"
        )
    }

    /// The device follows a peer whose packets come from elsewhere, as behind a NAT. The daemon leaves that alone while the peer
    /// answers, and corrects it when the peer itself says that it moved.
    @Test func aPeerThatAnswersKeepsItsEndpoint() throws {
        let plan = try plan([try peer(1, at: 2)])
        let back = "peer \(Self.keys[1]) endpoint 10.0.0.2:51820"
        #expect(try changes(dump(endpoint: "198.51.100.7:4242", secondsAgo: 60), plan) == "")
        #expect(try changes(dump(endpoint: "198.51.100.7:4242", secondsAgo: 600), plan) == back)
        let earlier = try self.plan([try peer(1, at: 9)])
        #expect(try changes(dump(endpoint: "10.0.0.9:51820", secondsAgo: 1), plan, after: earlier) == back)
    }

    @Test func sendsKeepalivesBehindNAT() throws {
        let plan = try plan([try peer(1, at: 2)], mtu: nil)
        #expect(
            try changes(dump(endpoint: "10.0.0.2:51820", secondsAgo: 9), plan)
                == "peer \(Self.keys[1]) persistent-keepalive 25"
        )
    }

    /// A node with a missing or duplicate key gets no tunnel, but its subnet is still made unreachable.
    @Test func withoutATunnelThereIsNoRoute() throws {
        var (plain, copy) = (try peer(2, at: 3), try peer(3 - 1, at: 4))
        plain.tunnel = nil
        copy.subnet = try #require(IPv4Subnet("172.16.12.0/22"))
        copy.tunnel = WireGuardEnd(key: try key(1), port: 51820)
        let claimed = ["172.16.4.0/22", "172.16.8.0/22", "172.16.12.0/22", "172.16.16.0/22"]
        let plan = try plan([try peer(1, at: 2), plain, copy], claimed: claimed)
        #expect(plan.routes.map(\.destination.description) == ["172.16.4.0/22"])
        #expect(plan.closed.map(\.description) == claimed)
        #expect(plan.tunnel?.peers.count == 1)
        let steps = OverlayState().closingSteps(to: plan)
        #expect(steps.count == 4)
        // A subnet that was given up stays closed in this mode, and in no other.
        let closed = steps.compactMap { if case .setRoute(let route, _) = $0 { route } else { nil } }
        #expect(OverlayState(routes: closed).closingSteps(to: try self.plan([])) == [])
        let open = OverlayPlan(
            .routes,
            subnet: try #require(IPv4Subnet("172.16.0.0/22")),
            address: plan.source,
            peers: []
        )
        #expect(OverlayState(routes: closed).closingSteps(to: try #require(open)).count == 4)
    }

    @Test func setuidProcessReportsRealUser() {
        let status = "Name:\twireguard-go\nPid:\t7\nUid:\t1000\t0\t0\t0\nGid:\t0\t0\t0\t0\n"
        #expect(WireGuardProcess.realUser(status: status) == 1000)
        #expect(WireGuardProcess.realUser(status: "") == nil)
    }
}
