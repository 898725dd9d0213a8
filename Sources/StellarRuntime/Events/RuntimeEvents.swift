/// An endless sequence of a ``ContainerRuntime``'s container events.
///
/// Begins with ``RuntimeEvent/Kind/resynchronize``: a reader that lists the containers after it misses nothing. The
/// same event follows each interruption (containerd was down, the reader was too slow). Ends when the reading task is
/// cancelled. Each iterator has its own subscription.
package struct RuntimeEvents: AsyncSequence, Sendable {
    package typealias Element = RuntimeEvent

    let runtime: ContainerRuntime

    /// An iterator that owns a subscription and cancels it when deallocated.
    package final class AsyncIterator: AsyncIteratorProtocol {
        private let mailbox: EventMailbox
        private let reader: Task<Void, Never>

        init(runtime: ContainerRuntime) {
            let mailbox = EventMailbox()
            self.mailbox = mailbox
            // The task is unstructured because an iterator has no scope. `deinit` cancels it.
            reader = Task { await runtime.deliverEvents(to: mailbox) }
        }

        deinit {
            reader.cancel()
            mailbox.close()
        }

        package func next() async -> RuntimeEvent? {
            await mailbox.next()
        }
    }

    /// Starts a new subscription.
    package func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(runtime: runtime)
    }
}
