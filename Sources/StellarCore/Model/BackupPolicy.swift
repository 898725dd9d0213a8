/// How backups save the data of a service.
public enum BackupPolicy: Sendable, Hashable {
    /// Backups contain the files of the service's volumes.
    case files
    /// Backups leave out the volumes that no other service needs.
    case disabled
    /// Backups contain the output of a command instead of the volumes in ``Commands/replaces``.
    case dump(Commands)

    /// The commands that save and load a dump. Both run in a replica's container.
    public struct Commands: Sendable, Hashable, Codable {
        /// The program and arguments that write the dump to standard output.
        public var dump: [String]
        /// The program and arguments that read the dump from standard input.
        public var restore: [String]
        /// The service's volumes whose data is all in the dump, by name or mount path. A restore empties them, and then loads
        /// the dump. If `nil`, all volumes are saved as files, and the dump is not loaded on top of them.
        public var replaces: [String]?

        /// Creates the commands. ``App/validate()`` checks them.
        public init(dump: [String], restore: [String], replaces: [String]? = nil) {
            self.dump = dump
            self.restore = restore
            self.replaces = replaces
        }
    }

    package var commands: Commands? { if case .dump(let commands) = self { commands } else { nil } }
}

extension Service {
    /// The writable mount that an entry of ``BackupPolicy/Commands/replaces`` refers to.
    package func volume(replacedAs entry: String) -> Volume? {
        volumes.first { volume in
            guard !volume.readOnly else { return false }
            // The path of a subdirectory does not stand for the whole volume.
            if entry.isAbsolutePath { return volume.subpath.isEmpty && volume.destination.pathParts == entry.pathParts }
            // Compose allows names such as `db_data`, which are converted.
            return volume.name == entry || volume.name == Name.suggestion(for: entry)
        }
    }
}
