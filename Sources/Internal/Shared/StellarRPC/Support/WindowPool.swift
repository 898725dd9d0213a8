import StellarInvariants
import Synchronization

/// Lends bulk calls the bytes by which their receive windows grow, and so limits what they can make this process buffer.
///
/// A call gets at most half of what the other calls have left, so stalled calls always leave something for the next one.
package final class WindowPool: Sendable {
    /// The pool of all servers and clients of this process. A connection's share is enough for one full window.
    package static let process: WindowPool = WindowPool(limit: 4 * BulkWindow.maximumSize)

    private let limit: Int
    private let parent: WindowPool?
    private let lent: Mutex<Int> = Mutex(0)

    package init(limit: Int, parent: WindowPool? = nil) {
        self.limit = limit
        self.parent = parent
    }

    package var lentBytes: Int { lent.withLock { $0 } }

    /// Returns a pool for one connection, which can borrow half of this one.
    package func share() -> WindowPool { WindowPool(limit: limit / 2, parent: self) }

    /// Returns the bytes that are lent, which may be none.
    ///
    /// - Parameter held: The bytes that the call has borrowed before.
    package func lend(upTo wanted: Int, toCallHolding held: Int) -> Int {
        lent.withLock { (lent: inout Int) -> Int in
            let allowed: Int = max(0, min(wanted, (limit - lent + held) / 2 - held))
            let granted: Int = parent?.lend(upTo: allowed, toCallHolding: held) ?? allowed
            lent += granted
            return granted
        }
    }

    package func takeBack(_ count: Int) {
        lent.withLock { (lent: inout Int) in
            // Below zero the pool would lend more than its limit.
            invariant(count <= lent, "a loan is returned once")
            lent -= count
        }
        parent?.takeBack(count)
    }
}
