import NIOCore
import StellarAPI
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import StellarTransfer
import SwiftProtobuf

/// Chooses zlib's level from the speed at which the link takes data.
///
/// While compression is the bottleneck, the link looks infinitely fast. The next sample is then sent uncompressed, so a link
/// of medium speed gets a mix that keeps it busy.
struct CompressionLevel {
    /// The bytes of each sample, several times what the buffers can absorb.
    private static let sampleSize = 4 << 20
    /// In bytes per second: about what level 1 can read, and a little less than what level 6 can write.
    private static let fastLink = 50e6
    private static let slowLink = 4e6

    private(set) var level: Int32 = 1
    private var bytes = 0
    private var waited = Duration.zero

    mutating func didSend(_ count: Int, waiting time: Duration) {
        bytes += count
        waited += time
        guard bytes >= Self.sampleSize else { return }
        let rate = Double(bytes) / (waited / .seconds(1))
        level = rate > Self.fastLink ? max(0, min(level - 1, 1)) : rate < Self.slowLink ? 6 : 1
        (bytes, waited) = (0, .zero)
    }
}

/// Pushes an image, by answering the daemon's requests for its blobs.
struct ImageUpload {
    typealias Call = RPCTypedCall<ImagesPushRequest, ImagesPushResponse>

    private static let rsyncWarning =
        "a layer was uploaded whole, because rsync failed or stalled; the node's log may have the reason"

    private let archive: ImageArchive
    private let progress: ClusterClient.ImageProgress
    private var compression = CompressionLevel()
    /// rsync runs once for a blob, because a hostile node would need many runs to exploit a bug such as CVE-2024-12085.
    private var rsyncedBlobs: Set<String> = []
    /// The bytes on the wire so far.
    private(set) var sentBytes: UInt64 = 0
    /// Whether the daemon has asked for a blob that the archive does not have.
    private(set) var lacksBlob = false
    private(set) var warning: String?

    init(of archive: ImageArchive, progress: @escaping ClusterClient.ImageProgress) {
        self.archive = archive
        self.progress = progress
    }

    /// - Parameter start: Needs only the image's name and the options.
    mutating func run(_ start: ImagesPushStart, _ api: APIClient) async throws -> ImagesPushResult {
        try await api.images.push { try await run(start, on: $0) }
    }

    mutating func run(_ start: ImagesPushStart, on call: Call) async throws -> ImagesPushResult {
        var start = start
        start.mediaType = archive.target.mediaType
        start.digest = archive.target.digest
        start.size = archive.target.size
        // If a send fails, the call has ended, and its responses have the reason.
        try? await call.send(.with { $0.start = start })
        var response = try await Self.next(of: call)
        while !response.hasResult {
            let request = response.request
            var pending: ImagesPushResponse?
            if response.hasRequest {
                lacksBlob = !archive.contains(request.digest)
                let blob = try archive.blob(request.digest, size: request.size)
                if request.rsync {
                    pending = try await rsync(blob, for: request, call)
                } else {
                    if rsyncedBlobs.contains(request.digest) { warning = Self.rsyncWarning }
                    await send(blob, for: request, call)
                }
            }
            if let pending { response = pending } else { response = try await Self.next(of: call) }
        }
        return response.result
    }

    static func next(of call: Call) async throws -> ImagesPushResponse {
        for try await response in call.responses { return response }
        throw RPCError(.unknown, "the daemon ended the push without a result")
    }

    mutating func send(_ blob: Data, for request: ImagesBlobRequest, _ call: Call) async {
        for offset in stride(from: Int(max(0, request.offset)), to: blob.count, by: ImagesPushRequest.maximumChunk) {
            let chunk = blob.dropFirst(offset).prefix(ImagesPushRequest.maximumChunk)
            let message = ImagesPushRequest(id: request.id, chunk: chunk, level: compression.level)
            guard let time = try? await ContinuousClock().measure({ try await call.send(message) }) else { return }
            compression.didSend(message.data.count, waiting: time)
            sentBytes += UInt64(message.data.count)
            await progress(
                .uploading(
                    blob: request.digest,
                    sentBytes: UInt64(offset + chunk.count),
                    totalBytes: UInt64(blob.count)
                )
            )
        }
    }

    private func file(with blob: Data, digest: String) throws -> TemporaryFile {
        if let file = archive.layers[digest]?.file { return file }
        let file = try TemporaryFile()
        try blob.withUnsafeBytes { try file.append($0) }
        return file
    }

    /// Returns nil if rsync has exited or stalled.
    private static func next(from channel: any Channel, _ reader: ByteReader) async -> ByteBuffer? {
        let timer = channel.eventLoop.scheduleTask(in: TimeAmount(LayerRsync.silenceLimit)) {
            channel.close(promise: nil)
        }
        defer { timer.cancel() }
        return try? await reader.next(from: channel)
    }

    /// Relays between a local rsync and the daemon's. If rsync fails, the daemon asks for the whole blob.
    ///
    /// - Returns: The response that ended the exchange, if any.
    private mutating func rsync(
        _ blob: Data,
        for request: ImagesBlobRequest,
        _ call: Call
    ) async throws -> ImagesPushResponse? {
        let end = ImagesPushRequest.with { $0.id = request.id }
        guard rsyncedBlobs.insert(request.digest).inserted, warning == nil, let program = LocalProgram.rsync,
            let file = try? file(with: blob, digest: request.digest)
        else {
            try? await call.send(end)
            return nil
        }
        defer { withExtendedLifetime(file) {} }
        // On macOS, /dev/fd shares the position.
        lseek(file.descriptor, 0, SEEK_SET)
        let script = #"exec "$0" "$@" 5<&0 6>&1 </dev/null >/dev/null 2>&1"#
        let arguments = ["-c", script, program] + LayerRsync.sending("/dev/fd/7")
        var response = ImagesPushResponse()
        _ = try await LocalProgram.withChannel("/bin/sh", arguments, file: file.descriptor, killsAfterwards: true) {
            [progress] channel, reader in
            async let sent: Int64 = {
                var count: Int64 = 0
                while let bytes = await Self.next(from: channel, reader) {
                    try? await call.send(
                        ImagesPushRequest(id: request.id, chunk: Data(bytes.readableBytesView), level: 0)
                    )
                    count += Int64(bytes.readableBytes)
                    await progress(
                        .uploading(
                            blob: request.digest,
                            sentBytes: UInt64(min(count, request.size)),
                            totalBytes: UInt64(blob.count)
                        )
                    )
                }
                try? await call.send(end)
                return count
            }()
            response = try await Self.next(of: call)
            while !response.rsyncInput.isEmpty {
                try? await channel.writeAndFlush(ByteBuffer(bytes: response.rsyncInput))
                response = try await Self.next(of: call)
            }
            try? await channel.close()
            sentBytes += UInt64(await sent)
        }
        return response
    }
}
