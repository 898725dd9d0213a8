/// A port of the nodes that leads to the replicas of a service: an entry of `ports` in the app file.
public struct PublishedPort: Sendable, Hashable {
    /// The protocol of the packets.
    public enum Transport: String, Sendable, Hashable, CaseIterable {
        /// TCP.
        case tcp
        /// UDP.
        case udp
    }

    /// The nodes whose port it is. Raw values are the words of app files.
    public enum Mode: String, Sendable, Hashable, CaseIterable {
        /// Those that run a replica: each leads to its own replicas, which see the client's address.
        case host
        /// All: each leads to all replicas. A replica on another node sees that node's address instead of the client's.
        case mesh
    }

    /// The addresses of a node that have the port.
    public enum Place: Sendable, Hashable {
        /// All addresses of the node.
        case everywhere
        /// Those in a subnet; a subnet of one address is that address.
        case subnet(IPv4Subnet)
        /// Those that packets reach through a network interface: `eth1`.
        case interface(String)
    }

    /// The addresses that have the port.
    public var place: Place
    /// The ports of the node.
    public var ports: ClosedRange<UInt16>
    /// The port in the container that the first of ``ports`` leads to; the others follow.
    public var containerPort: UInt16
    /// The protocol.
    public var transport: Transport
    /// The nodes; nil is ``Mode/host`` for a service with ``Service/node``, and ``Mode/mesh`` for others.
    public var mode: Mode?

    /// Creates a port, without checking it.
    public init(
        _ ports: ClosedRange<UInt16>,
        to containerPort: UInt16,
        on place: Place = .everywhere,
        transport: Transport = .tcp,
        mode: Mode? = nil
    ) {
        (self.ports, self.containerPort, self.place) = (ports, containerPort, place)
        (self.transport, self.mode) = (transport, mode)
    }

    /// Whether both would take the same packets on one node.
    package func overlaps(_ other: PublishedPort) -> Bool {
        transport == other.transport && ports.overlaps(other.ports) && place.overlaps(other.place)
    }

    /// Whether the two can take the same packets on some node: an interface may have addresses of any subnet.
    package func mayOverlap(_ other: PublishedPort) -> Bool {
        switch (place, other.place) {
        case (.interface, .subnet), (.subnet, .interface): transport == other.transport && ports.overlaps(other.ports)
        default: overlaps(other)
        }
    }
}

extension PublishedPort.Place {
    /// An interface and a subnet count as different: which addresses an interface has is known on its node alone.
    fileprivate func overlaps(_ other: Self) -> Bool {
        switch (self, other) {
        case (.everywhere, _), (_, .everywhere): true
        case (.subnet(let one), .subnet(let two)): one.overlaps(two)
        case (.interface(let one), .interface(let two)): one == two
        default: false
        }
    }
}

extension Service {
    /// The nodes that have a port of the service.
    package func mode(of port: PublishedPort) -> PublishedPort.Mode {
        port.mode ?? (node == nil && !isGlobal ? .mesh : .host)
    }
}

// MARK: Text

extension PublishedPort: CustomStringConvertible {
    /// A text that is no published port.
    package struct ParseError: Error, Sendable, Hashable, CustomStringConvertible {
        /// The message: the text, what is wrong with it, and the fix.
        package let description: String
    }

    /// The most ports of a range that leads to other numbers: each of its ports needs rules of its own.
    package static let maximumMoved = 100
    /// The longest name of an interface (`IFNAMSIZ` of linux/if.h, without its zero byte).
    private static let maximumInterfaceLength = 15

    /// Reads `[PLACE:]PORTS:CONTAINER-PORTS[/PROTOCOL]`, as in `8080:80`, `127.0.0.1:5432:5432`, `eth1:53:53/udp` and
    /// `9000-9010:9000-9010`.
    package static func parse(_ text: String) throws(ParseError) -> PublishedPort {
        func error(_ problem: String) -> ParseError { ParseError(description: "\(quoted(text)) \(problem)") }
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        if parts.count == 1, range(parts[0]) != nil {
            throw error("names no port of the nodes; write \(quoted("\(text):\(text)"))")
        }
        let example = "is not a published port such as \"8080:80\", \"127.0.0.1:5432:5432\" or \"53:53/udp\""
        guard (2...3).contains(parts.count) else { throw error(example) }
        let last = parts[parts.count - 1].split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard last.count <= 2, let ports = range(parts[parts.count - 2]), let inside = range(last[0]),
            let transport = last.count == 1 ? .tcp : Transport(rawValue: last[1].lowercased()),
            let place = parts.count == 2 ? .everywhere : place(parts[0])
        else { throw error(example) }
        guard ports.count == inside.count else {
            throw error("has \(ports.count) ports of the nodes and \(inside.count) of the container; make them equal")
        }
        guard ports == inside || ports.count <= maximumMoved else {
            throw error("has more than \(maximumMoved) ports; give them the same numbers in the container")
        }
        return PublishedPort(ports, to: inside.lowerBound, on: place, transport: transport)
    }

    private static func range(_ text: String) -> ClosedRange<UInt16>? {
        let ends = text.split(separator: "-", omittingEmptySubsequences: false).map { end -> UInt16? in
            guard let port = UInt16(end), port > 0, "\(port)" == end else { return nil }
            return port
        }
        guard ends.count <= 2, let first = ends[0], let last = ends[ends.count - 1], first <= last else { return nil }
        return first...last
    }

    private static func place(_ text: String) -> Place? {
        if text == "0.0.0.0" { return .everywhere }
        if let address = IPv4Address(text) {
            return IPv4Subnet(containing: address, prefixLength: 32).map { .subnet($0) }
        }
        if let subnet = IPv4Subnet(text) { return subnet.prefixLength == 0 ? .everywhere : .subnet(subnet) }
        let isName =
            text.utf8.count <= maximumInterfaceLength && text.contains { $0.isLetter }
            && Name.isWord(text, marks: "-_.@")
        return isName ? .interface(text) : nil
    }

    /// The port as in an app file, without its mode: `127.0.0.1:5432:5432`.
    public var description: String {
        let last = containerPort + UInt16(ports.count - 1)
        let suffix = transport == .tcp ? "" : "/\(transport.rawValue)"
        return place.prefix + Self.text(ports) + ":" + Self.text(containerPort...last) + suffix
    }

    private static func text(_ range: ClosedRange<UInt16>) -> String {
        range.count == 1 ? "\(range.lowerBound)" : "\(range.lowerBound)-\(range.upperBound)"
    }
}

extension PublishedPort.Place {
    fileprivate var prefix: String {
        switch self {
        case .everywhere: ""
        case .subnet(let subnet) where subnet.prefixLength == 32: "\(subnet.network):"
        case .subnet(let subnet): "\(subnet):"
        case .interface(let name): "\(name):"
        }
    }
}
