import Glibc
import NIOPosix
import Synchronization

/// Runs all ``HTTPExchange``s concurrently on one thread, which sleeps while idle.
final class ExchangeThread: Sendable {
    static let shared = ExchangeThread()

    /// The poll interval in milliseconds, which bounds the delay in noticing new exchanges and timeouts.
    private static let period: Int32 = 10

    private let thread = NIOThreadPool(numberOfThreads: 1)
    private let state = Mutex((new: [HTTPExchange](), isRunning: false))

    private init() { thread.start() }

    func add(_ new: HTTPExchange) {
        let wasRunning = state.withLock { state in
            state.new.append(new)
            return exchange(&state.isRunning, with: true)
        }
        if !wasRunning { thread.submit { _ in self.run() } }
    }

    /// - Returns: the new exchanges; nil if the thread has nothing more to do.
    private func take(hasOthers: Bool) -> [HTTPExchange]? {
        state.withLock { state in
            state.isRunning = hasOthers || !state.new.isEmpty
            return state.isRunning ? exchange(&state.new, with: []) : nil
        }
    }

    private func run() {
        var open: [HTTPExchange] = []
        while var new = take(hasOthers: !open.isEmpty) {
            for index in new.indices { new[index].start() }
            open += new
            var interests = open.map(\.interest)
            // Do not block after taking new exchanges, because more may be queued.
            poll(&interests, nfds_t(open.count), new.isEmpty ? Self.period : 0)
            for index in open.indices where interests[index].revents != 0 && !open[index].isOver {
                open[index].advance()
            }
            let now = ContinuousClock.now
            let first = open.partition { $0.isOver || $0.end <= now }
            for ended in open[first...] { ended.finish() }
            open.removeSubrange(first...)
        }
    }
}
