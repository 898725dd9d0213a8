import Synchronization

/// Tracks which apps have an operation in progress. Several operations on the same app may run at the same time.
final class ActiveApps: Sendable {
    private let counts = Mutex<[String: Int]>([:])

    func contains(_ app: String) -> Bool { counts.withLock { $0[app] != nil } }

    func during<Result: Sendable>(_ app: String, _ body: () async throws -> Result) async rethrows -> Result {
        counts.withLock { $0[app, default: 0] += 1 }
        defer { counts.withLock { $0[app] = $0[app] == 1 ? nil : ($0[app] ?? 1) - 1 } }
        return try await body()
    }
}
