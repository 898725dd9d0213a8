/// An error that prevents the daemon from starting.
package struct StartError: Error, Sendable, CustomStringConvertible {
    /// One line that says what failed and how to fix it.
    package var description: String
    /// The daemon's exit status.
    package var status: DaemonExitStatus

    package init(_ description: String, status: DaemonExitStatus = .failure) {
        self.description = description
        self.status = status
    }
}

/// An exit status of `stellar`, from sysexits.h. It tells the service manager whether a restart could help.
package struct DaemonExitStatus: Sendable, Hashable {
    package var rawValue: Int32

    /// A failure that a restart may fix.
    package static let failure = DaemonExitStatus(rawValue: 1)
    /// EX_DATAERR: the store is damaged or incomplete.
    package static let badData = DaemonExitStatus(rawValue: 65)
    /// EX_NOPERM: the daemon lacks the privileges that it needs.
    package static let notPermitted = DaemonExitStatus(rawValue: 77)
    /// EX_CONFIG: the configuration is invalid.
    package static let badConfiguration = DaemonExitStatus(rawValue: 78)

    private init(rawValue: Int32) {
        self.rawValue = rawValue
    }
}
