import StellarAPI

/// Prints the steps and warnings of a backup or restore.
final class BackupProgress {
    /// The backup that the last event named.
    private(set) var backup = BackupInfo()
    private let console: Console
    private let counter: ByteCounter
    private var step = ""

    init(_ console: Console) {
        self.console = console
        counter = ByteCounter(console: console, mode: .auto)
    }

    func show(_ event: BackupEvent) {
        if event.hasBackup { backup = event.backup }
        if event.step != step {
            finish()
            step = event.step
            if !step.isEmpty { console.note(step.singleLine) }
        }
        if !event.warning.isEmpty { console.warn(event.warning) }
        if event.bytes > 0 { counter.show("  progress", event.bytes, of: event.total) }
    }

    func finish() { counter.finish() }
}

extension Verb {
    /// Makes a call that streams backup events, prints them, and returns the backup.
    func followBackup(
        at endpoint: StellarEndpoint? = nil,
        _ call: (APIClient.Backups, (BackupEvent) -> Void) async throws -> Void
    ) async throws -> BackupInfo {
        let progress = BackupProgress(console)
        defer { progress.finish() }
        try await withClient(endpoint, limit: nil) { try await call($0.backups, progress.show) }
        return progress.backup
    }
}
