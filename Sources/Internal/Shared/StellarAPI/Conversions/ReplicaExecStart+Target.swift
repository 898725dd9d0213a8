extension ReplicaExecStart {
    /// The app, service or replica that the command is for; empty for an image.
    package var target: String {
        hasUndeployed ? ([undeployed.name] + undeployed.onlyServices.prefix(1)).joined(separator: ".") : name
    }
}

extension ReplicaExecCopy {
    /// The exit status for a missing file: `EX_NOINPUT`, which neither sh nor tar uses.
    package static let missingStatus: UInt32 = 66
}
