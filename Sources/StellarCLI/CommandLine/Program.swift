import StellarCore
import StellarPlatform
import Synchronization

/// Another program on this machine.
struct Program {
    /// The running child, and the signal that was forwarded to it; 0 for none.
    private static let child = Atomic<pid_t>(0)
    private static let forwardedSignal = Atomic<CInt>(0)

    /// A name to look up in `PATH`, or a path.
    let name: String

    init(_ name: String) { self.name = name }

    var isInstalled: Bool {
        let directories = (environmentVariable("PATH") ?? "").split(separator: ":")
        let paths: [String] = name.hasSlash ? [name] : directories.map { "\($0)/\(name)" }
        return paths.contains { (path: String) in access(path, X_OK) == 0 }
    }

    /// Runs the program without input, and waits for it. Its output goes to stderr, because stdout is for results.
    ///
    /// A signal that would end sctl goes to the program instead, so that both can clean up.
    ///
    /// - Returns: whether it exited with status 0.
    func run(_ arguments: [String], isQuiet: Bool = false) throws -> Bool {
        var actions = makeSpawnActions()
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
        if isQuiet { posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0) }
        posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO)
        let words = ([name] + arguments).map { strdup($0) }
        defer { for word in words { free(word) } }
        var pid = pid_t()
        let error = posix_spawnp(&pid, name, &actions, nil, words + [nil], environ)
        guard error == 0 else { throw Failure("cannot run \(name): \(String(cString: strerror(error)))") }
        Self.child.store(pid, ordering: .relaxed)
        Self.forwardedSignal.store(0, ordering: .relaxed)
        let signals = [SIGINT, SIGTERM, SIGHUP]
        let previous = signals.map { number in
            signal(number) { number in
                Program.forwardedSignal.store(number, ordering: .relaxed)
                kill(Program.child.load(ordering: .relaxed), number)
            }
        }
        var status: CInt = -1
        while waitpid(pid, &status, 0) < 0 && errno == EINTR {}
        for (number, handler) in zip(signals, previous) { signal(number, handler) }
        guard Self.forwardedSignal.load(ordering: .relaxed) == 0 else { throw Failure("interrupted") }
        return status == 0
    }
}
