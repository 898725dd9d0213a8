import ArgumentParser
import NIOCore
import NIOPosix
import StellarAPI
import StellarCore
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

/// A mapping from a local port to a container's port.
struct ForwardedPort: Sendable {
    /// The local port, or 0 to pick any free port.
    var local: UInt16
    var remote: UInt16

    /// Parses `PORT` or `LOCAL:PORT`.
    init(_ text: String) throws {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map { UInt16($0) }
        guard (1...2).contains(parts.count), let first = parts[0], let last = parts[parts.count - 1], last > 0
        else {
            throw ValidationError("invalid port \"\(text)\": use PORT or LOCAL:PORT")
        }
        (local, remote) = (first, last)
    }

    /// Starts listening on the local ports. Connections are queued until ``OpenPorts/serve(_:on:_:_:)`` is called.
    ///
    /// - Throws: ``Failure`` if a port is already in use.
    static func open(_ ports: [ForwardedPort]) async throws -> OpenPorts {
        var open: [OpenPorts.Port] = []
        for port in ports {
            let (listener, connections) = try await listen(on: port.local)
            open.append(.init(remote: port.remote, listener: listener, connections: connections))
        }
        return OpenPorts(ports: open)
    }

    /// Listens on a port of 127.0.0.1, or on any free one if `local` is 0.
    static func listen(on local: UInt16) async throws -> (any Channel, AsyncStream<ForwardedConnection>) {
        let (connections, continuation) = AsyncStream.makeStream(of: ForwardedConnection.self)
        do {
            let listener = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .childChannelOption(.autoRead, value: false)
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        let reader = ByteReader()
                        try channel.pipeline.syncOperations.addHandler(reader)
                        continuation.yield(ForwardedConnection(channel: channel, reader: reader))
                    }
                }
                .bind(host: "127.0.0.1", port: Int(local)).get()
            return (listener, connections)
        } catch let error as IOError where error.errnoCode == EADDRINUSE {
            throw Failure("local port \(local) is already in use; choose another port, or 0 for any free port")
        }
    }
}

/// The local listeners of a set of forwarded ports.
struct OpenPorts: Sendable {
    fileprivate struct Port: Sendable {
        var remote: UInt16
        var listener: any Channel
        var connections: AsyncStream<ForwardedConnection>
    }

    fileprivate var ports: [Port]

    /// Forwards connections until the task is cancelled.
    ///
    /// - Parameters:
    ///   - name: The app, service or replica to forward to.
    ///   - node: The node that the replica must be on, or an empty string for any node.
    ///   - client: The connection to the daemon.
    ///   - report: Receives a line that describes each forwarded port.
    func serve(
        _ name: String,
        on node: String,
        _ client: APIClient,
        _ report: @Sendable (String) -> Void
    ) async {
        await withDiscardingTaskGroup { group in
            for port in ports {
                let start = ReplicaForwardStart.with {
                    ($0.name, $0.node, $0.port) = (name, node, UInt32(port.remote))
                }
                report("localhost:\(port.listener.localAddress?.port ?? 0) forwards to port \(port.remote) of \(name)")
                group.addTask { [console = Console.current] in
                    await withDiscardingTaskGroup { group in
                        for await connection in port.connections {
                            group.addTask { await connection.run(client, start, console) }
                        }
                    }
                }
            }
        }
    }
}

/// A connection accepted on a forwarded local port.
struct ForwardedConnection: Sendable {
    var channel: any Channel
    var reader: ByteReader

    fileprivate func run(_ client: APIClient, _ start: ReplicaForwardStart, _ console: Console) async {
        do {
            try await client.replicas.forward(start) { try await relay(through: $0) }
        } catch {
            console.note("a forwarded connection failed: \(StellarError(of: error).message.singleLine)")
        }
        channel.close(promise: nil)
    }

    /// Copies data in both directions until the call ends.
    func relay(through call: RPCTypedCall<ReplicaForwardRequest, ReplicaForwardResponse>) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                while let bytes = try await reader.next(from: channel) {
                    try await call.send(.with { $0.data = .init(bytes.readableBytesView) })
                }
                call.finishSending()
            }
            for try await response in call.responses {
                guard case .data(let data) = response.content else { continue }
                try await channel.writeAndFlush(ByteBuffer(bytes: data))
            }
            group.cancelAll()
        }
    }
}
