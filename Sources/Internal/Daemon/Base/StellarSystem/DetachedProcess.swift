import CStellarLinux
import Glibc
import SystemPackage

/// A process that outlives this one. Its ``description`` can be saved in a PID file to find it again after a restart.
package struct DetachedProcess: Sendable, Hashable {
    package var pid: Int32
    /// The start time in clock ticks since boot, which guards against PID reuse.
    private var startedAt: UInt64

    /// POSIX_SPAWN_SETSID of spawn.h, which the Glibc module leaves out.
    private static let newSession: Int32 = 0x80

    /// The process could not be started.
    package struct Failure: Error, Hashable, CustomStringConvertible {
        package var description: String
    }

    /// Starts a process in a new session.
    ///
    /// - Parameters:
    ///   - environment: The complete environment.
    ///   - input: The file to use as standard input.
    ///   - descriptors: The descriptors to pass on, keyed by their numbers in the new process, which start at 3.
    ///   - log: The file to which output is appended.
    package static func start(
        _ program: String,
        _ arguments: [String],
        environment: [String: String],
        input: String = "/dev/null",
        descriptors: [Int32: Int32] = [:],
        log: String
    ) throws(Failure) -> DetachedProcess {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, 0, input, O_RDONLY, 0)
        posix_spawn_file_actions_addopen(&actions, 1, log, O_WRONLY | O_CREAT | O_APPEND, 0o600)
        posix_spawn_file_actions_adddup2(&actions, 1, 2)
        let end = (descriptors.keys.max() ?? 2) + 1
        // The copies have higher numbers, so that placing one cannot overwrite another.
        let copies = descriptors.mapValues { fcntl($0, F_DUPFD_CLOEXEC, end) }
        defer { for copy in copies.values { close(copy) } }
        for number in 3..<end {
            posix_spawn_file_actions_addclose(&actions, number)
            if let copy = copies[number] { posix_spawn_file_actions_adddup2(&actions, copy, number) }
        }
        // Close all others, or the daemon's ports would stay bound after it exits.
        CStellar_spawn_close_from(&actions, end)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var (none, all) = (sigset_t(), sigset_t())
        sigemptyset(&none)
        sigfillset(&all)
        posix_spawnattr_setsigmask(&attributes, &none)
        posix_spawnattr_setsigdefault(&attributes, &all)
        let flags = Int32(POSIX_SPAWN_SETSIGMASK) | Int32(POSIX_SPAWN_SETSIGDEF) | newSession
        posix_spawnattr_setflags(&attributes, Int16(truncatingIfNeeded: flags))

        var words = ([program] + arguments).map { strdup($0) } + [nil]
        var variables = environment.map { strdup("\($0.key)=\($0.value)") } + [nil]
        defer { for pointer in words + variables { free(pointer) } }
        var pid: pid_t = 0
        let number = posix_spawn(&pid, program, &actions, &attributes, &words, &variables)
        guard number == 0 else {
            throw Failure(description: "cannot start \(program): \(Errno(rawValue: number))")
        }
        return DetachedProcess(pid: pid, startedAt: startTime(pid) ?? 0)
    }

    private init(pid: Int32, startedAt: UInt64) {
        (self.pid, self.startedAt) = (pid, startedAt)
    }

    /// Parses the format of ``description``.
    package init?(_ text: String) {
        let parts = text.split(whereSeparator: \.isWhitespace)
        guard parts.count == 2, let pid = Int32(parts[0]), pid > 0, let start = UInt64(parts[1]) else { return nil }
        self.init(pid: pid, startedAt: start)
    }

    package var description: String { "\(pid) \(startedAt)" }

    /// Whether the process is running. Reaps it if it is an exited child of this process.
    package var isRunning: Bool {
        var status: Int32 = 0
        if waitpid(pid, &status, WNOHANG) == pid { return false }
        return Self.startTime(pid) == startedAt
    }

    package func signal(_ number: Int32) {
        if isRunning { kill(pid, number) }
    }

    /// Reads field 22 of proc_pid_stat(5). Returns nil for a zombie or a missing process.
    private static func startTime(_ pid: Int32) -> UInt64? {
        let fields = ProcFile.fields(ofStat: ProcFile.read("/proc/\(pid)/stat") ?? "")
        guard fields.count > 19, fields[0] != "Z" else { return nil }
        return UInt64(fields[19])
    }
}
