package import NIOCore
import NIOPosix
import StellarCore
package import StellarPlatform
package import StellarRPC
import StellarTransfer
import SystemPackage

/// Starts programs on the client's machine, which need not be Linux.
package enum LocalProgram {
    /// - Parameter name: A path, or a name to look up in `PATH`.
    package static func isInstalled(_ name: String) -> Bool { !paths(of: name).isEmpty }

    private static func paths(of name: String) -> [String] {
        let directories = (environmentVariable("PATH") ?? "").split(separator: ":")
        let paths: [String] = name.hasSlash ? [name] : directories.map { "\($0)/\(name)" }
        return paths.filter { (path: String) in access(path, X_OK) == 0 }
    }

    /// The first rsync in `PATH` that can send deltas. The one that comes with macOS cannot.
    static let rsync = paths(of: "rsync").first { path in
        guard let pipe = openShellPipe("\(path.shellQuoted) --version 2>/dev/null </dev/null", mode: "r") else {
            return false
        }
        defer { closeShellPipe(pipe) }
        let output = (try? FileBytes.readAll(fileno(pipe), limit: 1 << 16)) ?? []
        return LayerRsync.canSend(versionText: String(decoding: output, as: UTF8.self))
    }

    /// The destination of a program's standard output or standard error.
    enum Destination {
        case discarded
        /// This process's standard error, because its standard output is for results.
        case standardError
        case captured
    }

    /// Runs a program without input, and returns whether it has succeeded. Cancelling the task terminates the program.
    ///
    /// - Parameter receive: Gets the captured bytes.
    static func run(
        _ command: [String],
        output: Destination = .standardError,
        errors: Destination = .standardError,
        receive: (ByteBuffer) async -> Void = { _ in }
    ) async throws -> Bool {
        try Task.checkCancellation()
        let (own, other) = try socketPair(for: command[0])
        defer { for socket in [own, other] { close(socket) } }
        var actions = makeSpawnActions()
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
        for (descriptor, destination) in [(STDOUT_FILENO, output), (STDERR_FILENO, errors)] {
            switch destination {
            case .discarded: posix_spawn_file_actions_addopen(&actions, descriptor, "/dev/null", O_WRONLY, 0)
            case .standardError: posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, descriptor)
            case .captured: posix_spawn_file_actions_adddup2(&actions, other, descriptor)
            }
        }
        var status = -1
        try await withChannel(on: own) { channel, reader in
            let pid = try spawn(command[0], Array(command.dropFirst()), actions: &actions)
            let exit = Task {
                await waitForExit(of: pid)
                // A process that the program has left behind may keep its copy of the socket open.
                shutdown(other, CInt(SHUT_WR))
            }
            await withTaskCancellationHandler {
                while let bytes = try? await reader.next(from: channel) { await receive(bytes) }
                // Nothing reads any more, so the program must not block on its output.
                shutdown(own, CInt(SHUT_RDWR))
                await exit.value
            } onCancel: {
                kill(pid, SIGTERM)
            }
            status = wait(for: pid)
        }
        try Task.checkCancellation()
        return status == 0
    }

    /// Runs a program, and returns the first 2 MiB of its standard output; nil if it has failed.
    static func output(of command: [String]) async throws -> String? {
        var bytes: [UInt8] = []
        let isDone = try await run(command, output: .captured, errors: .discarded) {
            bytes += $0.readableBytesView.prefix((2 << 20) - bytes.count)
        }
        return isDone ? String(decoding: bytes, as: UTF8.self) : nil
    }

    /// Leaves the process unreaped, so that its ID stays valid. It has its own thread, because a build can take an hour.
    private static func waitForExit(of pid: pid_t) async {
        let thread = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        defer { thread.shutdownGracefully { _ in } }
        try? await thread.runIfActive {
            var details = siginfo_t()
            while waitid(P_PID, id_t(pid), &details, WEXITED | WNOWAIT) < 0 && errno == EINTR {}
        }
    }

    private static func socketPair(for name: String) throws -> (own: CInt, other: CInt) {
        if let pair = makeSocketPair() { return pair }
        throw StellarError(.unknown, "cannot run \(name): too many open files")
    }

    /// Runs a program whose input and output are connected to the socket that `body` gets, and returns its exit status.
    ///
    /// - Parameters:
    ///   - file: Becomes the program's descriptor 7.
    ///   - killsAfterwards: Whether to kill the program when `body` returns, instead of waiting for it.
    package static func withSocket(
        _ name: String,
        _ arguments: [String],
        file: CInt? = nil,
        killsAfterwards: Bool = false,
        _ body: (CInt) async throws -> Void
    ) async throws -> Int {
        let (own, other) = try socketPair(for: name)
        defer { close(own) }
        var actions = makeSpawnActions()
        defer { posix_spawn_file_actions_destroy(&actions) }
        for target in [STDIN_FILENO, STDOUT_FILENO] { posix_spawn_file_actions_adddup2(&actions, other, target) }
        if let file { posix_spawn_file_actions_adddup2(&actions, file, 7) }
        let spawned = Result { try spawn(name, arguments, actions: &actions) }
        close(other)
        let pid = try spawned.get()
        func finish() -> Task<Int, any Error> {
            shutdown(own, CInt(SHUT_RDWR))
            if killsAfterwards { kill(pid, SIGKILL) }
            return Task { try await NIOThreadPool.singleton.runIfActive { wait(for: pid) } }
        }
        do { try await body(own) } catch {
            _ = finish()
            throw error
        }
        return try await finish().value
    }

    /// Like ``withSocket(_:_:file:killsAfterwards:_:)``, but `body` gets a channel and its reader.
    package static func withChannel(
        _ name: String,
        _ arguments: [String],
        file: CInt? = nil,
        killsAfterwards: Bool = false,
        _ body: (any Channel, ByteReader) async throws -> Void
    ) async throws -> Int {
        try await withSocket(name, arguments, file: file, killsAfterwards: killsAfterwards) {
            try await withChannel(on: $0, body)
        }
    }

    private static func withChannel(
        on socket: CInt,
        _ body: (any Channel, ByteReader) async throws -> Void
    ) async throws {
        let reader = ByteReader()
        let channel = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .channelOption(.autoRead, value: false)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 256 << 10))
            .channelInitializer { $0.pipeline.addHandler(reader) }
            .withConnectedSocket(try FileDescriptor(rawValue: socket).duplicate().rawValue).get()
        defer { channel.close(promise: nil) }
        try await body(channel, reader)
    }

    /// Starts a program, given its path or its name in `PATH`.
    package static func spawn(_ name: String, _ arguments: [String], actions: inout SpawnActions) throws -> pid_t {
        hideSockets()
        var pid = pid_t()
        let error = spawnUnblocked(&pid, [name] + arguments, actions: &actions)
        guard error == 0 else { throw StellarError(.unknown, "cannot run \(name): \(Errno(rawValue: error))") }
        return pid
    }

    /// Returns the exit status, or -1 if a signal killed the program. Blocking.
    package static func wait(for pid: pid_t) -> Int {
        var status: CInt = -1
        while waitpid(pid, &status, 0) < 0 && errno == EINTR {}
        // WIFEXITED and WEXITSTATUS of wait(2), which are macros.
        return status & 0x7F == 0 ? Int(status >> 8 & 0xFF) : -1
    }

    /// SwiftNIO's sockets survive an exec, and a build must not inherit the connection to the cluster.
    private static func hideSockets() {
        for name in (try? FileManager.default.contentsOfDirectory(atPath: "/dev/fd/")) ?? [] {
            var status = stat()
            guard let descriptor = CInt(name), descriptor > STDERR_FILENO, fstat(descriptor, &status) == 0,
                status.st_mode & S_IFMT == S_IFSOCK
            else { continue }
            _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        }
    }
}
