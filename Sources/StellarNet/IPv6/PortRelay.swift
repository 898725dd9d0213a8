import Glibc
import Logging
import NIOCore
import NIOPosix
import StellarCore
import StellarLimits

/// Accepts IPv6 clients on published ports, and relays them to the replicas over IPv4, which the kernel cannot do.
///
/// Each address of the host has its own socket, so that a UDP reply comes from the address that the client called.
actor PortRelay {
    /// One port number of a published port.
    struct Port: Hashable {
        var number: UInt16
        var transport: PublishedPort.Transport
    }

    private struct Socket: Hashable {
        var address: IPv6Address
        var port: Port
    }

    /// Larger port ranges are not relayed, because every port needs its own sockets.
    private static let maximumRange = 1024

    private let loop: any EventLoop
    private let state: NIOLoopBoundBox<RelayState?>
    private let logger: Logger
    private var listeners: [Socket: any Channel] = [:]
    private var failed: Set<Socket> = []

    init(logger: Logger) {
        self.logger = logger
        loop = MultiThreadedEventLoopGroup.singleton.next()
        state = .makeEmptyBox(eventLoop: loop)
    }

    /// Returns the replicas of each port that is published on all addresses. Ports without replicas are omitted.
    static func targets(of forwards: [PortForward]) -> [Port: [SocketAddress]] {
        var targets: [Port: [SocketAddress]] = [:]
        for forward in forwards where forward.port.place == .everywhere && forward.port.ports.count <= maximumRange {
            for (offset, number) in forward.port.ports.enumerated() where !forward.targets.isEmpty {
                targets[Port(number: number, transport: forward.port.transport)] = forward.targets.compactMap {
                    let first = forward.otherPorts[$0, default: forward.port.containerPort]
                    return try? SocketAddress(ipAddress: $0.description, port: Int(first) + offset)
                }
            }
        }
        return targets
    }

    /// Replaces the relayed ports. Established TCP connections stay open. The next call retries a port that is in use.
    func serve(_ forwards: [PortForward], on addresses: Set<IPv6Address>) async {
        let targets = Self.targets(of: forwards)
        let updated = loop.submit { [state, loop] in
            let relay = state.value ?? RelayState()
            state.value = relay
            relay.use(targets)
            return NIOLoopBound(relay, eventLoop: loop)
        }
        guard let relay = try? await updated.get() else { return }
        let wanted = Set(addresses.flatMap { address in targets.keys.map { Socket(address: address, port: $0) } })
        for (socket, channel) in listeners where !wanted.contains(socket) || !channel.isActive {
            listeners[socket] = nil
            try? await channel.close()
        }
        failed.formIntersection(wanted)
        for socket in wanted where listeners[socket] == nil {
            do {
                guard listeners.count < RelayState.limit else { throw SystemCallError(EMFILE, "listen") }
                listeners[socket] = try await listen(on: socket, relay: relay).get()
            } catch {
                guard failed.insert(socket).inserted else { continue }
                let address = "[\(socket.address)]:\(socket.port.number)/\(socket.port.transport)"
                logger.warning(
                    "cannot publish a port over IPv6",
                    metadata: ["stellar.address": "\(address)", "reason": "\(error)"]
                )
            }
        }
    }

    private func listen(on socket: Socket, relay: NIOLoopBound<RelayState>) throws -> EventLoopFuture<any Channel> {
        let port = socket.port
        let address = try SocketAddress(ipAddress: socket.address.description, port: Int(port.number))
        guard port.transport == .tcp else {
            return DatagramReader.bootstrap(on: loop) { listener, datagram in
                relay.value.relay(datagram, from: listener, port: port)
            }.bind(to: address)
        }
        return ServerBootstrap(group: loop)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelOption(.backlog, value: SOMAXCONN)
            .serverChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(AcceptBackoffHandler())
                }
            }
            .childChannelOption(.autoRead, value: false)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .childChannelOption(.socketOption(.so_keepalive), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { relay.value.relay($0, port: port) }
            .bind(to: address)
    }
}

/// The connections and UDP flows of a ``PortRelay``. It is confined to the event loop of all their channels.
private final class RelayState {
    private struct FlowID: Hashable {
        var listener: ObjectIdentifier
        var client: SocketAddress
        var port: PortRelay.Port
    }

    private struct Flow {
        var target: SocketAddress
        var channel: EventLoopFuture<any Channel>
    }

    private struct Client {
        var host: String
        var channel: any Channel
        var activity: ActivityRecorder
    }

    /// The maximum number of listeners, of connections and of flows. Together they use at most half of the daemon's descriptors.
    static let limit = min(4096, sysconf(Int32(_SC_OPEN_MAX)) / 8)

    private var targets: [PortRelay.Port: [SocketAddress]] = [:]
    private var connections: [String: Int] = [:]
    private var connectionCount = 0
    private var clients: [ObjectIdentifier: Client] = [:]
    private var flows: [FlowID: Flow] = [:]

    func use(_ targets: [PortRelay.Port: [SocketAddress]]) {
        self.targets = targets
        for (id, flow) in flows where targets[id.port]?.contains(flow.target) != true { end(id) }
    }

    /// `IP_BIND_ADDRESS_NO_PORT` (ip(7)), which lets connections to different replicas share a source port.
    private static let bindsWithoutPort = ChannelOptions.Types.SocketOption(
        level: .ip,
        name: NIOBSDSocket.Option(rawValue: IP_BIND_ADDRESS_NO_PORT)
    )

    /// The address to call a replica from. Only a private client gets the default, which is the gateway.
    private static func source(for client: SocketAddress) -> SocketAddress? {
        let isPrivate = client.ipAddress.flatMap { IPv6Address($0) }?.isPrivate == true
        return try? SocketAddress(ipAddress: isPrivate ? "0.0.0.0" : "\(ClientAddress.relaySource)", port: 0)
    }

    /// Connects a TCP client to a replica.
    func relay(_ client: any Channel, port: PortRelay.Port) -> EventLoopFuture<Void> {
        // One host can take only half of the connections that the others leave.
        guard let host = client.remoteAddress?.hostKey, let target = targets[port]?.randomElement(),
            let source = client.remoteAddress.flatMap(Self.source),
            connections[host, default: 0] < Self.limit - connectionCount || closeIdleClient(for: host)
        else { return client.close() }
        let activity = ActivityRecorder()
        do { try client.pipeline.syncOperations.addHandler(activity) } catch { return client.close() }
        let id = ObjectIdentifier(client)
        clients[id] = Client(host: host, channel: client, activity: activity)
        count(1, for: host)
        client.closeFuture.assumeIsolated().whenComplete { _ in
            self.clients[id] = nil
            self.count(-1, for: host)
        }
        let connected = ClientBootstrap(group: client.eventLoop)
            .channelOption(.autoRead, value: false)
            .channelOption(.allowRemoteHalfClosure, value: true)
            .channelOption(.socketOption(.so_keepalive), value: 1)
            .channelOption(Self.bindsWithoutPort, value: 1)
            .bind(to: source)
            .channelInitializer { replica in
                replica.eventLoop.makeCompletedFuture {
                    try replica.pipeline.syncOperations.addHandler(StreamCopier(to: client))
                    try client.pipeline.syncOperations.addHandler(StreamCopier(to: replica))
                }
            }
            .connect(to: target)
        connected.whenFailure { _ in client.close(promise: nil) }
        // The client's channel becomes active only after this.
        return connected.map { replica in client.closeFuture.whenComplete { _ in StreamCopier.finish(replica) } }
    }

    /// Makes room for `host` by closing the longest-idle connection of the hosts that have more connections.
    ///
    /// - Returns: false if none of those has been idle for a minute.
    private func closeIdleClient(for host: String) -> Bool {
        let own = connections[host, default: 0]
        let cutoff = NIODeadline.now() - TimeAmount.minutes(1)
        let idle = clients.values.filter { $0.activity.last < cutoff && connections[$0.host, default: 0] > own }
        guard let client = idle.min(by: { $0.activity.last < $1.activity.last }) else { return false }
        clients[ObjectIdentifier(client.channel)] = nil
        client.channel.close(promise: nil)
        return true
    }

    private func count(_ change: Int, for host: String) {
        connectionCount += change
        connections[host, default: 0] += change
        if connections[host] == 0 { connections[host] = nil }
    }

    /// Sends a UDP client's datagram to its replica.
    func relay(_ datagram: AddressedEnvelope<ByteBuffer>, from listener: any Channel, port: PortRelay.Port) {
        let id = FlowID(listener: ObjectIdentifier(listener), client: datagram.remoteAddress, port: port)
        guard let flow = flows[id] ?? start(id, on: listener) else { return }
        flow.channel.whenSuccess { DatagramReader.send(datagram.data, to: flow.target, on: $0) }
    }

    private func start(_ id: FlowID, on listener: any Channel) -> Flow? {
        guard let target = targets[id.port]?.randomElement(), let source = Self.source(for: id.client) else {
            return nil
        }
        // Sources can be forged, so a full table must not keep new clients out.
        if flows.count >= Self.limit, let other = flows.keys.randomElement() { end(other) }
        // The kernel's timeout for a UDP stream (nf_conntrack-sysctl.rst).
        let channel = DatagramReader.bootstrap(on: listener.eventLoop, idleTimeout: .seconds(120)) { _, reply in
            DatagramReader.send(reply.data, to: id.client, on: listener)
        }.bind(to: source).flatMap { channel in
            let connected: EventLoopFuture<Void> = channel.connect(to: target)
            connected.whenFailure { _ in channel.close(promise: nil) }
            return connected.map { channel }
        }
        flows[id] = Flow(target: target, channel: channel)
        channel.flatMap { $0.closeFuture }.assumeIsolated().whenComplete { _ in
            if self.flows[id]?.channel === channel { self.flows[id] = nil }
        }
        return flows[id]
    }

    private func end(_ id: FlowID) { flows.removeValue(forKey: id)?.channel.whenSuccess { $0.close(promise: nil) } }
}
