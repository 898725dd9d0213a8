import StellarCore
import StellarSystem

extension BackupSession {
    /// Long enough to delete a day's expired backups, and short enough for a deploy to wait.
    private static let lockLimit = Duration.seconds(600)
    /// For a backup that a hotfix can do without.
    private static let briefLockLimit: Duration = .seconds(30)
    /// Each attempt starts restic up to three times.
    private static let lockRetryDelay = Duration.seconds(10)

    /// Repeats `body` while it finds the repository locked. A deletion and a backup lock each other out, on any two nodes.
    ///
    /// - Parameter onWait: is called once, before the first wait.
    func waitingForLock<Value>(
        briefly: Bool = false,
        onWait: () -> Void = {},
        _ body: () async throws -> Value
    ) async throws -> Value {
        let deadline = context.clock.now + (briefly ? Self.briefLockLimit : Self.lockLimit)
        var isFirst = true
        while true {
            do {
                return try await body()
            } catch let error as StellarError where error.code == .aborted && context.clock.now < deadline {
                if exchange(&isFirst, with: false) {
                    onWait()
                    // Only the node that left a lock behind can tell that it is stale.
                    await performEverywhere(RemoveStaleLocks())
                } else {
                    try await context.clock.sleep(for: Self.lockRetryDelay)
                }
            }
        }
    }
}
