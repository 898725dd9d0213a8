import StellarClient

extension Console {
    /// Runs a backup or a restore with a handler that prints its steps and warnings.
    func showingBackup<Result>(
        _ body: (@escaping ClusterClient.BackupProgressHandler) async throws -> Result
    ) async throws -> Result {
        let counter = ByteCounter(console: self, mode: .auto)
        defer { counter.finish() }
        return try await body { event in
            switch event {
            case .step(let text):
                counter.finish()
                note(text.singleLine)
            case .transfer(let bytes, let total): counter.show("  progress", bytes, of: total)
            case .warning(let text): warn(text)
            }
        }
    }
}
