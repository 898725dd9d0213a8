import StellarGossip
import StellarStore
import StellarTestKit
import Testing

@testable import SimulatedGossip

/// Clusters in which the last nodes are metered.
struct MeteredLinkTests {
    private static func cluster(of count: Int, metered: Int, seed: UInt64 = 1) -> GossipSimulation {
        var timing = GossipTiming.lan
        timing.allowDistantNodes()
        var codec = PacketCodec()
        codec.compresses = false
        var simulation = GossipSimulation(seed: seed, configuration: timing, codec: codec)
        simulation.useStores(StoreSimulation())
        simulation.start()
        for _ in 1..<count { simulation.start(joining: 0) }
        simulation.run(for: .seconds(10))
        let names = Set((count - metered..<count).map(simulation.name))
        for index in 0..<count {
            simulation.nodes[index].machine.meteredNodes = names
            simulation.nodes[index].store?.machine.meteredNodes = names
        }
        simulation.run(for: .seconds(60))
        return simulation
    }

    private static func write(_ key: String, bytes: Int = 10, at index: Int, in simulation: inout GossipSimulation) {
        simulation.write([StoreChange(StoreKey("b", key), [UInt8](repeating: 1, count: bytes))], at: index)
    }

    /// Probes alone would be four datagrams a second without the label.
    @Test(arguments: [(3, 1), (3, 2), (12, 1), (12, 10)])
    func aMeteredNodeGetsFewDatagrams(count: Int, metered: Int) {
        var simulation = Self.cluster(of: count, metered: metered)
        let before = simulation.nodes[count - 1].datagrams
        for number in 0..<10 {
            Self.write("k\(number)", at: 0, in: &simulation)
            simulation.run(for: .seconds(30))
        }
        #expect(simulation.storesAgree)
        #expect(simulation.nodes[count - 1].datagrams - before < 120)
    }

    /// A large value does not fit in a datagram.
    @Test(arguments: [1, 5, 6], [10, 5000])
    func writesArrivePromptly(metered: Int, bytes: Int) {
        var simulation = Self.cluster(of: 6, metered: metered)
        for origin in [0, 5] {
            Self.write("k\(origin)", bytes: bytes, at: origin, in: &simulation)
            simulation.run(for: bytes == 10 ? .milliseconds(550) : .seconds(3))
            #expect(simulation.nodes[4].store?.machine.value(StoreKey("b", "k\(origin)")) != nil)
            #expect(simulation.nodes[5].store?.machine.value(StoreKey("b", "k\(origin)")) != nil)
        }
    }

    @Test(arguments: [1, 5, 6], UInt64(1)...3)
    func anOutageIsNoticedAndRepaired(metered: Int, seed: UInt64) {
        var simulation = Self.cluster(of: 6, metered: metered, seed: seed)
        simulation.network.groups[5] = 1
        for origin in [0, 5] { Self.write("k\(origin)", at: origin, in: &simulation) }
        let isNoticed = simulation.run(within: .seconds(240), every: .seconds(1)) {
            $0.nodes[0].machine.presentCount == 5 && $0.nodes[5].machine.presentCount == 1
        }
        #expect(isNoticed)
        simulation.network.groups = [:]
        let isRepaired = simulation.run(within: .seconds(60), every: .seconds(1)) {
            $0.storesAgree && $0.nodes.allSatisfy { $0.machine.presentCount == 6 }
        }
        #expect(isRepaired)
    }

    /// No membership event starts a sync.
    @Test func writesFromAShortOutageArrive() {
        var simulation = Self.cluster(of: 6, metered: 5)
        simulation.network.groups[5] = 1
        for origin in [0, 5] { Self.write("k\(origin)", at: origin, in: &simulation) }
        simulation.run(for: .seconds(6))
        simulation.network.groups = [:]
        simulation.run(for: .seconds(90))
        #expect(simulation.storesAgree)
    }

    @Test(arguments: UInt64(1)...3)
    func otherNodesFailAsFastAsBefore(seed: UInt64) {
        var simulation = Self.cluster(of: 12, metered: 10, seed: seed)
        simulation.crash(1)
        simulation.run(for: .seconds(4))
        #expect(simulation.up.allSatisfy { simulation.nodes[$0].machine.presentCount == 11 })
    }
}
