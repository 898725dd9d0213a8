import StellarClient
import StellarPlatform
import Synchronization

/// Tags that identify the results of builds, even if another build moves an image's name meanwhile.
///
/// A separate process removes them, so that the deploy does not wait, and an interrupted upload leaves none behind.
final class TemporaryTags: Sendable {
    static let prefix = "stellar-build:"

    private let removers = Mutex<[pid_t]>([])

    /// Runs `body` with new tags, and then starts to remove them. An image stays while it has another tag.
    func with<Result>(
        _ count: Int,
        of tool: ImageTool,
        _ body: ([String]) async throws -> Result
    ) async throws -> Result {
        let tags = (0..<count).map { _ in "\(Self.prefix)\(UInt64.random(in: 0 ... .max))" }
        guard let (own, other) = makeSocketPair() else { throw Failure("cannot build: too many open files") }
        defer { for socket in [own, other] { close(socket) } }
        var actions = makeSpawnActions()
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, other, STDIN_FILENO)
        let script = #"trap '' INT TERM HUP; exec >/dev/null 2>&1; read -r _; exec "$0" rmi "$@""#
        let pid = try LocalProgram.spawn("/bin/sh", ["-c", script, tool.program.name] + tags, actions: &actions)
        removers.withLock { $0.append(pid) }
        return try await body(tags)
    }

    /// Blocking.
    func waitForRemoval() {
        while let pid = removers.withLock({ $0.popLast() }) { _ = LocalProgram.wait(for: pid) }
    }
}
