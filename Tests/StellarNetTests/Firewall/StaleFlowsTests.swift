import StellarCore
import StellarTestKit
import Testing

@testable import StellarNet

struct StaleFlowsTests {
    private static let one = IPv4Address(172, 16, 0, 2)
    private static let two = IPv4Address(172, 16, 0, 3)

    private func forward(_ text: String, _ targets: [IPv4Address]) throws -> PortForward {
        PortForward(try PublishedPort.parse(text), to: targets)
    }

    @Test func onlyUDPPortChangesMakeFlowsStale() throws {
        let (before, after) = (try forward("53:53/udp", [Self.one]), try forward("53:53/udp", [Self.two]))
        let stream = try forward("80:80", [Self.one])
        #expect(StaleFlows(from: [before, stream], to: [before]) == nil)
        #expect(
            StaleFlows(from: [before], to: [forwardTwice(before)]) == nil,
            "one more container leaves flows as they are"
        )
        let moved = try #require(StaleFlows(from: [before], to: [after]))
        #expect(moved.gone == [Self.one] && !moved.includesHost)
        // Until the port was published, its packets were for the host.
        let new = try #require(StaleFlows(from: [], to: [before]))
        #expect(new.gone.isEmpty && new.includesHost)
    }

    private func forwardTwice(_ forward: PortForward) -> PortForward {
        PortForward(forward.port, to: forward.targets + [Self.two])
    }

    /// As the kernel prints it: `udp 10.0.0.9:4000 > 10.0.0.1:5353`, answered by 172.16.0.2.
    private static func message(_ transport: UInt8 = 17) -> [UInt8] {
        func tuple(_ builder: inout NetlinkMessageBuilder, _ type: Int, _ source: IPv4Address, port: UInt16) {
            builder.nested(type | 0x8000) { tuple in
                tuple.nested(1 | 0x8000) { $0.attribute(1, source.octets) }
                tuple.nested(2 | 0x8000) { members in
                    members.attribute(1, [transport])
                    members.attribute(3, number: port.bigEndian)
                }
            }
        }
        var builder = ConnectionTracking.request(.get)
        tuple(&builder, 1, IPv4Address(10, 0, 0, 9), port: 5353)
        tuple(&builder, 2, one, port: 4000)
        return builder.finished(sequence: 1)
    }

    @Test func parsesConntrackFlow() throws {
        let message = try #require(try NetlinkParser.messages(in: Self.message()[...]).first)
        let flow = try #require(try ConnectionTracking.Flow(message.payload))
        #expect(flow.isUDP && flow.port == 5353 && flow.responder == Self.one && !flow.original.isEmpty)
        let other = try #require(try NetlinkParser.messages(in: Self.message(6)[...]).first)
        try expectEqual(ConnectionTracking.Flow(other.payload)?.isUDP, false)
    }

    @Test func truncatedFlowsAreRejected() throws {
        let message = try #require(try NetlinkParser.messages(in: Self.message()[...]).first)
        for count in 0..<message.payload.count {
            let flow = try? ConnectionTracking.Flow(message.payload.prefix(count))
            #expect(flow == nil || flow?.responder == Self.one)
        }
    }
}
