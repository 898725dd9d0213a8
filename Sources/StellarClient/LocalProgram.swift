package import NIOCore
import NIOPosix
import StellarCore
package import StellarPlatform
package import StellarRPC
import SystemPackage

/// Starts programs on the client's machine, which need not be Linux.
package enum LocalProgram {
    /// - Parameter name: A path, or a name to look up in `PATH`.
    package static func isInstalled(_ name: String) -> Bool {
        let directories = (environmentVariable("PATH") ?? "").split(separator: ":")
        let paths: [String] = name.hasSlash ? [name] : directories.map { "\($0)/\(name)" }
        return paths.contains { (path: String) in access(path, X_OK) == 0 }
    }

    /// Runs a program whose input and output are connected to the socket that `body` gets, and returns its exit status.
    ///
    /// - Parameter file: Becomes the program's descriptor 7.
    package static func withSocket(
        _ name: String,
        _ arguments: [String],
        file: CInt? = nil,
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
        let status = Task { try await NIOThreadPool.singleton.runIfActive { wait(for: pid) } }
        do {
            defer { shutdown(own, CInt(SHUT_RDWR)) }
            try await body(own)
        }
        return try await status.value
    }

    /// Like ``withSocket(_:_:file:_:)``, but `body` gets a channel and its reader.
    package static func withChannel(
        _ name: String,
        _ arguments: [String],
        file: CInt? = nil,
        _ body: (any Channel, ByteReader) async throws -> Void
    ) async throws -> Int {
        try await withSocket(name, arguments, file: file) { socket in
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
        let words = ([name] + arguments).map { strdup($0) }
        defer { for word in words { free(word) } }
        var pid = pid_t()
        let error = spawnUnblocked(&pid, name, actions: &actions, arguments: words)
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
