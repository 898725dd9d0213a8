/// Keeps services from running while a restore replaces their data. It stays if the restore is interrupted.
package struct RestoreHold: Sendable, Hashable, Codable {
    /// Identifies one attempt.
    package var id: UInt64
    /// The app or volume in the backup.
    package var source: String
    package var services: Set<String>

    package init(id: UInt64, source: String, services: Set<String>) {
        self.id = id
        self.source = source
        self.services = services
    }

    /// Tells the user why the services do not run.
    package var explanation: String {
        "the restore of \(source) has not finished; if it was interrupted, run sctl backups restore again, or give up with --undo"
    }
}
