package import FoundationEssentials
import Logging
package import NIOCore
import StellarCore
import StellarSystem
import StellarTransfer
import Synchronization
import SystemPackage

/// Transfers a layer as its differences from an older one, with rsync.
///
/// The other side and the layers are untrusted, so only sandboxed programs read them. containerd verifies the result's digest.
package final class LayerDeltas: Sendable {
    /// The bytes in each write to containerd.
    private static let chunkSize = 1 << 20
    /// About how much a compressed layer grows when it is decompressed.
    private static let compressionRatio = 3.0
    /// Limits the memory and disk that receiving uses. One app may take half. Further layers are transferred whole.
    private static let maximumReceives = 6
    /// The same for sending. It is higher, because the sites of a wave fetch their layers from one node, and slowly.
    private static let maximumSends = 16
    /// How long the part of a layer is kept after its link has failed.
    private static let partLifetime = Duration.seconds(24 * 3600)
    /// How many images are read to find a base for one with a new name. Few apps build more.
    static let maximumComparedImages = 8

    private final class Progress: Sendable {
        let hasBegun = Atomic(false)
    }

    private let runtime: ContainerRuntime
    private let directory: String
    /// The domain of each layer that is being received, and nil for each that is being sent.
    private let transfers = Mutex<[String?]>([])
    /// The bytes that running transfers may still write.
    private let reservedBytes = Atomic<Int64>(0)

    /// The directories of broken transfers, by domain and digest. There are at most ``maximumReceives``.
    private let parts = Mutex<[[String]: (home: String, time: ContinuousClock.Instant)]>([:])

    /// - Parameter directory: For temporary copies of layers. Anything that a crash has left there is deleted.
    package init(runtime: ContainerRuntime, directory: String) {
        self.runtime = runtime
        self.directory = directory
        try? FileManager.default.removeItem(atPath: directory)
    }

    /// Compressed bytes differ from the first change to the end.
    static func applies(to layer: Descriptor) -> Bool {
        layer.kind == .layer(.none) && (LayerRsync.minimumSize...1 << 40).contains(layer.size)
    }

    /// The first of the images that share the most layers with `layers`; nil if none shares any.
    static func image(mostLike layers: [Descriptor], among images: [[Descriptor]]) -> [Descriptor]? {
        let digests = Set(layers.map(\.digest))
        func shared(_ image: [Descriptor]) -> Int { image.count { digests.contains($0.digest) } }
        return images.filter { shared($0) > 0 }.max { shared($0) < shared($1) }
    }

    /// The layer of `previous` that the layer at `index` most likely replaces.
    static func base(for index: Int, of layers: [Descriptor], among previous: [Descriptor]) -> Descriptor? {
        let kept = Set(layers.map(\.digest))
        /// The factor by which the sizes differ. The same position in the image counts as much as a factor of two.
        func distance(_ old: (offset: Int, element: Descriptor)) -> Double {
            let size = Double(max(old.element.size, 1)) * (old.element.kind == .layer(.none) ? 1 : compressionRatio)
            let ratio = size / Double(layers[index].size)
            return max(ratio, 1 / ratio) / (old.offset == index ? 2 : 1)
        }
        // A much smaller base saves little, and unlike a plain upload, a client's rsync cannot resume.
        let candidates = previous.enumerated().filter { !kept.contains($0.element.digest) && distance($0) < 4 }
        return candidates.min { distance($0) < distance($1) }?.element
    }

    /// Receives a layer, and passes all of it to `sink`. Returns false, without calling `sink`, if rsync has failed.
    ///
    /// If the link to a distant node fails, this throws, and the next call needs only what has not arrived.
    func read(
        _ layer: Descriptor,
        over base: Descriptor?,
        from source: any ContentSource,
        for domain: String,
        _ sink: (Data) async throws -> Void
    ) async throws -> Bool {
        var isReceived = false
        let progress = Progress()
        let key = [domain, layer.digest.description]
        // Only a distant node uses rsync even without a base.
        let resumes = source.prefersRsync(hasBase: false)
        func isBrokenLink(_ error: any Error) -> Bool {
            resumes && !isReceived && (Task.isCancelled || StellarError(of: error).isOutage)
        }
        do {
            // The old layer, the new one, and containerd's copy, which is usually on the same disk.
            try await withFile(for: domain, ofAtMost: 2 * layer.size, room: 4 * layer.size) { home, error in
                isBrokenLink(error) && keepPart(in: home, as: key)
            } _: { path, sandbox in
                if let part = parts.withLock({ $0.removeValue(forKey: key) }) {
                    try await resume(from: part.home, at: path, in: sandbox)
                } else if let base {
                    // rsync uses the intact parts of a damaged or truncated base. zstd also reads gzip and plain files.
                    try? await copy(base.digest, through: "zstd -dcf", to: path, in: sandbox)
                }
                var sandbox = sandbox
                sandbox.maximumFileSize = layer.size
                try await source.rsync(layer) { input, output in
                    try await receive(
                        LayerRsync.receiving(path, size: layer.size),
                        in: sandbox,
                        input: {
                            let bytes = try await input()
                            progress.hasBegun.store(true, ordering: .relaxed)
                            return bytes
                        },
                        output: output
                    )
                }
                isReceived = true
                try await read(path, size: layer.size, in: sandbox, sink)
            }
        } catch  where isBrokenLink(error) && !Task.isCancelled && progress.hasBegun.load(ordering: .relaxed) {
            // A sender that has not begun may only be slow to copy the layer, which a plain transfer does not need.
            throw ImageError(.unavailable, "the link failed during the transfer of \(layer.digest)")
        } catch  where !isReceived && !isInterruption(error) {
            runtime.logger.info(
                "cannot receive a layer with rsync; fetching all of it",
                metadata: ["layer": "\(layer.digest)", "reason": "\(String("\(error)".prefix(500)).debugDescription)"]
            )
        }
        return isReceived
    }

    /// Receives bytes that are too many for memory, without verifying them. They stay on the disk until they are released.
    package func download(_ descriptor: Descriptor, from source: any ContentSource) async throws -> Data {
        try Disk.makeDirectory(directory, mode: 0o700)
        // No disk is this large, and the sum must not overflow.
        let size: Int64 = min(descriptor.size, 1 << 50)
        let reserved: Int64 = reservedBytes.add(size, ordering: .relaxed).newValue
        defer { reservedBytes.subtract(size, ordering: .relaxed) }
        if let shortage = DiskRoom(at: directory)?.shortage(for: UInt64(clamping: reserved)) {
            throw StellarError(.resourceExhausted, shortage)
        }
        let path: String = "\(directory)/\(UUID().uuidString)"
        let file: SystemPackage.FileDescriptor = try SystemPackage.FileDescriptor.open(
            path,
            .writeOnly,
            options: [.create, .exclusiveCreate, .closeOnExec],
            permissions: .ownerReadWrite
        )
        defer {
            try? file.close()
            try? FileManager.default.removeItem(atPath: path)
        }
        try await source.read(descriptor, from: 0, idle: {}) { bytes in
            _ = try await blocking { [descriptor = file.rawValue] in
                try SystemPackage.FileDescriptor(rawValue: descriptor).writeAll(bytes)
            }
        }
        return try Data(contentsOf: URL(filePath: path), options: .alwaysMapped)
    }

    /// Deletes what broken transfers have left, if that was a day ago, or if disk space is short.
    package func discardOldParts(isDiskShort: Bool) {
        parts.withLock { parts in
            for (key, part) in parts where isDiskShort || .now - part.time > Self.partLifetime {
                try? FileManager.default.removeItem(atPath: part.home)
                parts[key] = nil
            }
        }
    }

    /// Returns false if there is no room for another part.
    private func keepPart(in home: String, as key: [String]) -> Bool {
        parts.withLock { parts in
            guard parts.count < Self.maximumReceives, parts[key] == nil else { return false }
            parts[key] = (home, .now)
            return true
        }
    }

    /// Deletes what a broken transfer has left of a layer that has since arrived.
    func discardPart(of layer: Descriptor, for domain: String) {
        guard let part = parts.withLock({ $0.removeValue(forKey: [domain, layer.digest.description]) }) else { return }
        try? FileManager.default.removeItem(atPath: part.home)
    }

    /// Makes the base at `path` from what a broken transfer had received, followed by that transfer's own base.
    private func resume(from home: String, at path: String, in sandbox: Sandbox) async throws {
        try FileManager.default.moveItem(atPath: home, toPath: "\(path).old")
        let pipes = try await HostProgram.Pipes()
        defer { pipes.close() }
        // An rsync that was killed leaves a hidden file instead of the partial one.
        let script =
            #"cd "$0.old"; cat \#(LayerRsync.partialDirectory)/layer .layer.* layer > "$0"; cd /; rm -rf "$0.old""#
        _ = try await sandbox.run("sh", ["-c", script, path], pipes: pipes)
    }

    /// Sends a blob to the rsync of another node.
    package func send(
        _ digest: ContentDigest,
        input: @escaping ByteSource,
        output: (ByteBuffer) async throws -> Void
    ) async throws {
        let size = try await ContentStore(runtime: runtime).info(digest)?.size ?? 0
        try await withFile(for: nil, ofAtMost: size, room: size) { _, _ in
            false
        } _: { path, sandbox in
            try await copy(digest, through: "cat", to: path, in: sandbox)
            try Self.check(
                await sandbox.relay("rsync", LayerRsync.sending(path), usesChannel: true, input: input, output: output)
            )
        }
    }

    private func receive(
        _ arguments: [String],
        in sandbox: Sandbox,
        input: @escaping ByteSource,
        output: ByteSink
    ) async throws {
        let pipes = try await HostProgram.Pipes()
        defer { pipes.close() }
        async let end = sandbox.run("rsync", arguments, pipes: pipes)
        async let fed: Void = {
            defer { pipes.input.end() }
            while let bytes = try await input() { try? await pipes.input.write(bytes) }
        }()
        while let bytes = try await pipes.output.next() { try await output(bytes) }
        try await output(ByteBuffer())
        try await fed
        try Self.check(try await end)
    }

    /// Runs `body` with an empty temporary file, and a sandbox that contains only that file's directory.
    ///
    /// - Parameter keeps: Whether the directory stays after an error.
    private func withFile(
        for domain: String?,
        ofAtMost size: Int64,
        room: Int64,
        keeps: (_ home: String, any Error) -> Bool,
        _ body: (String, Sandbox) async throws -> Void
    ) async throws {
        try transfers.withLock { transfers in
            let (receives, own) = (transfers.count { $0 != nil }, transfers.count { $0 == domain })
            guard
                domain == nil
                    ? own < Self.maximumSends : receives < Self.maximumReceives && own < Self.maximumReceives / 2
            else {
                throw StellarError(.resourceExhausted, "too many layers are being transferred")
            }
            transfers.append(domain)
        }
        defer {
            transfers.withLock { transfers in
                if let index = transfers.firstIndex(of: domain) { transfers.remove(at: index) }
            }
        }
        let reserved = reservedBytes.add(room, ordering: .relaxed).newValue
        defer { reservedBytes.subtract(room, ordering: .relaxed) }
        let home = "\(directory)/\(UUID().uuidString)"
        try Disk.makeDirectory(home, mode: 0o700)
        var failure: (any Error)?
        do {
            if let shortage = DiskRoom(at: home)?.shortage(for: UInt64(clamping: reserved)) {
                throw StellarError(.resourceExhausted, "no room for a copy of the layer: \(shortage)")
            }
            try Disk.replace("\(home)/layer", with: "")
            try await body("\(home)/layer", Sandbox(writable: [home], hasCapabilities: false, maximumFileSize: size))
        } catch {
            if keeps(home, error) { throw error }
            failure = error
        }
        try? await blocking(evenIfCancelled: true) { try FileManager.default.removeItem(atPath: home) }
        if let failure { throw failure }
    }

    private func copy(_ blob: ContentDigest, through filter: String, to path: String, in sandbox: Sandbox) async throws
    {
        let pipes = try await HostProgram.Pipes()
        defer { pipes.close() }
        async let end = sandbox.run("sh", ["-c", "exec \(filter) >> \"$0\"", path], pipes: pipes)
        try await runtime.readBlob(blob, from: 0) { try await pipes.input.write(ByteBuffer(bytes: $0)) }
        pipes.input.end()
        try Self.check(try await end)
    }

    private func read(
        _ path: String,
        size: Int64,
        in sandbox: Sandbox,
        _ sink: (Data) async throws -> Void
    ) async throws {
        var chunk = Data()
        let end = try await sandbox.read("head", ["-c", "\(size)", path]) { bytes in
            bytes.withUnsafeReadableBytes { chunk.append($0.assumingMemoryBound(to: UInt8.self)) }
            if chunk.count >= Self.chunkSize { try await sink(exchange(&chunk, with: Data())) }
        }
        try Self.check(end)
        if !chunk.isEmpty { try await sink(chunk) }
    }

    private static func check(_ end: HostProgram.End) throws {
        guard end.status == 0 else { throw ImageError(.unavailable, end.reason) }
    }
}
