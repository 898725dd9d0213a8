package import StellarCore

/// Keeps services from running while a restore replaces their data. It stays if the restore is interrupted.
package struct RestoreHold: Sendable, Hashable, Codable {
    /// Identifies one attempt.
    package var id: UInt64
    /// The app or volume in the backup.
    package var source: String
    package var services: Set<String>
    /// The app's name, if it is a copy of the source.
    package var copy: String?
    /// The id of the backup that is being restored.
    package var backup: String?
    /// The id of the backup of the state before the first attempt; nil if none was made.
    package var undoBackup: String?
    /// While dumps load: the app with its host names and ports, which the stored one then lacks.
    package var settings: App?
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
        let app = (copy ?? source).prefix { $0 != "." }
        let exit =
            undoBackup == nil
            ? "To give up, and remove the app: \(Remedy("rm", app))"
            : "To give up: \(Remedy("backups", "restore", app, "--undo"))"
        return "the restore of \(copy ?? source) has not finished. If it was interrupted, repeat it: \(again). \(exit)"
    }
}
