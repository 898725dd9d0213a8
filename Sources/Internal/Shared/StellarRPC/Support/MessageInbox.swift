package import NIOCore
import StellarInvariants
import Synchronization

/// Queues messages from the event loop for the task that reads them, and manages their flow-control credit.
///
/// Credit is returned to the peer when a message is read. While the queue is empty it is returned immediately, so that
/// a message larger than the window can still arrive. A stream therefore buffers at most one window of unread messages
/// plus one incomplete message.
package final class MessageInbox: Sendable {
    private struct State {
        var queue: MessageQueue = MessageQueue()
        var queuedBytes = 0
        /// Flow-control credit that has not been returned to the peer yet.
        var heldCredit = 0
        /// Set once; the inner nil is the regular end.
        var end: RPCError??
        var waiter: CheckedContinuation<ByteBuffer?, any Error>?
    }

    private let state = Mutex(State())
    private let returnCredit: @Sendable (Int) -> Void
    private let unread: SharedCount?
    private let window: BulkWindow?

    /// The most memory that a queued message takes besides its bytes.
    private static let messageOverhead: Int = 128

    /// - Parameters:
    ///   - unread: counts the memory of the unread messages.
    ///   - window: follows the reader's pace, if the call is a bulk call.
    ///   - returnCredit: called in the reading task, on any thread.
    package init(unread: SharedCount? = nil, window: BulkWindow?, returnCredit: @escaping @Sendable (Int) -> Void) {
        self.unread = unread
        self.window = window
        self.returnCredit = returnCredit
    }

    deinit {
        unread?.add(-state.withLock { $0.queuedBytes + $0.queue.count * Self.messageOverhead })
    }

    /// The unread bytes.
    package var queuedBytes: Int { state.withLock { $0.queuedBytes } }

    /// Queues the messages that DATA of `credit` bytes completed.
    ///
    /// - Returns: the credit to give back to the peer now.
    package func receive(_ messages: [ByteBuffer], credit: Int) -> Int {
        let (waiter, first, release) = state.withLock { state in
            state.heldCredit += credit
            var messages = messages[...]
            var waiter: CheckedContinuation<ByteBuffer?, any Error>?
            var first: ByteBuffer?
            if state.end == nil {
                if let message = messages.first, let waiting = state.waiter {
                    waiter = waiting
                    first = message
                    state.waiter = nil
                    messages = messages.dropFirst()
                }
                for message in messages {
                    state.queue.append(message)
                    state.queuedBytes += message.readableBytes
                    unread?.add(message.readableBytes + Self.messageOverhead)
                }
            }
            guard state.queue.isEmpty else { return (waiter, first, 0) }
            defer { state.heldCredit = 0 }
            return (waiter, first, state.heldCredit)
        }
        waiter?.resume(returning: first)
        return release
    }

    /// Ends the sequence after the queued messages, optionally with an error. Only the first call has an effect.
    package func finish(_ error: RPCError?) {
        let waiter = state.withLock { state -> CheckedContinuation<ByteBuffer?, any Error>? in
            guard state.end == nil else { return nil }
            state.end = .some(error)
            defer { state.waiter = nil }
            return state.waiter
        }
        guard let waiter else { return }
        if let error { waiter.resume(throwing: error) } else { waiter.resume(returning: nil) }
    }

    /// The next message; nil after the last.
    ///
    /// - Throws: the error that ended the sequence, after the messages before it; `cancelled` when the reading task is
    ///   cancelled.
    package func next() async throws -> ByteBuffer? {
        let message: ByteBuffer? = if let step = take() { try step.get() } else { try await wait() }
        window?.didRead(message?.readableBytes ?? 0)
        return message
    }

    private func wait() async throws -> ByteBuffer? {
        window?.readerWaits()
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<ByteBuffer?, any Error>) in
                park(continuation)
            }
        } onCancel: {
            let waiter = state.withLock { state in
                defer { state.waiter = nil }
                return state.waiter
            }
            waiter?.resume(throwing: Self.cancelled)
        }
    }

    private static var cancelled: RPCError { RPCError(.cancelled, "the reading task was cancelled") }

    private func park(_ continuation: CheckedContinuation<ByteBuffer?, any Error>) {
        if let step = take() {
            continuation.resume(with: step)
            return
        }
        let refusal = state.withLock { state -> (any Error)? in
            if Task.isCancelled { return Self.cancelled }
            if state.waiter != nil {
                return RPCError(.internalError, "two tasks read the messages of a call at once")
            }
            if state.end == nil, state.queue.isEmpty {
                state.waiter = continuation
                return nil
            }
            return ParkAgain()
        }
        guard let refusal else { return }
        if refusal is ParkAgain { park(continuation) } else { continuation.resume(throwing: refusal) }
    }

    /// A message came between `take` and `park`.
    private struct ParkAgain: Error {}

    private func take() -> Result<ByteBuffer?, any Error>? {
        let (step, credit) = state.withLock { state -> (Result<ByteBuffer?, any Error>?, Int) in
            guard let message = state.queue.popFirst() else {
                guard let end = state.end else { return (nil, 0) }
                return (end.map { .failure($0) } ?? .success(nil), 0)
            }
            state.queuedBytes -= message.readableBytes
            // A drifting count would hide unread bytes from the server's memory limit.
            invariant(state.queue.isEmpty ? state.queuedBytes == 0 : state.queuedBytes >= 0, "each message counts once")
            unread?.add(-message.readableBytes - Self.messageOverhead)
            // No more bytes come after the end, so the peer needs no credit.
            guard state.end == nil else { return (.success(message), 0) }
            let worth = message.readableBytes + MessageFramer.prefixLength
            let credit = state.queue.isEmpty ? state.heldCredit : min(state.heldCredit, worth)
            state.heldCredit -= credit
            return (.success(message), credit)
        }
        if credit > 0 { returnCredit(credit) }
        return step
    }
}
