import StellarCore

/// Keeps services from running while a restore replaces their data. It stays if the restore is interrupted.
package struct RestoreHold: Sendable, Hashable, Codable {
    /// Identifies one attempt.
    package var id: UInt64
    /// The app or volume in the backup.
    package var source: String
    package var services: Set<String>
    /// The app's name, if it is a copy of the source.
    package var copy: String?
    /// The id of the backup; nil for an undo.
    package var backup: String?
    /// The overrides of the services that run only so that a dump can load. They apply again when the restore ends.
    @OmittedIfEmpty package var postponed: [String: ServiceOverride] = [:]

    package init(id: UInt64, source: String, services: Set<String>) {
        self.id = id
        self.source = source
        self.services = services
    }

    /// Tells the user why the services do not run.
    package var explanation: String {
        let options = (copy.map { ["--as", $0] } ?? []) + (backup.map { ["--at", $0] } ?? [])
        let again = Remedy(arguments: ["backups", "restore", source] + options)
        return "the restore of \(copy ?? source) has not finished. If it was interrupted, repeat it: \(again). "
            + "To give up: \(Remedy("backups", "restore", copy ?? source, "--undo"))"
    }
}
