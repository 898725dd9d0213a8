/// A condition that was not met in time.
package struct NeverHappened: Error, CustomStringConvertible {
    package let what: String
    package let limit: Duration
    /// The error of the last attempt.
    package let last: String?

    package var description: String {
        "did not happen within \(limit): \(what)" + (last.map { "; last error: \($0)" } ?? "")
    }
}

private let longestPause = Duration.seconds(2)

/// Polls until `body` returns a value. Use it only for external state that cannot be awaited.
///
/// The pause grows to a tenth of the elapsed time, or to four times the duration of the last attempt. Most checks start a
/// process, and waiting tests must not starve the others of CPU.
///
/// - Parameters:
///   - interval: the shortest pause.
///   - limit: the timeout. Make it generous enough for the slowest machine, since only a failing test waits that long.
///   - body: returns nil or false if the condition is not met yet. An error counts as nil.
/// - Throws: ``NeverHappened``; `CancellationError`.
@discardableResult @_disfavoredOverload
package func eventually<Value>(
    _ what: String = "condition",
    within limit: Duration = .seconds(120),
    every interval: Duration = .milliseconds(10),
    isolation: isolated (any Actor)? = #isolation,
    _ body: () async throws -> Value?
) async throws -> Value {
    let clock = ContinuousClock()
    let start = clock.now
    let deadline = start + limit
    while true {
        let attempt = clock.now
        var last: String?
        do {
            if let value = try await body(), value as? Bool != false { return value }
        } catch let error as CancellationError {
            throw error
        } catch {
            last = "\(error)"
        }
        guard clock.now < deadline else { throw NeverHappened(what: what, limit: limit, last: last) }
        let pause: Duration = max((clock.now - start) / 10, (clock.now - attempt) * 4)
        try await clock.sleep(for: max(interval, min(pause, longestPause)))
    }
}

/// Polls until `condition` is true.
package func eventually(
    _ what: String = "condition",
    within limit: Duration = .seconds(120),
    every interval: Duration = .milliseconds(10),
    isolation: isolated (any Actor)? = #isolation,
    _ condition: () async throws -> Bool
) async throws {
    let _: Bool = try await eventually(what, within: limit, every: interval) { () -> Bool? in try await condition() }
}
