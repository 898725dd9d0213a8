import Glibc
package import StellarAgent
package import StellarCore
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
        /// See ``VolumeCapture/fingerprint(of:)``. A move has no capture, and so no fingerprint.
        var fingerprint: Int?
        var link: TransferLink = TransferLink()
        /// The staged files that may be updated in place, by ``FileList/Entry/pathHash``.
        var overwritable: Set<Int> = []
        /// The files that the first pass left to the final one, by ``FileList/Entry/pathHash``.
        var deferred: Set<Int> = []

        /// The parts that the next transfer needs.
        var completed: Baseline { Baseline(token: token, versions: versions, fingerprint: fingerprint) }
    }

    /// Long enough for a busy database to write to most of the files that it is using.
    private static let observationTime: Duration = .seconds(1)
    /// Limits the files that a first pass skips, because rsync matches every path against each exclusion.
    private static let maximumDeferred = 200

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
            defer {
                captures.withLock { $0[token] = nil }
                unfinished.withLock { $0 = $0.filter { $0.value.token != token } }
            }
            return try await body(capture)
        }
    }

    /// See `VolumeBackend.findEqualData(of:on:token:)`.
    ///
    /// A transfer read the volume after its fingerprint was taken. If that is still the same, nothing has been written since.
    /// The receiver's digest then shows that it has the same names and attributes.
    package func findEqualData(
        of volume: VolumeID,
        on node: String,
        receiver: any TransferReceiver,
        token: String
    ) async throws -> EqualData? {
        let route: Route = Route(volume: volume, node: node)
        let staged: Baseline? = unfinished.withLock { $0[route] }.flatMap { $0.token == token ? $0 : nil }
        guard let baseline = staged ?? finished.withLock({ $0[route] }), baseline.deferred.isEmpty,
            let capture = captures.withLock({ $0[token] }), let fingerprint = await capture.fingerprint(of: volume),
            fingerprint == baseline.fingerprint
        else { return nil }
        async let copy: [UInt8]? = receiver.digest(ofSnapshot: baseline.token)
        guard let current = try await capture.digest(of: volume), try await copy == current.bytes else { return nil }
        finished.withLock { $0[route] = baseline.completed }
        return EqualData(snapshot: baseline.token, size: current.size)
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
        @Sendable func run(
            from home: String,
            over link: TransferLink,
            _ body: (TransferPass, FileList) async throws -> Void
        ) async throws -> UInt64 {
            let files = try await FileList(of: "\(home)/data", isChanging: !isFinal)
            let pass: TransferPass = TransferPass(
                files: files,
                receiver: receiver,
                link: link,
                isBackground: capture != nil,
                progress: progress
            )
            try await body(pass, files)
            if VolumeFolders.isDirectory("\(home)/seeds") { try await pass.run(.copySeeds, from: "\(home)/seeds") }
            pass.reportProgress()
            return files.size
        }
        guard isFinal else {
            let fingerprint: Int? = await capture?.fingerprint(of: volume)
            let link: TransferLink = try await receiver.link()
            return try await run(from: folders.home(volume), over: link) { pass, files in
                let deferred = try await firstPass(pass, files: files, since: finished.withLock { $0[route] }) {
                    try await busyFiles(among: files, of: volume, in: capture)
                }
                let overwritable = try await pass.list(.flush)
                let versions = Set(files.entries.map(\.version))
                unfinished.withLock {
                    $0[route] = Baseline(
                        token: token,
                        versions: versions,
                        fingerprint: fingerprint,
                        link: pass.link,
                        overwritable: overwritable,
                        deferred: deferred
                    )
                }
            }
        }
        let baseline: Baseline = try takeFirstPass(on: route, token: token)
        let size: UInt64
        if let capture {
            size = try await capture.read(volume) { [self] tree in
                _ = try await run(from: tree.directory, over: baseline.link) { pass, files in
                    let changed = files.entries.filter { tree.changed.contains($0.pathHash) }
                    try await finalPass(pass, changed: changed, since: baseline)
                }
                return tree.size
            }
        } else {
            size = try await run(from: folders.home(volume), over: baseline.link) { pass, files in
                let changed = files.entries.filter { !baseline.versions.contains($0.version) }
                try await finalPass(pass, changed: changed, since: baseline)
            }
        }
        finished.withLock { $0[route] = baseline.completed }
        return size
    }

    private func takeFirstPass(on route: Route, token: String) throws -> Baseline {
        guard let baseline = unfinished.withLock({ $0.removeValue(forKey: route) }), baseline.token == token else {
            throw StellarError(
                .failedPrecondition,
                "volume \(route.volume) was replaced during the transfer; try again"
            )
        }
        return baseline
    }

    /// Finds the large files that have changed since a capture began. If one was written lately, it first waits for more writes.
    private func busyFiles(
        among files: FileList,
        of volume: VolumeID,
        in capture: VolumeCapture?
    ) async throws -> Set<Int> {
        guard let capture, let newest = files.newestLargeChange else { return [] }
        if newest >= time(nil) - 2 { try await Task.sleep(for: Self.observationTime) }
        return try await capture.busyFiles(of: volume)
    }

    /// - Parameter busyFiles: finds the files that the final pass must send in any case.
    /// - Returns: those of them that this pass has skipped, so that a busy database is sent only once.
    private func firstPass(
        _ pass: TransferPass,
        files: FileList,
        since earlier: Baseline?,
        busyFiles: () async throws -> Set<Int>
    ) async throws -> Set<Int> {
        // After these two steps, every write gives its file a change time other than the listed one. A write through mmap(2)
        // only does so if the page is clean.
        try await Task.sleep(for: files.settlingTime)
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

    private func finalPass(_ pass: TransferPass, changed: [FileList.Entry], since baseline: Baseline) async throws {
        func isDeferred(_ file: FileList.Entry) -> Bool { file.isRegular && baseline.deferred.contains(file.pathHash) }
        // `copyChanged` tolerates errors. If it had any, `replace` sends its files again.
        let isComplete = try await pass.run(.copyChanged, files: changed.filter(isDeferred))
        var changed = changed.filter { !isComplete || !isDeferred($0) }
        let split = changed.partition { !$0.isRegular || !baseline.overwritable.contains($0.pathHash) }
        try await pass.run(.overwrite, files: Array(changed[..<split]))
        try await pass.run(.replace, files: Array(changed[split...]))
        try await pass.run(.finish)
    }
}
