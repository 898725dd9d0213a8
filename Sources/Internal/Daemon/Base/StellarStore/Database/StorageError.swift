/// An error from the local database.
package struct StorageError: Error, Sendable, CustomStringConvertible {
    package enum Code: Sendable {

        /// The file cannot be opened or created.
        case cannotOpen
        /// The file is not a database, or a damaged one.
        case corrupt
        /// The file was written by an earlier version.
        case olderSchema
        /// The file was written by a later version.
        case newerSchema
        /// The encryption key is missing, unreadable or wrong.
        case key
        /// No space left on the device.
        case full
        /// The database is closed.
        case closed
        /// A statement failed.
        case statement
        /// The database's thread could not be started.
        case thread
    }

    /// The kind of failure.
    package var code: Code
    /// A description of the failure, with the file or statement and SQLite's message.
    package var message: String

    init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    /// The message.
    package var description: String { message }
}
