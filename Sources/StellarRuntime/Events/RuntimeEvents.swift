import StellarSystem

/// A sequence of a ``ContainerRuntime``'s container events.
///
/// Begins with ``RuntimeEvent/Kind/resynchronize``: a reader that lists the containers after it misses nothing. The
/// same event follows each interruption (containerd was down, the reader was too slow). Ends when the reading task is
/// cancelled or the runtime is closed, and is empty if the namespace is invalid. Each iterator has its own subscription.
public struct RuntimeEvents: AsyncSequence, Sendable {
    /// The type of the events.
    public typealias Element = RuntimeEvent

    let runtime: ContainerRuntime

    /// An iterator that owns a subscription and cancels it when deallocated.
    public final class AsyncIterator: AsyncIteratorProtocol {
        private let mailbox: EventMailbox
        private let reader: Task<Void, Never>

        init(runtime: ContainerRuntime) {
            let mailbox = EventMailbox(EventBacklog())
            self.mailbox = mailbox
            // The task is unstructured because an iterator has no scope. `deinit` cancels it.
            reader = Task { try? await runtime.lifetime.run { await runtime.deliverEvents(to: mailbox) } }
        }

        deinit {
            reader.cancel()
            mailbox.finish()
        }

        /// Waits for the next event. Returns nil at the end of the sequence.
        public func next() async -> RuntimeEvent? {
            await mailbox.next()
        }
    }

    /// Starts a new subscription.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(runtime: runtime)
    }
}
