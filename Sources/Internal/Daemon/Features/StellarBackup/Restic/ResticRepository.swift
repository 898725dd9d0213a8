import FoundationEssentials
import NIOCore
import StellarCore
import StellarRuntime
import StellarState
import StellarSystem
import SwiftProtobuf

/// Runs restic in the sandbox. All methods throw `StellarError` with a remedy, end restic when cancelled, and give up on
/// storage that stalls. Reading takes no lock, and writes nothing to the location.
struct ResticRepository: BackupRepository {
    /// The fields that Stellar uses in restic's JSON output.
    private struct Message: Decodable, Equatable {
        var messageType, id, time, snapshotId: String?
        var tags: [String]?
        var bytesDone, totalBytes, totalBytesProcessed: UInt64?
        /// A change in these counts as progress, even if the files are empty.
        var filesDone, totalFiles: Int?
        var filesNew, filesUnmodified: Int?
    }

    private typealias Outcome = (output: Data, end: ResticRunner.End)

    private static let listArguments: [String] = ["snapshots", "--json"]
    /// The host of all snapshots, so that a volume's history continues when it moves.
    private static let host = "stellar"
    /// Keeps the command line well below the kernel's limit.
    private static let snapshotsPerCommand = 10_000

    /// How many times larger than its disk data may be, thanks to compression, hard links and holes.
    private static let maximumExpansion: UInt64 = 4

    var runner: ResticRunner
    var location: BackupLocation { runner.location }

    /// Validates the location. `directory` is for restic's cache, and its parent is the node's data directory.
    init(_ location: BackupLocation, node: String, directory: String) throws {
        let url = try StorageURL(location.url)
        runner = ResticRunner(location: location, url: url, node: node, workspace: .init(directory: directory))
        let secrets = ([location.password] + location.credentials.values).joined().utf8
        guard !location.password.isEmpty, secrets.count <= StorageURL.maximumSecretsSize, !secrets.contains(0) else {
            let limit = "must be text of at most \(StorageURL.maximumSecretsSize) bytes"
            throw StellarError(.invalidArgument, "backups need a password; together with the credentials, it \(limit)")
        }
        let known = StorageURL.Credential.allCases.map(\.rawValue)
        guard location.credentials.keys.allSatisfy(known.contains) else {
            throw StellarError(.invalidArgument, "unknown credential; use only \(known.joined(separator: ", "))")
        }
        let required: [StorageURL.Credential] =
            switch url {
            case .s3: [.accessKey, .secretKey]
            case .sftp: [.sshKey, .sshHostKeys]
            case .directory: []
            }
        for key in required where runner.credential(key)?.isEmpty != false {
            throw StellarError(.invalidArgument, "this backup location needs the credential \(key.rawValue)")
        }
    }

    /// The repository's id; nil if the location is reachable but has no repository.
    func id() async throws -> String? {
        do {
            let command = ResticCommand(arguments: ["cat", "config"], stallLimit: ResticMonitor.openingLimit)
            return try Self.decode(Message.self, from: try await run(command).output).id
        } catch let error as StellarError where error.code == .notFound {
            return nil
        }
    }

    func create() async throws { try await run(ResticCommand(arguments: ["init"], access: .create)) }

    /// Checks that this node can write and delete, by taking a lock.
    func testWriting() async throws { try await runWithLock(["list", "keys"]) }

    /// Lists the snapshots, and says whether a damaged one was left out.
    func listing() async throws -> Listing {
        let command: ResticCommand = ResticCommand(
            arguments: Self.listArguments,
            stallLimit: ResticMonitor.openingLimit
        )
        return try Self.listing(from: await run(command))
    }

    /// Does the work of ``testWriting()`` and ``listing()`` with one start of restic.
    func listingForWriter() async throws -> Listing { try Self.listing(from: await runWithLock(Self.listArguments)) }

    private static func listing(from outcome: Outcome) throws -> Listing {
        let (output, end): Outcome = outcome
        if end.monitor.hasIgnoredErrors, end.monitor.failure.code != .dataLoss { throw end.monitor.failure }
        let snapshots: [Snapshot] = try (Self.decode([Message]?.self, from: output) ?? []).map { message in
            let time = try? Google_Protobuf_Timestamp(jsonString: "\"\(message.time ?? "")\"")
            guard let id = message.id, let time else { throw Self.unexpectedOutput }
            return Snapshot(id: id, time: time.seconds, tags: message.tags ?? [])
        }
        return (snapshots, end.monitor.hasIgnoredErrors)
    }

    /// Backs up directories. Without `--parent` in `options`, the parent is the latest snapshot with the same paths.
    ///
    /// - Parameter directories: the host's directory for each absolute path in the snapshot.
    func save(
        directories: [String: String],
        tags: [String],
        options: [String] = [],
        progress: @escaping Progress
    ) async throws -> Summary {
        let command: ResticCommand = Self.command(saving: directories, options: options)
        return try await retryingStaleLocks { try await save(command, tags: tags, progress: progress) }
    }

    /// Backs up a directory that a container may replace with a symbolic link at any moment. Never follows such a link.
    func save(
        hostDirectory path: String,
        as name: String,
        tags: [String],
        progress: @escaping Progress
    ) async throws -> Summary {
        try await save(hostPath: path, as: name, tags: tags, options: [], progress: progress)
    }

    /// Like ``save(hostDirectory:as:tags:progress:)``, but also for a single file, and with restic's options.
    func save(
        hostPath path: String,
        as name: String,
        tags: [String],
        options: [String],
        progress: @escaping Progress
    ) async throws -> Summary {
        var command: ResticCommand = Self.command(saving: [name: path], options: options)
        command.pinned = try await blocking { try StorageClient.PinnedDirectory(path, mountedAt: name) }
        return try await retryingStaleLocks { try await save(command, tags: tags, progress: progress) }
    }

    private static func command(saving directories: [String: String], options: [String]) -> ResticCommand {
        let exclude = "--exclude="
        let arguments = options.filter { !$0.hasPrefix(exclude) } + ["--"] + directories.keys.sorted()
        let excluded = options.filter { $0.hasPrefix(exclude) }.map { String($0.dropFirst(exclude.count)) }
        return ResticCommand(arguments: arguments, readable: directories, excluded: excluded, isBackground: true)
    }

    /// Backs up a stream as the file `name`. If `body` throws, so does this method, and no snapshot is made.
    func save(
        file name: String,
        tags: [String],
        progress: @escaping Progress,
        _ body: @escaping @Sendable (@escaping Sink) async throws -> Void
    ) async throws -> Summary {
        // A stream cannot be repeated, so this cannot wait for a lock to get in the way.
        try await removeOwnLocks()
        let command = ResticCommand(arguments: ["--stdin", "--stdin-filename=\(name)"], input: body)
        do {
            return try await save(command, tags: tags, progress: progress)
        } catch let error as StellarError where error.code == .aborted {
            try await removeStaleLocks()
            throw error
        }
    }

    /// Restores a snapshot's paths below `directory`: `/a/b` becomes `directory/a/b`. `size` is for progress.
    func restore(_ snapshot: String, into directory: String, size: UInt64, progress: @escaping Progress) async throws {
        let target = "\(ResticRunner.home)/target"
        var command = ResticCommand(arguments: ["restore", try Self.validated(snapshot), "--quiet", "--target", target])
        if try await runner.restoresSparseFiles() { command.arguments.append("--sparse") }
        try Disk.makeDirectory(directory, mode: 0o700)
        command.writable = [target: directory]
        command.traffic = { _, written in progress(min(written, size), size) }
        let monitor = try await run(command).end.monitor
        if monitor.hasIgnoredErrors { throw monitor.failure }
        progress(size, size)
    }

    /// Passes a file to `body` in pieces. The file was complete only if this method returns.
    func read(file name: String, of snapshot: String, _ body: (ByteBuffer) async throws -> Void) async throws {
        let command = ResticCommand(arguments: ["dump", "--quiet", "--", try Self.validated(snapshot), name])
        let end = try await runner.run(command) { bytes in
            try await body(bytes)
            return true
        }
        guard end.status == 0 else { throw end.monitor.failure }
    }

    /// Deletes snapshots, and with `prune` the data that no other snapshot needs. Throws `.aborted` if the repository is locked.
    func forget(_ snapshots: [String], prune: Bool) async throws {
        let ids = try snapshots.map(Self.validated)
        var commands = stride(from: 0, to: ids.count, by: Self.snapshotsPerCommand).map {
            ["forget"] + ids[$0...].prefix(Self.snapshotsPerCommand)
        }
        if prune { commands.append(commands.popLast().map { $0 + ["--prune"] } ?? ["prune"]) }
        for arguments in commands {
            let command = ResticCommand(arguments: arguments + ["--quiet"], access: .write, isBackground: true)
            _ = try await retryingStaleLocks { try await run(command) }
        }
    }

    /// Reads one of `count` parts of the data back, counting from 1. Throws `.dataLoss` if it is damaged.
    ///
    /// A prune at the same time can look like damage.
    func check(part: Int, of count: Int, progress: @escaping Progress) async throws {
        let options = ["--read-data-subset=\(part)/\(count)", "--cache-dir=\(ResticRunner.home)/tmp"]
        var command = ResticCommand(arguments: ["check", "--quiet"] + options, isBackground: true)
        command.traffic = { read, _ in progress(read, 0) }
        try await run(command)
    }

    /// Removes the locks of this node's processes that have died, and any that have expired.
    func removeStaleLocks() async throws {
        if try await !removeOwnLocks() {
            try await run(ResticCommand(arguments: ["unlock"], access: .unlock(owner: "none")))
        }
    }

    /// Like ``removeStaleLocks()``, but starts restic only if a process of this node may have left a lock. Returns whether it did.
    @discardableResult
    func removeOwnLocks() async throws -> Bool {
        var done: Set<String> = []
        while let owner = runner.workspace.claimDeadOwner() {
            var mayHaveLock = true
            defer { runner.workspace.release(owner, mayHaveLock: mayHaveLock) }
            guard done.insert(owner).inserted else { break }
            try await run(ResticCommand(arguments: ["unlock"], access: .unlock(owner: owner)))
            mayHaveLock = false
        }
        return !done.isEmpty
    }

    private func retryingStaleLocks<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as StellarError where error.code == .aborted {
            try await removeStaleLocks()
            return try await body()
        }
    }

    private func save(_ source: ResticCommand, tags: [String], progress: Progress) async throws -> Summary {
        var command = source
        command.arguments = ["backup", "--json", "--host", Self.host] + tags.map { "--tag=\($0)" } + source.arguments
        command.access = .write
        var lines = OutputLines()
        var status, summary: Message?
        let limit = try await blocking { sizeLimit(of: source) }
        let end = try await runner.run(command) { bytes in
            let before = status
            for line in lines.add(bytes) {
                // Old versions put terminal codes before a message.
                let message = try? Self.decode(Message.self, from: Data(line.utf8.drop { $0 != UInt8(ascii: "{") }))
                if message?.messageType == "summary" { summary = message }
                if message?.messageType == "status" { status = message }
            }
            guard max(status?.bytesDone ?? 0, status?.totalBytes ?? 0) <= limit else {
                let advice =
                    source.input == nil
                    ? "delete any huge sparse file, or list it in backup_exclude" : "check that the dump command ends"
                throw StellarError(
                    .outOfRange,
                    "it has more than \(HumanSize.format(limit)), far more than its disk holds; \(advice)"
                )
            }
            if status != before { progress(status?.bytesDone ?? 0, status?.totalBytes ?? 0) }
            return status != before
        }
        guard end.status == 0 || end.status == 3 && command.input == nil else { throw end.monitor.failure }
        guard let summary, let snapshot = summary.snapshotId else { throw Self.unexpectedOutput }
        return Summary(
            snapshot: snapshot,
            size: summary.totalBytesProcessed ?? 0,
            filesNew: summary.filesNew ?? 0,
            filesUnmodified: summary.filesUnmodified ?? 0,
            unreadable: end.status == 3 ? end.monitor.detail : nil
        )
    }

    /// The most bytes in one snapshot. restic reads the holes of a sparse file, and an endless dump would fill the storage.
    private func sizeLimit(of command: ResticCommand) -> UInt64 {
        let data = Disk.parent(of: runner.workspace.directory)
        let paths: [String] = [data, "\(data)/volumes"] + command.readable.values
        let disk: UInt64 = paths.compactMap { DiskRoom(at: $0)?.totalBytes }.max() ?? .max
        return min(disk, .max / Self.maximumExpansion) * Self.maximumExpansion
    }

    /// Runs a short command that must succeed in taking a lock, and in deleting it.
    @discardableResult
    private func runWithLock(_ arguments: [String]) async throws -> Outcome {
        let command: ResticCommand = ResticCommand(
            arguments: arguments,
            access: .write,
            stallLimit: ResticMonitor.openingLimit
        )
        let outcome: Outcome = try await retryingStaleLocks { try await run(command) }
        if outcome.end.hasLeftLock { throw outcome.end.monitor.failure }
        return outcome
    }

    /// Runs a command that must succeed.
    @discardableResult
    private func run(_ command: ResticCommand) async throws -> Outcome {
        var output = Data()
        let end = try await runner.run(command) { bytes in
            if output.count < BackupCatalog.maximumListingSize { output.append(contentsOf: bytes.readableBytesView) }
            return false
        }
        guard end.status == 0 else { throw end.monitor.failure }
        return (output, end)
    }

    private static let unexpectedOutput = StellarError(.internalError, "cannot read restic's output; check its version")

    private static func decode<Value: Decodable>(_ type: Value.Type, from data: Data) throws -> Value {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        do { return try decoder.decode(type, from: data) } catch { throw unexpectedOutput }
    }

    static func validated(_ snapshot: String) throws -> String {
        guard (8...64).contains(snapshot.utf8.count), snapshot.allSatisfy({ $0.isASCII && $0.isHexDigit }) else {
            throw StellarError(.invalidArgument, "invalid snapshot id: expected 8 to 64 hexadecimal digits")
        }
        return snapshot
    }
}
