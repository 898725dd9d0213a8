public import NIOCore
import Synchronization

/// The server side of a call in progress.
public final class RPCServerCall: Sendable {
    public let method: RPCMethod
    /// The metadata of the request's headers.
    public let metadata: RPCMetadata
    /// The time at which the call fails with `deadlineExceeded`; nil if the caller set none.
    public let deadline: ContinuousClock.Instant?
    /// The client that made the call.
    public let caller: Caller

    private enum Destination {
        case connection(LoopMailbox<ServerCommand>)
        case local(@Sendable (ByteBuffer) async throws -> Void)
    }

    let stream: Int32
    /// Nil if the handler receives its single request as an argument.
    let inbox: MessageInbox?
    /// Nil if the handler returns a single response.
    let gate: SendGate?
    private let destination: Destination
    private let trailing = Mutex<RPCMetadata>([:])
    private let subjectText = Mutex("")

    init(
        method: RPCMethod,
        head: RequestHead,
        caller: Caller,
        stream: Int32,
        inbox: MessageInbox?,
        gate: SendGate?,
        mailbox: LoopMailbox<ServerCommand>
    ) {
        self.method = method
        metadata = head.metadata
        deadline = head.timeout.map { ContinuousClock.now + $0 }
        self.caller = caller
        self.stream = stream
        self.inbox = inbox
        self.gate = gate
        destination = .connection(mailbox)
    }

    /// Creates a call from within this process, which passes each response to `receive`.
    init(method: RPCMethod, caller: Caller, receive: @escaping @Sendable (ByteBuffer) async throws -> Void) {
        self.method = method
        metadata = [:]
        deadline = nil
        self.caller = caller
        stream = 0
        inbox = nil
        gate = nil
        destination = .local(receive)
    }

    /// The request messages, which can be iterated once.
    ///
    /// Iteration throws ``RPCError`` with code `cancelled` if the call is cancelled. The sequence is empty if the
    /// handler receives its request as an argument.
    public var requests: RPCMessages { RPCMessages(inbox: inbox) }

    /// Sends a response message, suspending while the call's send buffer is full.
    ///
    /// - Throws: ``RPCError`` if the call has ended, or with code `internalError` if called from a unary handler.
    public func send(_ message: ByteBuffer) async throws {
        if case .local(let receive) = destination { return try await receive(message) }
        guard let gate, case .connection(let mailbox) = destination else {
            throw RPCError(.internalError, "\(method): a unary handler must return its response, not send it")
        }
        try await gate.enter(message.readableBytes + MessageFramer.prefixLength)
        mailbox.send(.message(stream, message))
    }

    /// Sets the metadata to send in the trailers.
    public func setTrailingMetadata(_ metadata: RPCMetadata) {
        trailing.withLock { $0 = metadata }
    }

    /// A description of the object that the call acts on. The handler sets it for an ``RPCAuthorizer`` to log.
    public var subject: String {
        get { subjectText.withLock { $0 } }
        set { subjectText.withLock { $0 = newValue } }
    }

    var trailingMetadata: RPCMetadata { trailing.withLock { $0 } }

    /// Ends the call: a task that waits in `send` or for a request throws the error.
    func end(_ error: RPCError) {
        gate?.close(error)
        inbox?.finish(error)
    }
}
