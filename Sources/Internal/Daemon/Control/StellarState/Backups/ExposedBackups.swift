/// The backups and passwords from before the last rotation of the cluster's keys. Removed nodes may be able to read them, so
/// nothing newer may be stored with them.
package struct ExposedBackups: Sendable, Hashable, Codable {
    /// The most passwords that are remembered. The time still identifies the locations of older ones.
    private static let maximumPasswords: Int = 20

    /// When backups were set up again, in seconds since 1970. None were made between the rotation and then.
    package var end: Int64
    package var passwords: [String]

    /// Whether a location has a backup from before the rotation. It may have another address or password by now, but its data is
    /// still encrypted with the same key.
    package func includes(anyOf times: [Int64]) -> Bool { times.contains { $0 < end } }

    fileprivate init(end: Int64, passwords: [String]) {
        self.end = end
        self.passwords = Array(passwords.suffix(Self.maximumPasswords))
    }
}

extension BackupSettings {
    /// Like ``exposed``, but includes the current location while a rotation has paused the backups.
    package func exposure(now: Int64) -> ExposedBackups? {
        guard predatesRotation else { return exposed }
        return ExposedBackups(end: now, passwords: (exposed?.passwords ?? []) + [location.password])
    }
}
