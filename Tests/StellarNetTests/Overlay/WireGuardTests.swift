import StellarCore
import StellarTestKit
import Testing

@testable import StellarNet

struct WireGuardTests {
    private static let keys = [
        "p/PuASo80AVhy+3rty8cWR0XUaXu0v+RBvYSUej/7k0=", "NAAQ8EpSpgnOlQ4aZQpOzDLbJLu0L7ebvtbrvZMmSSk=",
        "cIC+l5ijK9dq5lwk0N8gYoM+zmt1c35kP5NTqhd+eHs=",
    ]

    private func plan(_ mode: OverlayMode = .wireguard(port: 51820), claimed: [String] = []) throws -> OverlayPlan {
        let subnet = try #require(IPv4Subnet("172.16.0.0/22"))
        let others = claimed.compactMap { IPv4Subnet($0) }
        return try #require(
            OverlayPlan(mode, subnet: subnet, address: IPv4Address(10, 0, 0, 1), peers: [], claimed: others)
        )
    }

    /// The arguments for `wg set`, for a device whose peer has this endpoint, or that has no peer.
    private func changes(from endpoint: String?, answers: Bool) throws -> String {
        let line = endpoint.map { "\(Self.keys[1])\t(none)\t\($0)\t248.0.0.2/32,172.16.4.0/22\t9\t1\t1\toff\n" }
        let state = WireGuardState(dump: "private\t\(Self.keys[0])\t51820\toff\n" + (line ?? ""))
        #expect(state.changes(to: []) == (endpoint == nil ? [] : ["peer", Self.keys[1], "remove"]))
        let key = try #require(WireGuardKey(Self.keys[1]))
        let peer = WireGuardPeer(
            key: key,
            endpoint: "10.0.0.2:51820",
            answers: answers,
            networks: ["172.16.4.0/22", "248.0.0.2/32"]
        )
        return state.changes(to: [peer]).dropFirst(2).joined(separator: " ")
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

    @Test func onlyAPeerThatAnswersKeepsItsLearnedEndpoint() throws {
        try expectEqual(
            changes(from: nil, answers: true),
            "endpoint 10.0.0.2:51820 allowed-ips 172.16.4.0/22,248.0.0.2/32"
        )
        try expectEqual(changes(from: "10.0.0.2:51820", answers: false), "")
        try expectEqual(changes(from: "198.51.100.7:4242", answers: true), "")
        try expectEqual(changes(from: "198.51.100.7:4242", answers: false), "endpoint 10.0.0.2:51820")
    }

    @Test func subnetsWithoutARouteAreUnreachable() throws {
        let steps = OverlayState().closingSteps(to: try plan(claimed: ["172.16.4.0/22", "172.16.8.0/22"]))
        let closed = steps.compactMap { if case .setRoute(let route, _) = $0 { route } else { nil } }
        #expect(closed.map(\.destination.description) == ["172.16.4.0/22", "172.16.8.0/22"])
        // A subnet that was given up stays closed in this mode, and in no other.
        try expectEqual(OverlayState(routes: closed).closingSteps(to: plan()), [])
        try expectEqual(OverlayState(routes: closed).closingSteps(to: plan(.routes)).count, 2)
    }

    @Test func truncatedAndForgedEchoesAreIgnored() {
        let token: [UInt8] = [0xff, 0xfe, 1, 2]
        #expect(TunnelPinger.request(token: token) == [8, 0, 0xf6, 0xfe, 0xff, 0xfe, 1, 2])
        let header: [UInt8] = [0x45] + Array(repeating: 0, count: 11) + [248, 0, 0, 3, 248, 0, 0, 5]
        let reply: [UInt8] = header + [0, 0, 0xfe, 0xfe] + token
        #expect(TunnelPinger.Echo(packet: reply, token: [0xff, 0xfe, 1, 3]) == nil)
        #expect(TunnelPinger.Echo(packet: reply, token: token)?.source == IPv4Address(248, 0, 0, 3))
        #expect(reply.indices.allSatisfy { TunnelPinger.Echo(packet: Array(reply[..<$0]), token: token) == nil })
    }

    @Test func setuidProcessReportsRealUser() {
        let status = "Name:\twireguard-go\nPid:\t7\nUid:\t1000\t0\t0\t0\nGid:\t0\t0\t0\t0\n"
        #expect(WireGuardProcess.realUser(status: status) == 1000)
        #expect(WireGuardProcess.realUser(status: "") == nil)
    }
}
