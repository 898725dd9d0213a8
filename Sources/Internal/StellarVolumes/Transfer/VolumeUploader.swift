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
        /// The bytes per second that the first pass sent.
        var rate = 0.0
    }

    /// The coarsest resolution of file times, plus a margin.
    private static let timeResolution = Duration.milliseconds(1100)
    private static let progressInterval = Duration.milliseconds(250)

    private let folders: VolumeFolders
    private let wholeFileRate: Double
    private let unfinished = Mutex<[Route: Baseline]>([:])
    /// Lets the next update of a copy skip unchanged files. Without an entry, it compares checksums.
    private let finished = Mutex<[Route: Baseline]>([:])
    /// By the token of their transfer.
    private let captures = Mutex<[String: VolumeCapture]>([:])

    /// - Parameter wholeFileRate: The bytes per second from which a copy sends changed files again, instead of their
    ///   differences. rsync searches a large database file with scattered writes at about the default rate, and then
    ///   still sends half of it.
    package init(folders: VolumeFolders, wholeFileRate: Double = 15e6) {
        self.wholeFileRate = wholeFileRate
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
                let start = ContinuousClock.now
                try await firstPass(pass, files: files, since: finished.withLock { $0[route] })
                let rate = Double(pass.sentBytes) / (start.duration(to: .now) / .seconds(1))
                let overwritable = try await pass.list(.flush)
                let versions = Set(files.entries.map(\.version))
                unfinished.withLock {
                    $0[route] = Baseline(token: token, versions: versions, overwritable: overwritable, rate: rate)
                }
            }
        }
        guard let baseline = unfinished.withLock({ $0.removeValue(forKey: route) }), baseline.token == token else {
            throw StellarError(.failedPrecondition, "volume \(volume) was replaced during the transfer; try again")
        }
        let size: UInt64
        if let capture = captures.withLock({ $0[token] }) {
            size = try await capture.read(volume) { [self] tree in
                _ = try await run(from: tree.directory) { pass, files in
                    let changed = files.entries.filter { tree.changed.contains($0.pathHash) }
                    try await finalPass(
                        pass,
                        changed: changed,
                        since: baseline,
                        sendsWhole: baseline.rate >= wholeFileRate
                    )
                }
                return tree.size
            }
        } else {
            size = try await run(from: folders.home(volume)) { pass, files in
                let changed = files.entries.filter { !baseline.versions.contains($0.version) }
                // The service is stopped now, and differences are faster if little has changed.
                try await finalPass(pass, changed: changed, since: baseline, sendsWhole: false)
            }
        }
        finished.withLock { $0[route] = Baseline(token: token, versions: baseline.versions) }
        return size
    }

    private func firstPass(_ pass: Pass, files: FileList, since earlier: Baseline?) async throws {
        // After these two steps, every write gives its file a change time other than the listed one. A write through mmap(2)
        // only does so if the page is clean.
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        if files.newestChange >= now.tv_sec - 2 { try await Task.sleep(for: Self.timeResolution) }
        try await blocking(evenIfCancelled: true) { try VolumeFolders.flush(pass.source) }

        guard let snapshot = try await pass.receiver.snapshot() else {
            try await pass.receiver.checkRoom(for: files.size)
            try await pass.run(.copyRest)
            return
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
        // A changed file is staged in full, next to its old version.
        try await pass.receiver.checkRoom(for: changed.reduce(0) { $0 &+ $1.diskUsage })
        let isComplete = try await pass.run(.copyChanged, files: changed)
        try await pass.run(earlier != nil && isComplete ? .copyRest : .copyRestByChecksum)
    }

    private func finalPass(
        _ pass: Pass,
        changed: [FileList.Entry],
        since baseline: Baseline,
        sendsWhole: Bool
    ) async throws {
        var changed = changed
        let split = changed.partition { !$0.isRegular || !baseline.overwritable.contains($0.pathHash) }
        let large = Array(changed[..<split])
        do {
            try await pass.run(sendsWhole ? .overwriteWhole : .overwrite, files: large)
        } catch let error as StellarError where sendsWhole && error.code != .resourceExhausted {
            // The receiver may not know the step.
            try await pass.run(.overwrite, files: large)
        }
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

        var sentBytes: UInt64 { sent.withLock { $0.bytes } }

        func reportProgress() { progress(sentBytes) }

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

        private func write(_ files: [FileList.Entry], to pipes: HostProgram.Pipes) async throws {
            var rest = files[...]
            try await pipes.feed {
                var chunk = ByteBuffer()
                while chunk.readableBytes < 1 << 16, let file = rest.popFirst() {
                    chunk.writeBytes(allFiles.path(of: file) + [0])
                }
                return chunk.readableBytes > 0 ? chunk : nil
            }
        }

        /// Runs rsync on both nodes.
        ///
        /// - Parameter files: nil for the whole volume.
        /// - Returns: false if rsync skipped a file that still exists.
        @discardableResult
        func run(
            _ step: TransferStep,
            files: [FileList.Entry]? = nil,
            from directory: String? = nil
        ) async throws -> Bool {
            guard files?.isEmpty != true else { return true }
            let pipes = try await HostProgram.Pipes()
            defer { pipes.close() }
            let source = directory ?? source
            let selection = files == nil ? [] : TransferStep.listOptions
            let arguments = step.options + selection + TransferStep.senderOptions + ["\(source)/", "receiver:."]
            let names = try await HostProgram.Pipes()
            defer { names.close() }
            async let end = Sandbox(readable: [source]).run("rsync", arguments, pipes: names, channel: pipes)
            async let _ = try? write(files ?? [], to: names)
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
