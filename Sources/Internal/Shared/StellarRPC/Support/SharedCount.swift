import Synchronization

/// A count of bytes or calls that tasks and an event loop share.
package final class SharedCount: Sendable {
    private let count = Atomic(0)

    package init() {}

    package var value: Int { count.load(ordering: .relaxed) }

    package func add(_ number: Int) {
        count.add(number, ordering: .relaxed)
    }
}
