public import NIOCore

/// The client side of a call in progress.
public final class RPCClientCall: Sendable {
    let id: ClientMachine.CallID
    let method: RPCMethod
    let options: RPCCallOptions
    let deadline: NIODeadline?
    let inbox: MessageInbox
    let gate: SendGate
    private let trailing = Eventually<RPCMetadata>()
    private let mailbox: LoopMailbox<ClientCommand>
    private let trailerObserver: (@Sendable (RPCMetadata) -> Void)?
    let expectsSingleResponse: Bool

    init(
        id: ClientMachine.CallID,
        method: RPCMethod,
        options: RPCCallOptions,
        expectsSingleResponse: Bool,
        configuration: RPCClientConfiguration,
        mailbox: LoopMailbox<ClientCommand>
    ) {
        self.id = id
        self.method = method
        self.options = options
        self.mailbox = mailbox
        self.expectsSingleResponse = expectsSingleResponse
        trailerObserver = configuration.trailerObserver
        // A timeout far below zero would overflow into a far deadline.
        deadline = options.timeout.map { .now() + TimeAmount(max($0, .zero)) }
        gate = SendGate(limit: configuration.sendBufferLimit)
        let window: BulkWindow? = configuration.bulkCalls.window(for: method, size: configuration.streamWindow) {
            mailbox.send(.widen(id, to: $0))
        }
        inbox = MessageInbox(window: window) { mailbox.send(.credit(id, $0)) }
    }

    /// Sends a request message, suspending while the call's send buffer is full.
    ///
    /// - Throws: ``RPCError`` if the call has ended.
    public func send(_ message: ByteBuffer) async throws {
        try await gate.enter(message.readableBytes + MessageFramer.prefixLength)
        mailbox.send(.message(id, message))
    }

    /// Closes the request stream. Further calls have no effect.
    public func finishSending() {
        mailbox.send(.finish(id))
    }

    /// The response messages, which can be iterated once. Iteration throws ``RPCError`` if the status is not OK.
    public var responses: RPCMessages { RPCMessages(inbox: inbox) }

    /// Waits for the call to end and returns its trailing metadata. For a failed call, see also ``RPCError/metadata``.
    public func trailingMetadata() async -> RPCMetadata {
        (try? await trailing.get()) ?? [:]
    }

    /// Cancels the call with the status `cancelled`. Does nothing if the call has already ended.
    public func cancel() {
        mailbox.send(.cancel(id))
    }

    // Called by the event loop.

    func end(_ error: RPCError?, trailers: RPCMetadata) {
        trailerObserver?(trailers)
        trailing.set(.success(trailers))
        gate.close(error ?? RPCError(.cancelled, "the call has ended"))
        inbox.finish(error)
    }
}
