import CStellarLinux
import FoundationEssentials
import Glibc
package import StellarCore
import StellarRuntime
import StellarSystem

/// The directory with a node's volumes.
///
///     VOLUME/data/              the files that containers see
///     VOLUME/volume.json        the status of that data
///     VOLUME/seeds/             the versions of a project's files; see ``SeedStore``
///     VOLUME/replaced/TIME/     the files that a deploy overwrote or deleted in a conflict
///     VOLUME/incoming-TOKEN/    staged data, while rsync links its files to those of data/
///     .staging/TOKEN/VOLUME/    a volume that is being received, restored or filled
///     .staging/run-CONTAINER/   the anonymous volumes of `sctl run`
///     .trash/ITEM/              a volume that was replaced, moved away or deleted
package struct VolumeFolders: Sendable {
    package let directory: String

    package init(directory: String) {
        self.directory = directory
    }

    /// The directory with a volume's data and status.
    package func home(_ id: VolumeID) -> String { "\(directory)/\(id)" }
    /// The directory that containers mount.
    package func data(_ id: VolumeID) -> String { "\(home(id))/data" }
    func seeds(_ id: VolumeID) -> String { "\(home(id))/seeds" }
    package func replaced(_ id: VolumeID) -> String { "\(home(id))/replaced" }
    var trash: String { "\(directory)/.trash" }
    var staging: String { "\(directory)/.staging" }
    /// The counterpart of ``home(_:)`` in the staging area.
    func staged(_ id: VolumeID, token: String) -> String { "\(staging)/\(token)/\(id)" }

    /// A token for a staging directory that no other node needs to know.
    package static func localToken() -> String { "local-\(UInt64.random(in: 0 ... .max))" }

    // MARK: Blocking operations

    /// Creates the directory and these directories below it, if they are missing.
    func create(_ path: String...) throws(StellarError) {
        var current = directory
        for part in [""] + path {
            current += "/\(part)"
            guard mkdir(current, 0o700) == 0 || errno == EEXIST else { throw Disk.failure("create", current) }
        }
        // Containers can create setuid files, which users of the host must not reach.
        guard chmod(directory, 0o700) == 0 else { throw Disk.failure("protect", directory) }
    }

    /// The disk space that a staging directory uses, in bytes.
    package func stagedSize(token: String) async throws -> UInt64 {
        try await Self.size(ofDirectory: "\(staging)/\(token)")
    }

    /// The tokens that have a staging directory.
    package func stagingTokens() throws -> [String] { try Disk.names(in: staging) }

    /// Creates a volume's data directory in the staging area, if it is missing, and returns its path.
    package func stage(_ id: VolumeID, token: String) throws(StellarError) -> String {
        try create(".staging", token, "\(id)")
        let path = "\(staged(id, token: token))/data"
        guard mkdir(path, 0o755) == 0 || errno == EEXIST else { throw Disk.failure("create", path) }
        return path
    }

    /// Creates a directory for temporary files that is deleted with a staging area, and returns its path.
    package func stageScratch(_ name: String, token: String) throws(StellarError) -> String {
        try create(".staging", token, ".\(name)")
        return "\(staging)/\(token)/.\(name)"
    }

    /// Stages a volume by moving `data` and `seeds` out of a directory on the same file system.
    package func stage(_ id: VolumeID, token: String, movingFrom source: String) throws(StellarError) {
        try create(".staging", token, "\(id)")
        for part in ["data", "seeds"] where Self.isDirectory("\(source)/\(part)") {
            guard rename("\(source)/\(part)", "\(staged(id, token: token))/\(part)") == 0 else {
                throw Disk.failure("move", source)
            }
        }
    }

    /// Stages a blank volume. The first container that mounts it fills it from its image.
    package func stageBlank(_ id: VolumeID, token: String) throws(StellarError) {
        let path = try stage(id, token: token)
        let time = timespec(tv_sec: Self.blankTime, tv_nsec: 0)
        guard utimensat(AT_FDCWD, path, [time, time], 0) == 0 else { throw Disk.failure("mark", path) }
    }

    /// The modification time that marks a volume as blank. Copies and backups preserve it, and the first new file clears it.
    private static let blankTime = 86_400

    func isBlank(_ id: VolumeID) throws(StellarError) -> Bool {
        var status = stat()
        guard lstat(data(id), &status) == 0, status.st_mtim.tv_sec == Self.blankTime else { return false }
        guard let stream = opendir(data(id)) else { throw Disk.failure("read", data(id)) }
        defer { closedir(stream) }
        // A container can set this time on a huge directory, so read no more than `.`, `..` and one other entry.
        return !(0..<3).allSatisfy { _ in readdir(stream) != nil }
    }

    /// Whether a path is a directory, and not a link to one.
    package static func isDirectory(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
    }

    /// Whether a relative path in a tree that a container controls is a directory. It follows no links.
    package static func isDirectory(_ path: String, below root: String) -> Bool {
        (try? InodeHandle(root))?.descendant(path)?.status.kind == S_IFDIR
    }

    /// Writes all changes to the file system of `path` to disk (syncfs(2)).
    package static func flush(_ path: String) throws(StellarError) {
        errno = -CStellar_flush(path)
        guard errno == 0 else { throw Disk.failure("write", path) }
    }

    /// Swaps two directories atomically.
    package static func exchange(_ path: String, with other: String) throws(StellarError) {
        errno = -CStellar_exchange(path, other)
        guard errno == 0 else { throw Disk.failure("replace", other) }
    }

    // MARK: Whole trees

    private static let flushInterval = Duration.milliseconds(500)

    /// Runs `body`, and makes its writes durable. The disk starts on them meanwhile, which the kernel would put off for 30 seconds.
    package func flushing(_ body: () async throws -> Void) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                while (try? await Task.sleep(for: Self.flushInterval)) != nil {
                    try await blocking(evenIfCancelled: true) { try Self.flush(directory) }
                }
            }
            try await body()
            group.cancelAll()
            // The kernel reports a failed write only once, so no error may be dropped.
            try await group.waitForAll()
        }
        try await blocking(evenIfCancelled: true) { try Self.flush(directory) }
    }

    /// Deletes directories of any depth, even if the calling task is cancelled.
    package static func remove(_ paths: [String]) async throws {
        try await Sandbox.remove(paths, describedAs: "the volume's data")
    }

    /// Whether anything in a volume was created, written or deleted after a time, in milliseconds since 1970.
    package func isModified(_ id: VolumeID, since time: Int64) async throws -> Bool {
        let moment = "@\(time / 1000).\(String(1000 + time % 1000).dropFirst())"
        // Many images run chown at each start, which sets only the change time. A modification time alone can be in the future.
        let tests = ["-newermt", moment, "-newerct", moment, "-printf", "modified", "-quit"]
        let end = try await Sandbox(readable: [data(id)]).run("find", [data(id), "-xdev"] + tests)
        return end.status != 0 || !end.output.isEmpty
    }

    /// The disk space that a directory uses, in bytes.
    package static func size(ofDirectory path: String, excluding excluded: [String] = []) async throws -> UInt64 {
        let options: [String] = excluded.map { "--exclude=\($0)" } + ["--block-size=1"]
        guard let size = try await measure([path], in: path, options: options)[path] else {
            throw StellarError(.failedPrecondition, "cannot measure \(path)")
        }
        return size
    }

    /// The disk space that each of some directories below `parent` uses, in bytes. One that has vanished is left out.
    package static func sizes(of paths: [String], in parent: String) async throws -> [String: UInt64] {
        try await measure(paths, in: parent, options: ["--block-size=1"])
    }

    /// Like ``sizes(of:in:)``, but counts inodes.
    package static func inodes(of paths: [String], in parent: String) async throws -> [String: UInt64] {
        try await measure(paths, in: parent, options: ["--inodes"])
    }

    /// Starting a sandbox takes longer than measuring most volumes, so each one gets as many paths as safely fit in a command.
    private static func measure(
        _ paths: [String],
        in parent: String,
        options: [String]
    ) async throws -> [String: UInt64] {
        let batchSize: Int = 200
        var results: [String: UInt64] = [:]
        for start in stride(from: 0, to: paths.count, by: batchSize) {
            let arguments: [String] = options + ["--null", "-s", "--"] + paths[start...].prefix(batchSize)
            let end: HostProgram.End = try await Sandbox(readable: [parent]).run("du", arguments)
            guard !end.output.isEmpty else {
                throw StellarError(.failedPrecondition, "cannot measure \(paths[start]): \(end.reason)")
            }
            for line in end.output.split(separator: "\0") {
                let fields: [Substring] = line.split(separator: "\t", maxSplits: 1)
                if fields.count == 2 { results[String(fields[1])] = UInt64(fields[0]) }
            }
        }
        return results
    }
}
