/// Makes overlapping attempts until one succeeds, like Happy Eyeballs (RFC 8305, section 5).
struct StaggeredRace<Value: Sendable>: Sendable {
    /// The errors of all attempts, in the order of the candidates.
    struct Lost: Error {
        var errors: [any Error]
    }

    private enum Event: Sendable {
        case succeeded(Value)
        case failed(Int, any Error)
        case waited(Int)
    }

    /// How long the first attempt runs alone. Later ones start after a quarter of this, or as soon as another one fails.
    var headStart: Duration
    var sleep: @Sendable (Duration) async throws -> Void = { try await Task.sleep(for: $0) }

    /// Returns the first success, and cancels the other attempts.
    ///
    /// - Parameters:
    ///   - count: The number of candidates.
    ///   - attempt: Tries the candidate with this index.
    ///   - discard: Releases the result of an attempt that succeeded too late.
    /// - Throws: ``Lost`` or `CancellationError`.
    func run(
        count: Int,
        attempt: @escaping @Sendable (Int) async throws -> Value,
        discard: @escaping @Sendable (Value) async -> Void
    ) async throws -> Value {
        try await withThrowingTaskGroup(of: Event.self, returning: Value.self) { group in
            var winner: Value?
            var errors: [Int: any Error] = [:]
            var started = 0
            group.addTask { .waited(-1) }
            while let event = try await group.next() {
                switch event {
                case .succeeded(let value): if winner == nil { winner = value } else { await discard(value) }
                case .failed(let index, let error): errors[index] = error
                case .waited(let index): if index != started - 1 { continue }
                }
                if winner != nil || errors.count == count { group.cancelAll() }
                guard started < count, !group.isCancelled else { continue }
                let index = started
                started += 1
                group.addTask {
                    do { return .succeeded(try await attempt(index)) } catch { return .failed(index, error) }
                }
                group.addTask {
                    try? await sleep(index == 0 ? headStart : headStart / 4)
                    return .waited(index)
                }
            }
            if let winner { return winner }
            try Task.checkCancellation()
            throw Lost(errors: errors.sorted { $0.key < $1.key }.map(\.value))
        }
    }
}
