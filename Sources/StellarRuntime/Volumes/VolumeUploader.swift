import CStellarLinux
import Glibc
import NIOCore
package import StellarCore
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
        /// The staged files that may be updated in place.
        var overwritable: Set<[UInt8]> = []
    }

    /// The coarsest resolution of file times, plus a margin.
    private static let timeResolution = Duration.milliseconds(1100)
    private static let progressInterval = Duration.milliseconds(250)

    private let folders: VolumeFolders
    private let unfinished = Mutex<[Route: Baseline]>([:])
    /// Lets the next update of a copy skip unchanged files. Without an entry, it compares checksums.
    private let finished = Mutex<[Route: Baseline]>([:])

    package init(folders: VolumeFolders) {
        self.folders = folders
    }

    /// Frees the memory for a volume that has left this node.
    package func forget(_ volume: VolumeID) {
        unfinished.withLock { $0 = $0.filter { $0.key.volume != volume } }
        finished.withLock { $0 = $0.filter { $0.key.volume != volume } }
    }

    /// Runs one pass. The data must not change during the final pass, which leaves an exact copy in the staging directory.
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
        let pass = Pass(source: folders.data(volume), receiver: receiver, progress: progress)
        let files = try await FileList(of: pass.source, isChanging: !isFinal)
        if isFinal {
            guard var baseline = unfinished.withLock({ $0.removeValue(forKey: route) }), baseline.token == token else {
                throw SpecError(description: "volume \(volume) was replaced during the transfer; try again")
            }
            try await finalPass(pass, files: files, since: baseline)
            baseline.overwritable = []
            finished.withLock { $0[route] = baseline }
        } else {
            try await firstPass(pass, files: files, since: finished.withLock { $0[route] })
            let overwritable = try await pass.list(.flush)
            let versions = Set(files.entries.map(\.version))
            unfinished.withLock { $0[route] = Baseline(token: token, versions: versions, overwritable: overwritable) }
        }
        pass.reportProgress()
        return files.size
    }

    private func firstPass(_ pass: Pass, files: FileList, since earlier: Baseline?) async throws {
        // After these two steps, every write gives its file a change time other than the listed one. A write through mmap(2)
        // only does so if the page is clean.
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        if files.newestChange >= now.tv_sec - 2 { try await Task.sleep(for: Self.timeResolution) }
        try await VolumeFolders.blocking { try VolumeFolders.flush(pass.source) }

        guard let snapshot = try await pass.receiver.snapshot() else {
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
            changed += files.entries.filter { $0.isRegular && linked.contains($0.path) }
        }
        let isComplete = try await pass.run(.copyChanged, files: changed)
        try await pass.run(earlier != nil && isComplete ? .copyRest : .copyRestByChecksum)
    }

    private func finalPass(_ pass: Pass, files: FileList, since baseline: Baseline) async throws {
        var changed = files.entries.filter { !baseline.versions.contains($0.version) }
        let split = changed.partition { !$0.isRegular || !baseline.overwritable.contains($0.path) }
        try await pass.run(.overwrite, files: Array(changed[..<split]))
        try await pass.run(.replace, files: Array(changed[split...]))
        try await pass.run(.finish)
    }

    /// Runs the steps of one pass, and counts the bytes that they send.
    private final class Pass: Sendable {
        let source: String
        let receiver: any TransferReceiver
        private let progress: @Sendable (UInt64) -> Void
        private let sent = Mutex((bytes: UInt64(0), nextReport: ContinuousClock.now))

        init(source: String, receiver: any TransferReceiver, progress: @escaping @Sendable (UInt64) -> Void) {
            self.source = source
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

        func list(_ step: TransferStep) async throws -> Set<[UInt8]> {
            let received = Mutex<[UInt8]>([])
            try await receiver.run(step, input: { nil }) { bytes in
                received.withLock { $0 += bytes.readableBytesView }
            }
            return Set(received.withLock { $0 }.split(separator: 0).map(Array.init))
        }

        /// Runs rsync on both nodes.
        ///
        /// - Parameter files: nil for the whole volume.
        /// - Returns: false if rsync skipped a file that still exists.
        @discardableResult
        func run(_ step: TransferStep, files: [FileList.Entry]? = nil) async throws -> Bool {
            guard files?.isEmpty != true else { return true }
            let pipes = try await HostProgram.Pipes()
            defer { pipes.close() }
            // In place of ssh, this connects rsync to the pipes. It ignores the host and command that rsync appends.
            let relay =
                "exec 3<&0 4>\(pipes.output.path) <\(pipes.input.path) 2>/dev/null; cat <&3 >&4 & exec cat 3<&- 4>&-"
            let selection = files == nil ? [] : ["--files-from=-", "--from0", "--ignore-missing-args"]
            let arguments =
                step.options + selection
                + ["--no-inc-recursive", "--blocking-io", "--rsh=sh -c '\(relay)' sh", "\(source)/", "receiver:."]
            // The prefix keeps rsync from taking a name that starts with # or ; for a comment.
            let prefix = Array("./".utf8)
            let names = (files ?? []).flatMap { file -> [UInt8] in prefix + file.path + [0] }
            async let end = {
                defer { pipes.processExited() }
                return try await HostProgram.run("rsync", arguments, input: names)
            }()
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
            let result = try await end
            // Statuses 10 and 12 only say that the connection broke.
            if let remoteError, step.accepts(status: result.status) || [10, 12].contains(result.status) {
                throw remoteError
            }
            guard step.accepts(status: result.status) else { throw SpecError(description: result.reason) }
            return result.status != 23
        }
    }
}

/// The files of a volume, apart from its directories.
private struct FileList {
    struct Entry {
        /// Relative to the volume. A name need not be UTF-8.
        var path: [UInt8]
        var isRegular: Bool
        /// A hash of the path, inode number and change time. It is only valid within this process.
        var version: Int
    }

    var entries: [Entry] = []
    /// Disk space in bytes.
    var size: UInt64 = 0
    /// The latest change time, in seconds since 1970.
    var newestChange = 0

    /// - Parameter isChanging: ignores errors, because files may vanish. The final pass treats a missed file as changed.
    init(of folder: String, isChanging: Bool) async throws {
        var output: [UInt8] = []
        let end = try await HostProgram.read("find", [folder, "-printf", "%y %b %n %C@ %i %P\\0"]) {
            output += $0.readableBytesView
        }
        guard end.status == 0 || isChanging && !output.isEmpty else { throw SpecError(description: end.reason) }
        for record in output.split(separator: 0) {
            let fields = record.split(separator: UInt8(ascii: " "), maxSplits: 5, omittingEmptySubsequences: false)
            guard fields.count == 6 else { throw SpecError(description: "cannot read the list of files in \(folder)") }
            let bytes = UInt64(Self.number(fields[1])) * 512
            guard fields[0].first != UInt8(ascii: "d") else {
                size += bytes
                continue
            }
            size += bytes / UInt64(max(Self.number(fields[2]), 1))
            newestChange = max(newestChange, Self.number(fields[3]))
            var hasher = Hasher()
            record[fields[3].startIndex...].withUnsafeBytes { hasher.combine(bytes: $0) }
            let isRegular = fields[0].first == UInt8(ascii: "f")
            entries.append(Entry(path: Array(fields[5]), isRegular: isRegular, version: hasher.finalize()))
        }
    }

    /// The integer part of a decimal number.
    private static func number(_ text: ArraySlice<UInt8>) -> Int {
        Int(String(decoding: text.prefix { $0 != UInt8(ascii: ".") }, as: UTF8.self)) ?? 0
    }
}
