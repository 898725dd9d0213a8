import CStellarLinux
import Glibc
import NIOCore
package import StellarCore
import StellarRuntime
import StellarSystem
import StellarTransfer
import Synchronization

/// Sends volumes to other nodes with rsync, in two passes.
///
/// rsync skips a file whose size and modification time match. That misses quick successive writes, programs that restore the
/// time, and writes through mmap(2). So this type finds the changed files itself, by their inode and change time, which no
/// program can set, and makes rsync compare their contents.
package final class VolumeUploader: Sendable {
    private struct Route: Hashable {
        var volume: VolumeID
        var node: String
    }

    /// The state of a volume just before a first pass read it.
    private struct Baseline {
        var token: String
        /// See ``FileList/Entry/version``.
        var versions: Set<Int>
        /// The staged files that may be updated in place, by ``FileList/Entry/pathHash``.
        var overwritable: Set<Int> = []
        /// The files that the first pass left to the final one, by ``FileList/Entry/pathHash``.
        var deferred: Set<Int> = []
    }

    /// The coarsest resolution of file times, plus a margin.
    private static let timeResolution = Duration.milliseconds(1100)
    /// Limits the files that a first pass skips, because rsync matches every path against each exclusion.
    private static let maximumDeferred = 200
    private static let progressInterval = Duration.milliseconds(250)

    private let folders: VolumeFolders
    private let unfinished = Mutex<[Route: Baseline]>([:])
    /// Lets the next update of a copy skip unchanged files. Without an entry, it compares checksums.
    private let finished = Mutex<[Route: Baseline]>([:])
    /// By the token of their transfer.
    private let captures = Mutex<[String: VolumeCapture]>([:])

    package init(folders: VolumeFolders) {
        self.folders = folders
    }

    /// Frees the memory for a volume that has left this node.
    package func forget(_ volume: VolumeID) {
        unfinished.withLock { $0 = $0.filter { $0.key.volume != volume } }
        finished.withLock { $0 = $0.filter { $0.key.volume != volume } }
    }

    /// Makes the final pass of a transfer send a capture, which `body` must complete between the two passes.
    package func withCapture<Result>(
        of volumes: [VolumeID],
        token: String,
        _ body: (VolumeCapture) async throws -> Result
    ) async throws -> Result {
        try await VolumeCapture.with(volumes, in: folders) { capture in
            captures.withLock { $0[token] = capture }
            defer { captures.withLock { $0[token] = nil } }
            return try await body(capture)
        }
    }

    /// Runs one pass. The final pass leaves an exact copy in the staging directory. Without a capture, the volume must not
    /// change during that pass.
    ///
    /// - Parameter progress: gets the number of bytes that this pass has sent.
    /// - Returns: the disk space that the volume uses, in bytes.
    package func send(
        _ volume: VolumeID,
        to node: String,
        receiver: any TransferReceiver,
        token: String,
        isFinal: Bool,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws -> UInt64 {
        let route = Route(volume: volume, node: node)
        let capture = captures.withLock { $0[token] }
        @Sendable func run(from home: String, _ body: (Pass, FileList) async throws -> Void) async throws -> UInt64 {
            let files = try await FileList(of: "\(home)/data", isChanging: !isFinal)
            let pass = Pass(files: files, receiver: receiver, progress: progress)
            try await body(pass, files)
            if VolumeFolders.isDirectory("\(home)/seeds") { try await pass.run(.copySeeds, from: "\(home)/seeds") }
            pass.reportProgress()
            return files.size
        }
        guard isFinal else {
            return try await run(from: folders.home(volume)) { pass, files in
                let deferred = try await firstPass(pass, files: files, since: finished.withLock { $0[route] }) {
                    try await capture?.busyFiles(of: volume) ?? []
                }
                let overwritable = try await pass.list(.flush)
                let versions = Set(files.entries.map(\.version))
                unfinished.withLock {
                    $0[route] = Baseline(
                        token: token,
                        versions: versions,
                        overwritable: overwritable,
                        deferred: deferred
                    )
                }
            }
        }
        guard let baseline = unfinished.withLock({ $0.removeValue(forKey: route) }), baseline.token == token else {
            throw StellarError(.failedPrecondition, "volume \(volume) was replaced during the transfer; try again")
        }
        let size: UInt64
        if let capture {
            size = try await capture.read(volume) { [self] tree in
                _ = try await run(from: tree.directory) { pass, files in
                    let changed = files.entries.filter { tree.changed.contains($0.pathHash) }
                    try await finalPass(pass, changed: changed, since: baseline)
                }
                return tree.size
            }
        } else {
            size = try await run(from: folders.home(volume)) { pass, files in
                let changed = files.entries.filter { !baseline.versions.contains($0.version) }
                try await finalPass(pass, changed: changed, since: baseline)
            }
        }
        finished.withLock { $0[route] = Baseline(token: token, versions: baseline.versions) }
        return size
    }

    /// - Parameter busyFiles: finds the files that the final pass must send in any case.
    /// - Returns: those of them that this pass has skipped, so that a busy database is sent only once.
    private func firstPass(
        _ pass: Pass,
        files: FileList,
        since earlier: Baseline?,
        busyFiles: () async throws -> Set<Int>
    ) async throws -> Set<Int> {
        // After these two steps, every write gives its file a change time other than the listed one. A write through mmap(2)
        // only does so if the page is clean.
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        if files.newestChange >= now.tv_sec - 2 { try await Task.sleep(for: Self.timeResolution) }
        try await blocking(evenIfCancelled: true) { try VolumeFolders.flush(pass.source) }

        let busy = try await busyFiles()
        // These characters would be wildcards in a pattern.
        let candidates = files.entries.filter {
            busy.contains($0.pathHash) && !files.path(of: $0).contains(where: "*?[".utf8.contains)
        }
        let skipped = Array(candidates.sorted { $0.diskUsage > $1.diskUsage }.prefix(Self.maximumDeferred))
        let deferred = Set(skipped.map(\.pathHash))

        guard let snapshot = try await pass.receiver.snapshot() else {
            try await pass.receiver.checkRoom(for: files.size)
            try await pass.run(.copyRest, skipping: skipped)
            return deferred
        }
        // Links and special files are always copied, because rsync would change their attributes in place.
        var changed = files.entries.filter { !$0.isRegular }
        let earlier = earlier?.token == snapshot ? earlier : nil
        if let earlier {
            changed += files.entries.filter { $0.isRegular && !earlier.versions.contains($0.version) }
        } else {
            // Two names of one file in the copy may be separate files with equal contents by now.
            let linked = try await pass.list(.listLinked)
            changed += files.entries.filter { $0.isRegular && linked.contains($0.pathHash) }
        }
        changed.removeAll { deferred.contains($0.pathHash) }
        // A changed file is staged in full, next to its old version.
        try await pass.receiver.checkRoom(for: (changed + skipped).reduce(0) { $0 &+ $1.diskUsage })
        let isComplete = try await pass.run(.copyChanged, files: changed)
        try await pass.run(earlier != nil && isComplete ? .copyRest : .copyRestByChecksum, skipping: skipped)
        return deferred
    }

    private func finalPass(_ pass: Pass, changed: [FileList.Entry], since baseline: Baseline) async throws {
        func isDeferred(_ file: FileList.Entry) -> Bool { file.isRegular && baseline.deferred.contains(file.pathHash) }
        // `copyChanged` tolerates errors. If it had any, `replace` sends its files again.
        let isComplete = try await pass.run(.copyChanged, files: changed.filter(isDeferred))
        var changed = changed.filter { !isComplete || !isDeferred($0) }
        let split = changed.partition { !$0.isRegular || !baseline.overwritable.contains($0.pathHash) }
        try await pass.run(.overwrite, files: Array(changed[..<split]))
        try await pass.run(.replace, files: Array(changed[split...]))
        try await pass.run(.finish)
    }

    /// Runs the steps of one pass, and counts the bytes that they send.
    private final class Pass: Sendable {
        private let allFiles: FileList
        var source: String { allFiles.directory }
        let receiver: any TransferReceiver
        private let progress: @Sendable (UInt64) -> Void
        private let sent = Mutex((bytes: UInt64(0), nextReport: ContinuousClock.now))

        init(files: FileList, receiver: any TransferReceiver, progress: @escaping @Sendable (UInt64) -> Void) {
            allFiles = files
            self.receiver = receiver
            self.progress = progress
        }

        func reportProgress() { progress(sent.withLock { $0.bytes }) }

        private func count(_ bytes: Int) {
            let isDue = sent.withLock { sent in
                sent.bytes += UInt64(bytes)
                guard sent.nextReport <= .now else { return false }
                sent.nextReport = .now + VolumeUploader.progressInterval
                return true
            }
            if isDue { reportProgress() }
        }

        /// Returns the ``FileList/Entry/pathHash`` of each file that the receiver lists.
        func list(_ step: TransferStep) async throws -> Set<Int> {
            let received = Mutex((splitter: RecordSplitter(), hashes: Set<Int>()))
            try await receiver.run(step, input: { nil }) { bytes in
                try received.withLock { state in
                    for path in try state.splitter.records(in: bytes) {
                        state.hashes.insert(FileList.hash(ofPath: path))
                    }
                }
            }
            return received.withLock { $0.hashes }
        }

        /// - Parameter asPatterns: starts each path with a slash, which stands for the top of the volume.
        private func write(_ files: [FileList.Entry], asPatterns: Bool, to pipes: HostProgram.Pipes) async throws {
            var rest = files[...]
            try await pipes.feed {
                var chunk = ByteBuffer()
                while chunk.readableBytes < 1 << 16, let file = rest.popFirst() {
                    chunk.writeBytes(allFiles.path(of: file).dropFirst(asPatterns ? 1 : 0) + [0])
                }
                return chunk.readableBytes > 0 ? chunk : nil
            }
        }

        /// Runs rsync on both nodes.
        ///
        /// - Parameter files: nil for the whole volume, except for `skipped`.
        /// - Returns: false if rsync skipped a file that still exists.
        @discardableResult
        func run(
            _ step: TransferStep,
            files: [FileList.Entry]? = nil,
            skipping skipped: [FileList.Entry] = [],
            from directory: String? = nil
        ) async throws -> Bool {
            guard files?.isEmpty != true else { return true }
            let pipes = try await HostProgram.Pipes()
            defer { pipes.close() }
            let source = directory ?? source
            let exclusion = skipped.isEmpty ? [] : TransferStep.exclusionOptions
            let selection = files == nil ? exclusion : TransferStep.listOptions
            let arguments = step.options + selection + TransferStep.senderOptions + ["\(source)/", "receiver:."]
            let names = try await HostProgram.Pipes()
            defer { names.close() }
            async let end = Sandbox(readable: [source]).run("rsync", arguments, pipes: names, channel: pipes)
            async let _ = try? write(files ?? skipped, asPatterns: files == nil, to: names)
            async let _ = { while (try? await names.output.next()) != nil {} }()
            // If the local rsync never started, its error is the cause of the remote one.
            var remoteError: (any Error)?
            do {
                try await receiver.run(step) {
                    let bytes = try await pipes.output.next()
                    self.count(bytes?.readableBytes ?? 0)
                    return bytes
                } output: {
                    // A write fails if rsync has exited, which its status explains.
                    try? await pipes.input.write($0)
                }
            } catch {
                remoteError = error
            }
            pipes.input.end()
            pipes.output.stopReading()
            if let error = remoteError as? StellarError, error.code == .resourceExhausted { throw error }
            let result = try await end
            // These statuses only say that the connection broke.
            if let remoteError, step.accepts(status: result.status) || [10, 12, 13].contains(result.status) {
                throw remoteError
            }
            guard step.accepts(status: result.status) else { throw result.failure }
            return result.status != 23
        }
    }
}
