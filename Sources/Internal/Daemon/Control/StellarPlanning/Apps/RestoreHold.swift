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
    /// Whether this restore is an undo. Another `--undo` then repeats it, and otherwise gives it up.
    @OmittedIfEmpty package var isUndo = false
    /// While dumps load: the app with its host names and ports, which the stored one then lacks.
    package var settings: App?
    /// The overrides of the services that run only so that a dump can load. They apply again when the restore ends.
    @OmittedIfEmpty package var postponed: [String: ServiceOverride] = [:]
    /// The host paths that this restore has filled, as `NODE:PATH`, so that a repeat does not take their files for newer data.
    @OmittedIfEmpty package var hostPaths: Set<String> = []

    package init(id: UInt64, source: String, services: Set<String>) {
        self.id = id
        self.source = source
        self.services = services
    }

    /// Tells the user why the services do not run.
    package var explanation: String {
        let options = (copy.map { ["--as", $0] } ?? []) + (isUndo ? ["--undo"] : backup.map { ["--at", $0] } ?? [])
        let again = Remedy(arguments: ["backups", "restore", source] + options)
        let app = (copy ?? source).prefix { $0 != "." }
        let exit =
            undoBackup.map { "To give up: \(Remedy("backups", "restore", app, "--at", $0))" }
            ?? "To give up, and remove the app: \(Remedy("rm", app))"
        return "the restore of \(copy ?? source) has not finished. If it was interrupted, repeat it: \(again). \(exit)"
    }
}
