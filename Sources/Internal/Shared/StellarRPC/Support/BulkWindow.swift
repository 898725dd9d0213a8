import Synchronization

/// The methods that stream a lot of data, and the pool from which their calls' receive windows grow.
package struct BulkCalls: Sendable {
    private let methods: Set<RPCMethod>
    private let pool: WindowPool

    package init(_ methods: Set<RPCMethod> = [], pool: WindowPool = .process) {
        self.methods = methods
        self.pool = pool
    }

    func forOneConnection() -> BulkCalls { BulkCalls(methods, pool: pool.share()) }

    /// Returns nil unless the method is one of these.
    func window(for method: RPCMethod, size: Int, widen: @escaping @Sendable (Int) -> Void) -> BulkWindow? {
        methods.contains(method) ? BulkWindow(size: size, pool: pool, widen: widen) : nil
    }
}

/// The receive window of one bulk call, which grows while the call's reader is faster than the data arrives.
///
/// The window doubles when the reader has read half of it in a short time, and then has to wait. So it stays small if the data
/// only trickles, or if a slow disk or link holds the reader up. A call that is refused, or whose handler does not read, never
/// gets more than other calls.
package final class BulkWindow: Sendable {
    /// In bytes. nghttp2 renews a window by halves, and half of this is more than a link of 1 Gbit/s holds in 50 ms.
    package static let maximumSize: Int = 16 << 20
    /// Longer than any round trip. If half a window takes longer than this to arrive, the window is not what limits the call.
    private static let slowestHalf: Duration = .seconds(10)

    private struct State {
        var lastAttempt: ContinuousClock.Instant = .now
        var borrowed: Int = 0
        /// The bytes that were read since the last attempt to grow.
        var readBytes: Int = 0
    }

    private let initialSize: Int
    private let pool: WindowPool
    private let widen: @Sendable (Int) -> Void
    private let state: Mutex<State> = Mutex(State())

    /// - Parameter widen: Receives each new size, in the reading task.
    package init(size: Int, pool: WindowPool, widen: @escaping @Sendable (Int) -> Void) {
        initialSize = size
        self.pool = pool
        self.widen = widen
    }

    /// Unread messages can outlive their stream, so the loan ends only when their inbox releases the window.
    deinit {
        pool.takeBack(state.withLock { $0.borrowed })
    }

    package func didRead(_ count: Int) {
        state.withLock { $0.readBytes += count }
    }

    /// The reader has asked for a message, and none has arrived.
    package func readerWaits(at now: ContinuousClock.Instant = .now) {
        let widened: Int? = state.withLock { (state: inout State) -> Int? in
            let size: Int = initialSize + state.borrowed
            guard size < Self.maximumSize, state.readBytes >= size / 2 else { return nil }
            state.readBytes = 0
            guard now - exchange(&state.lastAttempt, with: now) <= Self.slowestHalf else { return nil }
            let loan: Int = pool.lend(upTo: min(size, Self.maximumSize - size), toCallHolding: state.borrowed)
            state.borrowed += loan
            return loan > 0 ? size + loan : nil
        }
        if let widened { widen(widened) }
    }
}
