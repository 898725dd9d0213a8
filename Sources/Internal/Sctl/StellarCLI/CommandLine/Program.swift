import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import Synchronization
import SystemPackage

/// Runs an external command on this machine.
struct Program {
    /// The running child, and the signal that was forwarded to it; 0 for none.
    private static let child = Atomic<pid_t>(0)
    private static let forwardedSignal = Atomic<CInt>(0)

    /// A name to look up in `PATH`, or a path.
    let name: String

    init(_ name: String) { self.name = name }

    /// Runs the program without input, and waits for it. Its output goes to stderr, because stdout is for results.
    ///
    /// A signal that would terminate sctl is forwarded to the child instead, so that both can clean up.
    ///
    /// - Returns: whether it exited with status 0.
    func run(_ arguments: [String], isQuiet: Bool = false) throws -> Bool {
        var actions = makeSpawnActions()
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
        if isQuiet { posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0) }
        posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO)
        return try supervise(arguments, actions: &actions) {} == 0
    }

    /// Runs the program like ``run(_:isQuiet:)``, but returns up to 2 MiB of its output.
    ///
    /// - Parameter input: Written before any output is read, so the program must consume it first.
    func output(of arguments: [String], input: [UInt8], isQuiet: Bool = false) throws -> (status: Int, output: String) {
        var (inward, outward): ([CInt], [CInt]) = ([-1, -1], [-1, -1])
        defer { for descriptor in inward + outward where descriptor >= 0 { close(descriptor) } }
        guard pipe(&inward) == 0, pipe(&outward) == 0 else { throw Failure("cannot run \(name): too many open files") }
        for descriptor in inward + outward { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }
        var actions = makeSpawnActions()
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, inward[0], STDIN_FILENO)
        posix_spawn_file_actions_adddup2(&actions, outward[1], STDOUT_FILENO)
        if isQuiet { posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0) }
        var output: [UInt8]?
        let status = try supervise(arguments, actions: &actions) {
            close(inward[0])
            close(outward[1])
            _ = try? FileBytes.write(input, to: inward[1])
            close(inward[1])
            output = try? FileBytes.readAll(outward[0], limit: 2 << 20)
            close(outward[0])
            (inward, outward) = ([], [])
        }
        guard let output else { throw Failure("\(name) produced too much output") }
        return (status, String(decoding: output, as: UTF8.self))
    }

    /// Starts the program, calls `body`, and returns the exit status, or -1 if a signal killed the program.
    private func supervise(_ arguments: [String], actions: inout SpawnActions, _ body: () -> Void) throws -> Int {
        let pid = try LocalProgram.spawn(name, arguments, actions: &actions)
        Self.child.store(pid, ordering: .relaxed)
        Self.forwardedSignal.store(0, ordering: .relaxed)
        let signals = [SIGINT, SIGTERM, SIGHUP]
        let previous = signals.map { number in
            signal(number) { number in
                Program.forwardedSignal.store(number, ordering: .relaxed)
                kill(Program.child.load(ordering: .relaxed), number)
            }
        }
        body()
        let status = LocalProgram.wait(for: pid)
        for (number, handler) in zip(signals, previous) { signal(number, handler) }
        guard Self.forwardedSignal.load(ordering: .relaxed) == 0 else {
            throw Failure("interrupted", status: .interrupted)
        }
        return status
    }
}
