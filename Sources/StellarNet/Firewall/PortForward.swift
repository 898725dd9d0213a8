package import StellarCore

/// A published port on this node, and the containers that it forwards to.
package struct PortForward: Sendable, Hashable {
    package var port: PublishedPort
    /// The containers' addresses. New connections are distributed round-robin.
    package var targets: [IPv4Address]
    /// The first container port of each target that differs from ``port``, as can happen during a rolling update.
    package var otherPorts: [IPv4Address: UInt16] = [:]

    package init(_ port: PublishedPort, to targets: [IPv4Address]) {
        (self.port, self.targets) = (port, targets)
    }

    /// The match that gives a target its share of the connections that earlier rules left over.
    ///
    /// The first of n targets gets every n-th connection, the second every (n-1)-th of the rest, and so on, so all get the
    /// same number (iptables-extensions(8), statistic).
    ///
    /// - Parameter remaining: The number of targets from this one to the last.
    static func turn(among remaining: Int) -> String {
        remaining > 1 ? "-m statistic --mode nth --every \(remaining) --packet 0 " : ""
    }

    /// The DNAT rules that forward to the containers.
    var rules: [String] {
        let isMoved = port.containerPort != port.ports.lowerBound || !otherPorts.isEmpty
        let ranges = isMoved ? port.ports.map { $0...$0 } : [port.ports]
        return ranges.enumerated().flatMap { offset, range in
            let isOne = range.count == 1
            let numbers = isOne ? "\(range.lowerBound)" : "\(range.lowerBound):\(range.upperBound)"
            let match = place + "-p \(port.transport) -m \(port.transport) --dport \(numbers) "
            return targets.enumerated().map { index, target in
                // Without an explicit port, DNAT keeps the original destination port.
                let container = isOne ? ":\(otherPorts[target, default: port.containerPort] + UInt16(offset))" : ""
                let turn = Self.turn(among: targets.count - index)
                return match + turn + "-j DNAT --to-destination \(target)\(container)"
            }
        }
    }

    private var place: String {
        switch port.place {
        case .everywhere, .allIPv4: ""
        case .subnet(let subnet): "-d \(subnet) "
        case .interface(let name): "-i \(name) "
        }
    }
}
