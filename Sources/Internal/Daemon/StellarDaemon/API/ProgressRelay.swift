import StellarSystem

/// Runs an operation and streams its progress, without letting a slow reader block it.
enum ProgressRelay {
    /// The buffer size. If the reader falls further behind, the oldest lines are dropped. The outcome is never dropped.
    static let maximumLines = 1024

    /// Runs `work` and passes each progress line to `send` as it is reported.
    ///
    /// - Parameter heartbeat: A line that is sent immediately and then periodically, to show that the work is still
    ///   running.
    static func run<Line: Sendable, Outcome: Sendable>(
        _ work: @escaping @Sendable (@escaping @Sendable (Line) -> Void) async throws -> Outcome,
        heartbeat: (line: Line, every: Duration, clock: HostClock)? = nil,
        to send: (Line) async throws -> Void
    ) async throws -> Outcome {
        let (lines, continuation) = AsyncStream.makeStream(
            of: Line.self,
            bufferingPolicy: .bufferingNewest(maximumLines)
        )
        async let outcome: Outcome = {
            defer { continuation.finish() }
            return try await work { continuation.yield($0) }
        }()
        async let _: Void = {
            guard let heartbeat else { return }
            repeat {
                continuation.yield(heartbeat.line)
            } while (try? await heartbeat.clock.sleep(for: heartbeat.every)) != nil
        }()
        for await line in lines { try await send(line) }
        return try await outcome
    }
}
