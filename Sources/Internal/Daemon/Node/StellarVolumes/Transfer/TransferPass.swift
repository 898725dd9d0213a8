import NIOCore
import StellarCore
import StellarRuntime
import StellarTransfer
import Synchronization

/// Runs the steps of one pass of a transfer, and counts the bytes that they send.
final class TransferPass: Sendable {
    private static let progressInterval = Duration.milliseconds(250)

    private let allFiles: FileList
    var source: String { allFiles.directory }
    let receiver: any TransferReceiver
    private let knownLink: Mutex<TransferLink>
    /// Includes the rate, if a step has measured it.
    var link: TransferLink { knownLink.withLock { $0 } }
    private let isBackground: Bool
    private let progress: @Sendable (UInt64) -> Void
    private let sent = Mutex((bytes: UInt64(0), nextReport: ContinuousClock.now))

    init(
        files: FileList,
        receiver: any TransferReceiver,
        link: TransferLink,
        isBackground: Bool,
        progress: @escaping @Sendable (UInt64) -> Void
    ) {
        allFiles = files
        knownLink = Mutex(link)
        self.isBackground = isBackground
        self.receiver = receiver
        self.progress = progress
    }

    func reportProgress() { progress(sent.withLock { $0.bytes }) }

    private func count(_ bytes: Int) {
        let isDue = sent.withLock { sent in
            sent.bytes += UInt64(bytes)
            guard sent.nextReport <= .now else { return false }
            sent.nextReport = .now + Self.progressInterval
            return true
        }
        if isDue { reportProgress() }
    }

    /// Returns the ``FileList/Entry/pathHash`` of each file that the receiver lists.
    func list(_ step: TransferStep) async throws -> Set<Int> {
        let received = Mutex((splitter: RecordSplitter(), hashes: Set<Int>()))
        try await receiver.run(step, mode: TransferMode(), input: { nil }) { bytes in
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

    private func rate() async throws -> Double {
        if let rate = link.rate { return rate }
        let rate: Double = try await receiver.measureRate()
        knownLink.withLock { $0.rate = rate }
        return rate
    }

    private func mode(for step: TransferStep, files: [FileList.Entry]) async throws -> TransferMode {
        var mode: TransferMode = TransferMode(compression: link.compression, isBackground: isBackground)
        if link.allowsWholeFiles(in: step, size: files.reduce(0) { $0 &+ $1.diskUsage }) {
            mode.sendsWholeFiles = try await rate() >= TransferLink.wholeFileRate
        }
        return mode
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
        let mode: TransferMode = try await self.mode(for: step, files: files ?? [])
        let pipes = try await HostProgram.Pipes()
        defer { pipes.close() }
        let source = directory ?? source
        let exclusion = skipped.isEmpty ? [] : TransferStep.exclusionOptions
        let selection = files == nil ? exclusion : TransferStep.listOptions
        let options: [String] = step.options + mode.options + selection + TransferStep.senderOptions
        let arguments: [String] = options + ["\(source)/", "receiver:."]
        let names = try await HostProgram.Pipes()
        defer { names.close() }
        async let end = mode.sandbox(readable: [source]).run("rsync", arguments, pipes: names, channel: pipes)
        async let _ = try? write(files ?? skipped, asPatterns: files == nil, to: names)
        async let _ = { while (try? await names.output.next()) != nil {} }()
        // If the local rsync never started, its error is the cause of the remote one.
        var remoteError: (any Error)?
        do {
            try await receiver.run(step, mode: mode) {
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
