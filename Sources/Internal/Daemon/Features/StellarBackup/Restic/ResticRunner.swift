import NIOCore
import NIOPosix
import StellarCore
import StellarRuntime
import StellarState
import StellarSystem
import Synchronization

/// One start of restic.
struct ResticCommand: Sendable {
    enum Access: Sendable, Equatable {
        case read
        /// Takes a lock.
        case write
        case create
        /// Removes the expired locks, and those of the owner.
        case unlock(owner: String)
    }

    var arguments: [String]
    var access = Access.read
    /// The host's path for each path in the sandbox.
    var readable: [String: String] = [:]
    var writable: [String: String] = [:]
    var pinned: StorageClient.PinnedDirectory?
    /// The patterns of the files that a backup leaves out.
    var excluded: [String] = []
    var isBackground = false
    var stallLimit = ResticMonitor.stallLimit
    var input: (@Sendable (@escaping ResticRepository.Sink) async throws -> Void)?
    /// Regularly gets the bytes that restic has read and written.
    var traffic: (@Sendable (_ read: UInt64, _ written: UInt64) -> Void)?
}

/// Connects restic to a location, and supervises it.
struct ResticRunner: Sendable {
    struct End {
        var status: Int32
        var monitor: ResticMonitor

        var hasLeftLock: Bool {
            // Without a lock, restic has nothing to leave.
            status != 0 && monitor.failure.code != .aborted
                || monitor.lines.contains { $0.contains("while unlocking") || $0.contains("unlock repo failed") }
        }
    }

    private struct State {
        var monitor: ResticMonitor
        /// Whether restic is waiting for the daemon, which is not a stall.
        var awaitsInput: Bool
        var awaitsReader = false
        var outputSize: UInt64 = 0
    }

    /// The directory in the sandbox for everything but the data to back up.
    static let home = "/.restic"
    private static let connectLimit = TimeAmount.seconds(10)
    /// A shorter secret could be an ordinary word of a message, and hiding it would reveal it.
    private static let minimumHiddenLength = 10

    let location: BackupLocation
    let url: StorageURL
    let node: String
    let workspace: ResticWorkspace
    var searchPath = BackupContext.resticSearchPath

    func credential(_ key: StorageURL.Credential) -> String? { location.credentials[key.rawValue] }

    /// Runs restic until it exits. `output` returns whether the bytes show progress.
    func run(_ command: ResticCommand, output: (ByteBuffer) async throws -> Bool) async throws -> End {
        try await checkConnection()
        try await blocking(evenIfCancelled: true) { try workspace.enter() }
        let result: Result<End, any Error>
        do { result = .success(try await runAsOwner(command, output: output)) } catch { result = .failure(error) }
        try await blocking(evenIfCancelled: true) { workspace.leave() }
        try Task.checkCancellation()
        return try result.get()
    }

    /// Whether `restic restore` has `--sparse`, which came with version 0.15. Asking for help takes no time.
    func restoresSparseFiles() async throws -> Bool {
        let help = ProgramRun(
            path: try program(),
            arguments: ["restore", "--help"],
            environment: [:],
            outputLimit: 1 << 20,
            timeLimit: ResticMonitor.openingLimit
        )
        guard case .ended(_, let text, _) = try await help.outcome() else { return false }
        return String(decoding: text, as: UTF8.self).contains("--sparse")
    }

    private func runAsOwner(_ command: ResticCommand, output: (ByteBuffer) async throws -> Bool) async throws -> End {
        var client = try await blocking(evenIfCancelled: true) { try self.client(for: command) }
        guard command.access == .write else { return try await supervise(client, command, output: output) }
        // Reusing names keeps repeated failures from piling them up.
        let dead = workspace.claimDeadOwner()
        let owner = try dead ?? workspace.claimNewOwner()
        var mayHaveLock = true
        defer { workspace.release(owner, mayHaveLock: mayHaveLock) }
        client.hostName = hostName(of: owner)
        let end = try await supervise(client, command, output: output)
        mayHaveLock = dead != nil || end.hasLeftLock
        return end
    }

    private func supervise(
        _ client: StorageClient,
        _ command: ResticCommand,
        output: (ByteBuffer) async throws -> Bool
    ) async throws -> End {
        let secrets = [location.password, credential(.secretKey) ?? ""].filter { $0.count >= Self.minimumHiddenLength }
        let state = Mutex(State(monitor: ResticMonitor(hiding: secrets), awaitsInput: command.input != nil))
        let start = SuspendingClock.now
        let status = try await client.run { write in
            try await command.input? { bytes in
                state.withLock { $0.awaitsInput = false }
                try await write(bytes)
                state.withLock { $0.awaitsInput = true }
            }
            state.withLock { $0.awaitsInput = false }
        } errors: { line in
            try state.withLock { try $0.monitor.read(line, at: .now - start) }
        } watch: { meter in
            while true {
                try await Task.sleep(for: .seconds(1))
                guard let (read, written) = meter.transferred else { continue }
                command.traffic?(read, written)
                try state.withLock { state in
                    if state.awaitsInput || state.awaitsReader { state.monitor.advance(at: .now - start) }
                    let bytes = read &+ (written - min(written, state.outputSize))
                    try state.monitor.measure(bytes, at: .now - start, limit: command.stallLimit)
                }
            }
        } output: { bytes in
            state.withLock { $0.awaitsReader = true }
            let isProgress = try await output(bytes)
            state.withLock { state in
                state.awaitsReader = false
                state.outputSize += UInt64(bytes.readableBytes)
                if isProgress { state.monitor.advance(at: .now - start) }
            }
        }
        return End(status: status, monitor: state.withLock { $0.monitor })
    }

    private func program() throws -> String {
        guard let path = ProgramSearch.path(of: "restic", in: searchPath) else {
            throw StellarError(
                .failedPrecondition,
                "restic is not installed on \(node); run there: apt-get install restic"
            )
        }
        return path
    }

    /// Has at most 63 bytes, or Go would look for the rest in `/proc`.
    private func hostName(of owner: String) -> String { "\(node.prefix(40))-\(owner.prefix(16))" }

    private func client(for command: ResticCommand) throws -> StorageClient {
        var client = StorageClient(program: try program(), arguments: [])
        client.readable = command.readable
        client.pinned = command.pinned
        client.writable = command.writable
        client.writable["\(Self.home)/cache"] = workspace.cache
        client.writable["\(Self.home)/tmp"] = workspace.temporary
        client.isBackground = command.isBackground
        client.environment = [
            "RESTIC_PASSWORD": location.password, "RESTIC_REPOSITORY": url.text, "RESTIC_PROGRESS_FPS": "1",
            "RESTIC_CACHE_DIR": "\(Self.home)/cache", "TMPDIR": "\(Self.home)/tmp", "TZ": "UTC",
            "GOMEMLIMIT": "\(StorageClient.memoryLimit / 2)",
        ]
        if command.access == .read { client.arguments.append("--no-lock") }
        if case .unlock(let owner) = command.access {
            client.hostName = hostName(of: owner)
            client.leavesUsualIDFree = true
        }
        if !workspace.hasRoomForCache { client.arguments.append("--no-cache") }
        try connect(&client, for: command.access)
        client.arguments += command.arguments.prefix(1)
        client.arguments += try options(excluding: command.excluded)
        client.arguments += command.arguments.dropFirst()
        return client
    }

    /// restic copies `--exclude` patterns into each snapshot, so one app could make the snapshots too large to list.
    private func options(excluding patterns: [String]) throws -> [String] {
        guard !patterns.isEmpty else { return [] }
        var text = ""
        for pattern in patterns where !pattern.unicodeScalars.contains("\n") {
            // In a file, restic expands variables such as $RESTIC_PASSWORD. The slash keeps it from trimming spaces.
            for scalar in pattern.unicodeScalars { text += scalar == "$" ? "$$" : String(scalar) }
            text += "/\n"
        }
        let name = "exclude-\(UInt64.random(in: 0 ... .max))"
        try Disk.replace("\(workspace.temporary)/\(name)", with: text)
        return ["--exclude-file=\(Self.home)/tmp/\(name)"]
    }

    private func connect(_ client: inout StorageClient, for access: ResticCommand.Access) throws {
        switch url {
        case .s3:
            client.hasNetwork = true
            client.environment.merge(OutboundProxy.environment) { own, _ in own }
            for key in [StorageURL.Credential.accessKey, .secretKey, .region] {
                client.environment[key.rawValue] = credential(key)
            }
            guard let certificates = credential(.certificateAuthority) else { return }
            let name = "ca-\(UInt64.random(in: 0 ... .max)).pem"
            try Disk.replace("\(workspace.temporary)/\(name)", with: certificates)
            client.arguments += ["--cacert", "\(Self.home)/tmp/\(name)"]
        case .sftp(let server, let user, _):
            client.sftp = .init(
                server: server,
                user: user,
                key: credential(.sshKey) ?? "",
                hostKeys: credential(.sshHostKeys) ?? ""
            )
            client.arguments += ["--option", "sftp.command=\(StorageClient.SFTP.relay)"]
        case .directory(let path):
            let directory = RepositoryDirectory(path: path)
            try directory.validate(dataDirectory: Disk.parent(of: workspace.directory), isWritten: access != .read)
            let inside = "\(Self.home)/repository"
            client.environment["RESTIC_REPOSITORY"] = inside
            if access == .create {
                try Disk.makeDirectory(path, mode: 0o700)
                return client.writable[inside] = path
            }
            let parts = directory.parts
            guard parts.contains("config") else {
                throw StellarError(
                    .notFound,
                    "\(path) on \(node) has no backups; check the path, and that it is mounted"
                )
            }
            let mounts = parts.map { ("\(inside)/\($0)", "\(path)/\($0)") }
            if access == .read { client.readable.merge(mounts) { $1 } } else { client.writable.merge(mounts) { $1 } }
        }
    }

    /// restic would take minutes to report an S3 server that is down.
    private func checkConnection() async throws {
        guard case .s3(let server, let usesTLS, _) = url else { return }
        let port = Int(server.port ?? (usesTLS ? 443 : 80))
        let bootstrap = ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup).connectTimeout(Self.connectLimit)
        do {
            try await bootstrap.connect(host: server.host, port: port).get().close(promise: nil)
        } catch {
            let problem = "cannot reach the backup storage at \(server.host) port \(port) from \(node)"
            throw StellarError(.unavailable, "\(problem); check the address, the server and the network")
        }
    }
}
