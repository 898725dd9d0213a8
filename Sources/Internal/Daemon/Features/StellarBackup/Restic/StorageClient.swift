import CStellarLinux
import Glibc
import NIOCore
import StellarCore
import StellarRuntime
import StellarSystem
import Synchronization

/// Runs a backup program in the `Sandbox`, with access to its storage. The program dies with this process.
///
/// Secrets are in its environment, which no symbolic link can reach because the sandbox has no `/proc`.
struct StorageClient: Sendable {
    typealias Sink = BackupRepository.Sink

    /// An SFTP connection. ssh runs outside the sandbox, so the program needs neither the key nor the network.
    struct SFTP: Sendable {
        /// The command that reaches the server from inside the sandbox.
        static let relay = "sh -c 'cat <&5 & cat >&6; kill $!'"

        var server: StorageURL.Server
        var user, key, hostKeys: String
    }

    /// A mount whose inode is checked inside the sandbox, because bubblewrap follows symbolic links. Only its newer versions can
    /// mount a file descriptor.
    struct PinnedDirectory: Sendable {
        /// Runs its further arguments if the mount is that directory.
        fileprivate let check: [String]

        /// - Throws: If `path` leads through a symbolic link.
        init(_ path: String, mountedAt mount: String) throws {
            let file: Int32 = CStellar_open_handle(AT_FDCWD, path)
            guard file >= 0 else { throw Disk.failure("open", path, -file) }
            defer { close(file) }
            var status = stat()
            guard fstat(file, &status) == 0, status.st_mode & S_IFMT != S_IFLNK,
                Disk.linkTarget("/proc/self/fd/\(file)").pathParts == path.pathParts
            else {
                throw StellarError(.failedPrecondition, "\(path) leads through a symbolic link; use the real path")
            }
            let script = """
                [ "$(stat -c %d:%i "$0")" = \(status.st_dev):\(status.st_ino) ] && exec "$@"
                echo "Fatal: the directory was replaced while the backup started" >&2; exit 1
                """
            check = ["/bin/sh", "-c", script, mount]
        }
    }

    /// Reports on a running program.
    final class Meter: Sendable {
        fileprivate let launcher = Atomic<Int32>(0)

        /// The bytes that the program has read and written; nil if that is unknown.
        var transferred: (read: UInt64, written: UInt64)? {
            var pid = launcher.load(ordering: .relaxed)
            // The program is the child of the sandbox's init process.
            for _ in 0..<2 {
                let children = ProcFile.read("/proc/\(pid)/task/\(pid)/children") ?? ""
                pid = Int32(children.prefix(while: \.isNumber)) ?? 0
            }
            let words = (ProcFile.read("/proc/\(pid)/io") ?? "").split(whereSeparator: \.isWhitespace)
            let counts = words.compactMap { UInt64($0) }
            return counts.count < 2 ? nil : (counts[0], counts[1])
        }
    }

    /// In bytes. It limits the data segment, because Go reserves far more address space than it uses.
    static let memoryLimit = max(Sandbox.memoryLimit, 1 << 30)
    /// For name resolution, and the CA certificates of the common distributions.
    private static let networkFiles = [
        "/etc/hosts", "/etc/resolv.conf", "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
    ]

    /// An absolute path.
    var program: String
    var arguments: [String]
    var environment: [String: String] = [:]
    /// The host's path for each path in the sandbox.
    var writable: [String: String] = [:]
    var readable: [String: String] = [:]
    var pinned: PinnedDirectory?
    var hostName: String?
    var hasNetwork = false
    var sftp: SFTP?
    /// Whether to lower the program's CPU and disk priority, if the system permits that.
    var isBackground = false
    /// A program normally has the process id 2. With this, no process or thread has that id.
    var leavesUsualIDFree = false

    /// Runs the program, and returns its exit status. If a function throws, the program is killed without seeing the end
    /// of its input.
    ///
    /// - Parameter watch: runs beside the program, and is cancelled when it exits.
    func run(
        input: @escaping @Sendable (@escaping Sink) async throws -> Void,
        errors: @escaping @Sendable (String) throws -> Void,
        watch: @escaping @Sendable (Meter) async throws -> Void,
        output: (ByteBuffer) async throws -> Void
    ) async throws -> Int32 {
        let pipes = try await HostProgram.Pipes()
        defer { pipes.close() }
        async let status = supervise(pipes, input: input, errors: errors, watch: watch)
        while let bytes = try await pipes.output.next() { try await output(bytes) }
        return try await status
    }

    private func supervise(
        _ pipes: HostProgram.Pipes,
        input: @escaping @Sendable (@escaping Sink) async throws -> Void,
        errors: @escaping @Sendable (String) throws -> Void,
        watch: @escaping @Sendable (Meter) async throws -> Void
    ) async throws -> Int32 {
        defer { pipes.processExited() }
        let log = try await CommandOutputReader()
        defer { log.close() }
        let requests = try ShimPipe()
        defer { for end in [requests.reader, requests.writer] { close(end) } }
        let responses = try ShimPipe()
        defer { for end in [responses.reader, responses.writer] { close(end) } }
        // A cancelled write closes its end of the pipe. This second end keeps that from looking like complete input.
        let holder = SharedDescriptor(open(pipes.input.path, O_WRONLY | O_CLOEXEC))
        defer { holder.close() }
        guard holder.isOpen else { throw Disk.failure("open", pipes.input.path) }
        let meter = Meter()
        let files = "2>\(log.path) 5<\(ShimPipe.path(responses.reader)) 6>\(ShimPipe.path(requests.writer))"
        return try await withThrowingTaskGroup(of: Int32?.self) { group in
            group.addTask { try await execute(pipes, files: files, log: log, meter: meter, errors: errors) }
            group.addTask {
                try await input { bytes in
                    // If the program has exited, wait for its status, which explains why.
                    do { try await pipes.input.write(bytes) } catch {
                        while true { try await Task.sleep(for: .seconds(60)) }
                    }
                }
                try Task.checkCancellation()
                pipes.input.end()
                holder.close()
                return nil
            }
            group.addTask {
                try await watch(meter)
                return nil
            }
            if let sftp { group.addTask { throw try await sftp.run(from: requests.reader, to: responses.writer) } }
            defer { group.cancelAll() }
            for try await case let status? in group { return status }
            throw CancellationError()
        }
    }

    /// Returns when the program has exited, and all of its error messages have been read.
    private func execute(
        _ pipes: HostProgram.Pipes,
        files: String,
        log: CommandOutputReader,
        meter: Meter,
        errors: (String) throws -> Void
    ) async throws -> Int32 {
        async let status = {
            defer { log.started() }
            let sandbox = Sandbox(readable: [program], launch: launch(files: files))
            return try await launching { try await sandbox.run(program, arguments, pipes: pipes).status }
        }()
        var lines = OutputLines()
        while let bytes = try await log.next() {
            for line in lines.add(bytes) {
                if meter.launcher.load(ordering: .relaxed) == 0, let pid = Int32(line) {
                    meter.launcher.store(pid, ordering: .relaxed)
                } else {
                    try errors(line)
                }
            }
        }
        for line in lines.add(ByteBuffer(string: "\n")) { try errors(line) }
        return try await status
    }

    private func launch(files: String) -> Sandbox.Launch {
        var setup = isBackground ? "{ renice -n 5 -p $$; ionice -c 2 -n 7 -p $$; } >/dev/null 2>&1; " : ""
        setup += "exec \(files); echo $$ >&2; ulimit -d \(Self.memoryLimit >> 10)"
        // The parent is the thread that starts all subprocesses, which lives as long as this process.
        var options = ["--die-with-parent"] + (hostName.map { ["--hostname", $0] } ?? [])
        options += hasNetwork ? Self.networkFiles.flatMap { ["--ro-bind-try", $0, $0] } : ["--unshare-net"]
        options += writable.sorted(by: <).flatMap { ["--bind", $1, $0] }
        options += readable.sorted(by: <).flatMap { ["--ro-bind", $1, $0] }
        var command = (pinned?.check ?? []) + [program]
        if leavesUsualIDFree {
            // The subshell uses up the id.
            options.append("--as-pid-1")
            command = ["/bin/sh", "-c", "(:); \"$@\"; exit $?", "sh", program]
        }
        return Sandbox.Launch(setup: setup, options: options, command: command, environment: environment)
    }
}

/// Reports a program that cannot start, or is killed, as `internalError`, because the storage is not at fault.
private func launching<Result>(_ body: () async throws -> Result) async throws -> Result {
    do { return try await body() } catch let error as StellarError where error.code == .failedPrecondition {
        throw StellarError(.internalError, error.message)
    }
}

extension StorageClient.SFTP {
    /// Runs ssh between two pipes, and returns the reason why the connection ended.
    fileprivate func run(from input: Int32, to output: Int32) async throws -> StellarError {
        let knownHosts = hostKeys.split(separator: "\n").map { "storage \($0)\n" }.joined()
        let files = [key + "\n", knownHosts].map { CStellar_memory_file(Array($0.utf8), $0.utf8.count) }
        defer { for file in files where file >= 0 { close(file) } }
        guard files.allSatisfy({ fchmod($0, 0o600) == 0 }) else { return Disk.failure("create", "the files for ssh") }
        let settings = [
            "IdentityFile=\(ShimPipe.path(files[0]))", "UserKnownHostsFile=\(ShimPipe.path(files[1]))",
            "IdentitiesOnly=yes", "GlobalKnownHostsFile=/dev/null", "HostKeyAlias=storage", "StrictHostKeyChecking=yes",
            "UpdateHostKeys=no", "CheckHostIP=no", "BatchMode=yes", "ConnectTimeout=15", "ServerAliveInterval=15",
            "LogLevel=ERROR", "User=\(user)", "Port=\(server.port ?? 22)",
        ]
        let script = "exec \"$@\" <\(ShimPipe.path(input)) >\(ShimPipe.path(output))"
        let ssh = try await launching { try HostProgram.path(of: "ssh") }
        var command = ["/bin/sh", "-c", script, "sh", ssh, "-F", "/dev/null"]
        command += settings.flatMap { ["-o", $0] } + ["-s", "--", server.host, "sftp"]
        let reason = try await launching { try await HostProgram.run("ssh", command: command, input: []).reason }
        if reason.contains("IDENTIFICATION HAS CHANGED") || reason.contains("Host key verification failed") {
            let remedy = "if you replaced it, run \(Remedy("backups", "setup")) with --sftp-host-key"
            return StellarError(.permissionDenied, "the host key of \(server.host) is not the pinned one; \(remedy)")
        }
        if reason.contains("Permission denied") {
            let remedy = "add its public key to the authorized_keys of \(user)"
            return StellarError(.permissionDenied, "\(server.host) rejected the SSH key; \(remedy)")
        }
        let detail = reason.split(whereSeparator: \.isWhitespace).joined(separator: " ").prefix(
            OutputLines.maximumLength
        )
        return StellarError(
            .unavailable,
            "cannot reach the backup storage (\(detail)); check the server and the network"
        )
    }
}

/// Splits a program's output into lines, and skips empty ones.
struct OutputLines: Sendable {
    /// In bytes, enough for a message with two paths. Longer lines are cut off.
    static let maximumLength = 16 << 10

    private var line: [UInt8] = []

    /// Returns the lines that `bytes` completes.
    mutating func add(_ bytes: ByteBuffer) -> [String] {
        var lines: [String] = []
        for byte in bytes.readableBytesView {
            if byte == UInt8(ascii: "\n") {
                if !line.isEmpty { lines.append(String(decoding: line, as: UTF8.self).withoutRemedies) }
                line = []
            } else if byte >= 0x20, line.count < Self.maximumLength {
                line.append(byte)
            }
        }
        return lines
    }
}

/// A file descriptor that several tasks may close.
private final class SharedDescriptor: Sendable {
    private let number: Atomic<Int32>

    init(_ number: Int32) { self.number = Atomic(number) }

    var isOpen: Bool { number.load(ordering: .relaxed) >= 0 }

    func close() {
        let old = number.exchange(-1, ordering: .relaxed)
        if old >= 0 { Glibc.close(old) }
    }
}
