package import StellarCore

/// The host's own rules for incoming IPv4 connections, from iptables and nftables. Published ports bypass them.
///
/// It follows the first packet of a connection through the rules. A condition that it does not know, such as a mark or a ban
/// list, counts as false. So a port that only some clients may use counts as dropped, and one that only some may not, as open.
package struct HostFirewall: Sendable {
    enum Test: Sendable {
        case constant(Bool)
        /// Names, each of which may end in `*`.
        case interface([String])
        case source([ClosedRange<UInt32>])
        case destination([ClosedRange<UInt32>])
        case transport([String])
        case port([ClosedRange<UInt32>])
    }

    struct Condition: Sendable {
        var test: Test
        var isNegated: Bool = false
    }

    enum Verdict: Sendable, Hashable {
        case accept, drop, back
        case jump(String)
        case goto(String)
    }

    struct Rule: Sendable {
        var conditions: [Condition]
        var verdict: Verdict
    }

    /// An address of the host.
    struct Entrance: Sendable {
        var interface: String
        var address: IPv4Address
        /// Whether strangers arrive here.
        var isUplink: Bool
    }

    private struct Packet {
        var entrance: Entrance
        /// nil for a stranger, whom no rule names.
        var source: UInt32?
        var transport: String
        var port: UInt32
    }

    /// Ends a walk through rules that jump in circles. Real chains reach a verdict much sooner.
    private static let maximumSteps: Int = 200_000

    var chains: [String: [Rule]] = [:]
    /// The chains that see every incoming packet, each with its policy.
    var policies: [String: Verdict] = [:]
    var entrances: [Entrance] = []

    /// Whether the rules drop a connection to the port, or to any port of its range, at an address where it would be published.
    package func drops(_ port: PublishedPort) -> Bool {
        let numbers: Set<UInt32> = samples(of: UInt32(port.ports.lowerBound)...UInt32(port.ports.upperBound))
        return clients(of: port.place).contains { client in
            numbers.contains { number in
                let packet: Packet = Packet(
                    entrance: client.entrance,
                    source: client.source,
                    transport: port.transport.rawValue,
                    port: number
                )
                return policies.contains { (verdict(for: packet, in: $0.key) ?? $0.value) == .drop }
            }
        }
    }

    /// A neighbor at each address, and a stranger unless the port is bound to a private address.
    private func clients(of place: PublishedPort.Place) -> [(entrance: Entrance, source: UInt32?)] {
        let isEverywhere: Bool = place == .everywhere || place == .allIPv4
        var clients: [(entrance: Entrance, source: UInt32?)] = []
        for entrance in entrances {
            if isEverywhere, !entrance.isUplink { continue }
            if case .subnet(let subnet) = place, !subnet.contains(entrance.address) { continue }
            if case .interface(let name) = place, name != entrance.interface { continue }
            clients.append((entrance, entrance.address.rawValue ^ 1))
            if isEverywhere || entrance.isUplink && !entrance.address.isPrivate { clients.append((entrance, nil)) }
        }
        return clients
    }

    /// One port from each part of `range` that the rules may treat differently.
    private func samples(of range: ClosedRange<UInt32>) -> Set<UInt32> {
        var samples: Set<UInt32> = [range.lowerBound]
        for condition in chains.values.joined().flatMap(\.conditions) {
            guard case .port(let ranges) = condition.test else { continue }
            samples.formUnion(ranges.flatMap { [$0.lowerBound, $0.upperBound &+ 1] }.filter { range.contains($0) })
        }
        return samples
    }

    /// Returns nil if the chain's policy decides.
    private func verdict(for packet: Packet, in chain: String) -> Verdict? {
        var stack: [ArraySlice<Rule>] = [chains[chain, default: []][...]]
        for _ in 0..<Self.maximumSteps {
            guard var rest = stack.popLast() else { return nil }
            guard let rule = rest.popFirst() else { continue }
            guard rule.conditions.allSatisfy({ Self.passes($0.test, packet) != $0.isNegated }) else {
                stack.append(rest)
                continue
            }
            switch rule.verdict {
            case .accept, .drop: return rule.verdict
            case .back: break
            case .jump(let name): stack += [rest, chains[name, default: []][...]]
            case .goto(let name): stack.append(chains[name, default: []][...])
            }
        }
        return nil
    }

    private static func passes(_ test: Test, _ packet: Packet) -> Bool {
        switch test {
        case .constant(let result): return result
        case .interface(let names):
            let own: String = packet.entrance.interface
            return names.contains { $0.hasSuffix("*") ? own.hasPrefix($0.dropLast()) : own == $0 }
        case .source(let ranges):
            guard let source = packet.source else { return ranges.contains(0...UInt32.max) }
            return ranges.contains { $0.contains(source) }
        case .destination(let ranges): return ranges.contains { $0.contains(packet.entrance.address.rawValue) }
        case .transport(let names): return names.contains(packet.transport)
        case .port(let ranges): return ranges.contains { $0.contains(packet.port) }
        }
    }

    /// Reads a number, an address or a subnet.
    static func range(_ text: String) -> ClosedRange<UInt32>? {
        if let number = UInt32(text) ?? IPv4Address(text)?.rawValue { return number...number }
        return IPv4Subnet(text).map { $0.network.rawValue...$0.broadcast.rawValue }
    }

    /// Reads the two ends of a range.
    static func range(from first: String?, to last: String?) -> ClosedRange<UInt32>? {
        guard let low = first.flatMap({ range($0) })?.lowerBound, let high = last.flatMap({ range($0) })?.upperBound,
            low <= high
        else { return nil }
        return low...high
    }
}
