import SeededRandom
import StellarCore
import StellarTestKit
import Testing

@testable import StellarNet

struct TunnelMeshTests {
    /// Two public nodes, two nodes at site `a` and one at site `b`. Only the second endpoint of a node works.
    private struct Network {
        static let names = ["a1", "a2", "b1", "p1", "p2"]
        var meshes: [String: TunnelMesh] = [:]
        var broken: Set<Set<String>> = []
        var now = Duration.zero
        var pings = 0
        /// The pings that `b1` has sent or answered.
        var pingsOfB1 = 0

        init(adding more: [String] = [], metered: Set<String> = []) {
            for node in Self.names + more {
                meshes[node] = TunnelMesh(node: node)
                meshes[node]?.meteredNodes = metered
            }
        }

        static func key(_ node: String) -> WireGuardKey? { WireGuardKey(String(repeating: node, count: 21) + "0=") }

        func connects(_ a: String, _ b: String) -> Bool {
            (a.first == b.first || a.first == "p" || b.first == "p") && !broken.contains([a, b])
        }

        mutating func run(seconds: Int, step: Int = 1, replicates: Bool = true) {
            for _ in 0..<seconds / step {
                now += .seconds(step)
                var records: [String: TunnelMesh.Peer] = [:]
                for (node, mesh) in meshes {
                    records[node] = Self.key(node).map {
                        .init(
                            key: $0,
                            endpoints: ["wrong", node],
                            isPublic: node.first == "p",
                            relays: mesh.relays,
                            subnet: nil
                        )
                    }
                }
                for node in meshes.keys.sorted() {
                    if replicates { meshes[node]?.setPeers(records) }
                    let alive = Set(meshes.keys.filter { path(node, $0) != nil })
                    for other in meshes[node]?.pings(at: now, alive: alive) ?? [] {
                        pings += 1
                        if node == "b1" { pingsOfB1 += 1 }
                        guard connects(node, other),
                            meshes[other]?.devicePeers.contains(where: { $0.key == Self.key(node) }) == true,
                            meshes[node]?.devicePeers.contains(where: { $0.endpoint == other }) == true
                        else { continue }
                        if other == "b1" { pingsOfB1 += 1 }
                        meshes[node]?.receiveReply(from: other)
                        // A node pings back if its own path is down.
                        if meshes[other]?.meteredNodes.isEmpty == false, meshes[other]?.isDirect(node) == false {
                            meshes[other]?.receiveReply(from: node)
                        }
                    }
                }
            }
        }

        private func nextHop(_ node: String, to target: String) -> String? {
            let network = "\(IPv4Address.tunnel(of: target))/32"
            let key = meshes[node]?.devicePeers.first { $0.networks.contains(network) }?.key
            return key.map { String($0.description.prefix(2)) }
        }

        /// Forwards a packet as WireGuard does, including the check of its source. Returns nil if it is dropped.
        func path(_ source: String, _ target: String) -> [String]? {
            var hops = [source]
            while let node = hops.last, node != target {
                guard hops.count < 3, let next = nextHop(node, to: target), connects(node, next),
                    nextHop(next, to: source) == node
                else { return nil }
                hops.append(next)
            }
            return hops
        }
    }

    @Test func bothEndsLeaveADeadRelayWithoutTalking() {
        var network = Network()
        network.run(seconds: 30)
        #expect(network.path("a1", "a2") == ["a1", "a2"])
        #expect(network.path("a1", "b1") == ["a1", "p1", "b1"])
        network.broken = Set(Network.names.map { ["p1", $0] })
        network.run(seconds: 15, replicates: false)
        #expect(network.path("a1", "b1") == ["a1", "p2", "b1"])
        #expect(network.path("b1", "a2") == ["b1", "p2", "a2"])
    }

    @Test func anIdleMeshSendsFewPings() {
        var network = Network()
        network.run(seconds: 60)
        network.pings = 0
        network.run(seconds: 60)
        // Three nodes watch their relay, and 13 other paths are kept open.
        #expect(network.pings == 3 * 12 + 13 * 3)
    }

    @Test func aMeteredNodeKeepsTwoPathsAndStopsSearching() {
        var network = Network(adding: ["p3", "p4"], metered: ["a1", "a2", "b1"])
        network.run(seconds: 60)
        #expect(network.path("a1", "a2") == ["a1", "a2"])
        #expect(network.path("p4", "b1") == ["p4", "p1", "b1"])
        #expect(network.path("b1", "p4") == ["b1", "p1", "p4"])
        network.pingsOfB1 = 0
        network.run(seconds: 1000, step: 10)
        #expect(network.pingsOfB1 == 4 * 1000 / 20)
    }

    /// The other public nodes still reach the lost relays, and the metered node's new list cannot replicate at first.
    @Test(arguments: [["p1"], ["p1", "p2"]])
    func aMeteredNodeReplacesLostRelays(lost: [String]) {
        var network = Network(adding: ["p3", "p4"], metered: ["b1"])
        network.run(seconds: 60)
        network.broken = Set(lost.map { ["b1", $0] })
        network.run(seconds: 45, replicates: false)
        #expect(network.path("b1", "p3") != nil && network.path("p3", "b1") != nil)
        network.run(seconds: 15)
        for node in ["a1", "p3", "p4"] { #expect(network.path(node, "b1") != nil && network.path("b1", node) != nil) }
        network.broken = []
        network.run(seconds: 15)
        #expect(network.meshes["b1"]?.relays == ["p1", "p2"])
        #expect(network.path("p3", "b1") == ["p3", "p1", "b1"])
    }

    @Test(arguments: UInt64(1)...5)
    func nodesWithACommonNeighbourConnect(seed: UInt64) {
        var (network, random) = (Network(), SplitMix64(seed: seed))
        let pairs = Network.names.flatMap { a in Network.names.filter { $0 != a }.map { (a, $0) } }
        network.run(seconds: 10)
        for _ in 0..<4 {
            network.broken = Set(pairs.shuffled(using: &random).prefix(4).map { [$0, $1] })
            network.run(seconds: 70)
            for (a, b) in pairs
            where Network.names.contains(where: { network.connects(a, $0) && network.connects($0, b) }) {
                #expect(network.path(a, b) != nil, "\(a) to \(b) without \(network.broken)")
            }
        }
    }
}
