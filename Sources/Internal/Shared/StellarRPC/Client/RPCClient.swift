public import Logging
public import NIOCore
public import NIOPosix
import Synchronization

/// A gRPC client for a single server.
///
/// Calls are multiplexed over one HTTP/2 connection (RFC 9113; gRPC's PROTOCOL-HTTP2). The client connects on the first
/// call and reconnects with exponential backoff. A call is retried only if the server is known not to have processed
/// it.
public final class RPCClient: Sendable {
    /// The server's address.
    public let address: RPCAddress

    private let configuration: RPCClientConfiguration
    private let mailbox: LoopMailbox<ClientCommand>
    private let lastCall = Atomic<ClientMachine.CallID>(0)

    public init(
        address: RPCAddress,
        configuration: RPCClientConfiguration = .init(),
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "stellar.rpc.client", factory: { _ in SwiftLogNoOpLogHandler() })
    ) {
        self.address = address
        var own: RPCClientConfiguration = configuration
        own.bulkCalls = configuration.bulkCalls.forOneConnection()
        self.configuration = own
        let mailbox = LoopMailbox<ClientCommand>(eventLoop: eventLoopGroup.next())
        self.mailbox = mailbox
        mailbox.eventLoop.execute {
            mailbox.connect(
                ClientCore(address: address, configuration: configuration, eventLoop: mailbox.eventLoop, logger: logger)
            )
        }
    }

    deinit {
        mailbox.send(.close(nil))
    }

    /// Makes a unary call and returns the encoded response.
    ///
    /// - Throws: ``RPCError`` if the call fails. Its code is never `ok`.
    public func unary(
        _ method: RPCMethod,
        _ request: ByteBuffer,
        options: RPCCallOptions = .init()
    ) async throws -> ByteBuffer {
        let call = try makeCall(method, options, expectsSingleResponse: true)
        mailbox.send(.startUnary(call, request))
        return try await withTaskCancellationHandler {
            do {
                // The call has succeeded only once the status that follows the response is OK.
                let response = try await call.inbox.next()
                guard try await call.inbox.next() == nil, let response else {
                    throw RPCError(.internalError, "\(method): the call ended with status OK but no response")
                }
                return response
            } catch {
                call.cancel()
                throw error
            }
        } onCancel: {
            call.cancel()
        }
    }

    /// Starts a call of any kind and passes it to `body`. The call is cancelled if it is still open when `body` exits.
    ///
    /// - Throws: Any error thrown by `body`.
    public func withCall<R>(
        _ method: RPCMethod,
        options: RPCCallOptions = .init(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (RPCClientCall) async throws -> R
    ) async throws -> R {
        let call = try makeCall(method, options, expectsSingleResponse: false)
        mailbox.send(.start(call))
        defer { call.cancel() }
        return try await withTaskCancellationHandler {
            try await body(call)
        } onCancel: {
            call.cancel()
        }
    }

    /// Waits until a connection is ready, without making a call.
    ///
    /// - Throws: The ``RPCError`` that a call with these options would throw before being sent.
    package func connect(options: RPCCallOptions = .init()) async throws {
        let call = try makeCall(RPCMethod("", ""), options, expectsSingleResponse: false)
        mailbox.send(.connect(call))
        _ = try await withTaskCancellationHandler {
            try await call.inbox.next()
        } onCancel: {
            call.cancel()
        }
    }

    /// Waits for open calls to finish, then closes the connection. New calls fail with `unavailable`.
    public func close() async {
        let closed = Eventually<Void>()
        mailbox.send(.close(closed))
        try? await closed.get()
    }

    private func makeCall(
        _ method: RPCMethod,
        _ options: RPCCallOptions,
        expectsSingleResponse: Bool
    ) throws(RPCError) -> RPCClientCall {
        if let key = options.metadata.unsendable {
            throw RPCError(
                .invalidArgument,
                "cannot send metadata \(key): keys may contain only a-z 0-9 . _ - and must not be reserved by gRPC; "
                    + "text values must be printable ASCII"
            )
        }
        return RPCClientCall(
            id: lastCall.add(1, ordering: .relaxed).newValue,
            method: method,
            options: options,
            expectsSingleResponse: expectsSingleResponse,
            configuration: configuration,
            mailbox: mailbox
        )
    }
}
