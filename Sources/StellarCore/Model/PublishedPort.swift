/// A port or port range on the nodes that forwards traffic to a service's replicas.
///
/// In an app file, this is an entry of `ports`, such as `"8080:80"`.
public struct PublishedPort: Sendable, Hashable {
    /// The transport protocol of a published port.
    public enum Transport: String, Sendable, Hashable, CaseIterable {
        /// TCP.
        case tcp
        /// UDP.
        case udp
    }

    /// Selects the nodes that publish a port. The raw values are those used in app files.
    public enum Mode: String, Sendable, Hashable, CaseIterable {
        /// Only nodes that run a replica publish the port. Each forwards to its own replicas.
        case host
        /// Every node publishes the port and forwards to all replicas.
        case mesh
    }

    /// Selects the IP addresses of a node on which a port is published.
    public enum Place: Sendable, Hashable {
        /// All addresses of the node.
        case everywhere
        /// The node's addresses in a subnet. Use a /32 subnet for a single address.
        case subnet(IPv4Subnet)
        /// The addresses reached through a network interface, such as `eth1`.
        case interface(String)

        /// All IPv4 addresses of the node, and none of its IPv6 addresses. An app file writes this as `0.0.0.0`.
        public static let allIPv4: Place = IPv4Subnet("0.0.0.0/0").map { .subnet($0) } ?? .everywhere
    }

    /// The node addresses on which the port is published.
    public var place: Place
    /// The port numbers on the node, from 1 to 65535.
    ///
    /// A range of more than 100 ports must use the same numbers in the container.
    public var ports: ClosedRange<UInt16>
    /// The container port for the first of ``ports``. The rest of the range maps to consecutive ports.
    public var containerPort: UInt16
    /// The transport protocol.
    public var transport: Transport
    /// The publishing mode. If `nil`, it is ``Mode/host`` for a global service or one that sets ``Service/node``.
    /// Otherwise the port works as in ``Mode/mesh``, but only on the nodes where the service may run.
    public var mode: Mode?

    /// Creates a published port. ``App/validate()`` checks its values.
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

    /// Returns whether the two ports would conflict on the same node.
    package func overlaps(_ other: PublishedPort) -> Bool {
        transport == other.transport && ports.overlaps(other.ports) && place.overlaps(other.place)
    }

    /// Returns whether the two ports could conflict on some node, assuming that an interface can be in any subnet.
    package func mayOverlap(_ other: PublishedPort) -> Bool {
        switch (place, other.place) {
        case (.interface, .subnet), (.subnet, .interface): transport == other.transport && ports.overlaps(other.ports)
        default: overlaps(other)
        }
    }
}

extension PublishedPort.Place {
    /// Treats an interface and a subnet as disjoint, because only the node knows the interface's addresses.
    fileprivate func overlaps(_ other: Self) -> Bool {
        switch (self, other) {
        case (.everywhere, _), (_, .everywhere), (.allIPv4, _), (_, .allIPv4): true
        case (.subnet(let one), .subnet(let two)): one.overlaps(two)
        case (.interface(let one), .interface(let two)): one == two
        default: false
        }
    }
}

extension Service {
    /// Returns how a node that opens one of the service's ports forwards it.
    package func mode(of port: PublishedPort) -> PublishedPort.Mode {
        port.mode ?? (node == nil && !isGlobal ? .mesh : .host)
    }
}

// MARK: Text

extension PublishedPort: CustomStringConvertible {
    /// An error in the syntax of a published port.
    package struct ParseError: Error, Sendable, Hashable, CustomStringConvertible {
        /// A message that quotes the input and explains how to fix it.
        package let description: String
    }

    /// The maximum size of a range that maps to different container ports. Each such port needs its own rules.
    package static let maximumMoved = 100
    /// The maximum length of an interface name: `IFNAMSIZ` in linux/if.h, minus the terminating NUL.
    private static let maximumInterfaceLength = 15

    /// Reads `[PLACE:]PORTS:CONTAINER-PORTS[/PROTOCOL]`, as in `8080:80`, `127.0.0.1:5432:5432`, `eth1:53:53/udp` and
    /// `9000-9010:9000-9010`.
    package static func parse(_ text: String) throws(ParseError) -> PublishedPort {
        func error(_ problem: String) -> ParseError {
            ParseError(description: "invalid port mapping \(quoted(text)): \(problem)")
        }
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        if parts.count == 1, range(parts[0]) != nil {
            throw error("the node port is missing; write \(quoted("\(text):\(text)"))")
        }
        let example = "use a form such as \"8080:80\", \"127.0.0.1:5432:5432\" or \"53:53/udp\""
        if text.hasPrefix("[::]:") {
            throw error("a port cannot be published for IPv6 only; to open it for IPv4 too, remove the address")
        }
        if text.hasPrefix("[") || parts.count > 4 {
            throw error("a port cannot be published on a specific IPv6 address; \(example)")
        }
        guard (2...3).contains(parts.count) else { throw error(example) }
        let last = parts[parts.count - 1].split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard last.count <= 2, let ports = range(parts[parts.count - 2]), let inside = range(last[0]),
            let transport = last.count == 1 ? .tcp : Transport(rawValue: last[1].lowercased()),
            let place = parts.count == 2 ? .everywhere : place(parts[0])
        else { throw error(example) }
        guard ports.count == inside.count else {
            throw error("the node and container ranges must be the same length, not \(ports.count) and \(inside.count)")
        }
        guard ports == inside || ports.count <= maximumMoved else {
            throw error("a range of more than \(maximumMoved) ports must use the same numbers in the container")
        }
        return PublishedPort(ports, to: inside.lowerBound, on: place, transport: transport)
    }

    /// Parses `8080` or `9000-9010`.
    package static func range(_ text: String) -> ClosedRange<UInt16>? {
        let ends = text.split(separator: "-", omittingEmptySubsequences: false).map { end -> UInt16? in
            guard let port = UInt16(end), port > 0, "\(port)" == end else { return nil }
            return port
        }
        guard ends.count <= 2, let first = ends[0], let last = ends[ends.count - 1], first <= last else { return nil }
        return first...last
    }

    private static func place(_ text: String) -> Place? {
        if text == "0.0.0.0" { return .allIPv4 }
        if let address = IPv4Address(text) {
            return IPv4Subnet(containing: address, prefixLength: 32).map { .subnet($0) }
        }
        if let subnet = IPv4Subnet(text) { return .subnet(subnet) }
        let isName =
            text.utf8.count <= maximumInterfaceLength && text.contains { $0.isLetter }
            && Name.isWord(text, marks: "-_.@")
        return isName ? .interface(text) : nil
    }

    /// The port in app file syntax, without the mode, such as `127.0.0.1:5432:5432`.
    public var description: String {
        let last = UInt16(clamping: Int(containerPort) + ports.count - 1)
        return place.prefix + Self.text(ports) + ":" + Self.text(containerPort...last) + suffix
    }

    /// The port as a client sees it, such as `8080` or `53/udp`.
    package var nodePorts: String { Self.text(ports) + suffix }

    private var suffix: String { transport == .tcp ? "" : "/\(transport.rawValue)" }

    private static func text(_ range: ClosedRange<UInt16>) -> String {
        range.count == 1 ? "\(range.lowerBound)" : "\(range.lowerBound)-\(range.upperBound)"
    }
}

extension PublishedPort.Place {
    fileprivate var prefix: String {
        switch self {
        case .everywhere: ""
        case .subnet(let subnet) where subnet.prefixLength == 32 || self == .allIPv4: "\(subnet.network):"
        case .subnet(let subnet): "\(subnet):"
        case .interface(let name): "\(name):"
        }
    }
}
