/// How backups save the data of a service.
public enum BackupPolicy: Sendable, Hashable {
    /// Backups contain the files of the service's volumes.
    case files
    /// Backups leave out the volumes that no other service needs.
    case disabled
    /// Backups contain the output of a command instead of the volumes.
    case dump(Commands)

    /// The commands that save and load a dump. Both run in a replica's container.
    public struct Commands: Sendable, Hashable, Codable {
        /// The program and arguments that write the dump to standard output.
        public var dump: [String]
        /// The program and arguments that read the dump from standard input.
        public var restore: [String]

        /// Creates the commands. ``App/validate()`` checks them.
        public init(dump: [String], restore: [String]) {
            self.dump = dump
            self.restore = restore
        }
    }

    package var commands: Commands? { if case .dump(let commands) = self { commands } else { nil } }
}
