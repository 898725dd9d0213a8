public import FoundationEssentials

/// The exit status of a container's process.
public struct ExitStatus: Sendable, Hashable {
    /// The exit code (0 to 255), or 128 plus the signal number if the process was killed. 255 can also mean that the
    /// shim was lost.
    public var code: UInt32
    /// The time the process exited.
    public var exitedAt: Date

    package init(code: UInt32, exitedAt: Date) {
        self.code = code
        self.exitedAt = exitedAt
    }

    /// The signal that killed the process, by the shell's convention, or nil for a normal exit.
    public var signal: Int32? { code > 128 && code < 128 + 65 ? Int32(code) - 128 : nil }
}
