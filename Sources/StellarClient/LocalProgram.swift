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
        guard let (own, other) = makeSocketPair() else {
            throw StellarError(.unknown, "cannot run \(name): too many open files")
        }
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
        try await withSocket(name, arguments, file: file, killsAfterwards: killsAfterwards) { socket in
            let reader = ByteReader()
            let channel = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
                .channelOption(.autoRead, value: false)
                .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 256 << 10))
                .channelInitializer { $0.pipeline.addHandler(reader) }
                .withConnectedSocket(try FileDescriptor(rawValue: socket).duplicate().rawValue).get()
            defer { channel.close(promise: nil) }
            try await body(channel, reader)
        }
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
