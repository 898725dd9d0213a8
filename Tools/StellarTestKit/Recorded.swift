import Synchronization

/// A value that callbacks can update from any thread.
package final class Recorded<Value: Sendable>: Sendable {
    private let state: Mutex<Value>

    package init(_ value: Value) {
        state = Mutex(value)
    }

    package var value: Value { state.withLock { $0 } }

    package func update(_ change: @Sendable (inout Value) -> Void) {
        state.withLock { value in change(&value) }
    }

    /// Replaces the value, and returns the old one.
    package func take(_ other: Value) -> Value {
        state.withLock { value in
            defer { value = other }
            return value
        }
    }
}
