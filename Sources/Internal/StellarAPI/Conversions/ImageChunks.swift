import CStellarZlib
package import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

extension ImagesPushRequest {
    /// The maximum uncompressed size of one chunk, in bytes.
    package static let maximumChunk = 256 << 10

    /// Creates the message for a part of a blob. The bytes are compressed if that saves at least a tenth.
    package init(id: UInt32, chunk: Data) {
        self.init()
        self.id = id
        let bytes = Array(chunk)
        var output = [UInt8](repeating: 0, count: bytes.count * 9 / 10)
        var length = uLongf(output.count)
        // Compress a small sample first, to detect cheaply that a layer is already compressed.
        var sampleLength = uLongf(min(output.count, 3900))
        compressed =
            compress2(&output, &sampleLength, bytes, uLong(min(bytes.count, 4096)), Z_BEST_SPEED) == Z_OK
            && compress2(&output, &length, bytes, uLong(bytes.count), Z_BEST_SPEED) == Z_OK
        data = compressed ? Data(output[..<Int(length)]) : chunk
    }

    /// The uncompressed bytes; nil if they are malformed or exceed ``maximumChunk``.
    package var chunk: Data? {
        guard compressed else { return data.count <= Self.maximumChunk ? data : nil }
        var output = [UInt8](repeating: 0, count: Self.maximumChunk)
        var length = uLongf(output.count)
        return uncompress(&output, &length, Array(data), uLong(data.count)) == Z_OK ? Data(output[..<Int(length)]) : nil
    }
}

extension APIClient {
    /// Pushes an image, by answering the daemon's requests for its blobs.
    ///
    /// - Parameter progress: Gets the position in a blob after each chunk, and the chunk's size after compression.
    package func push(
        _ start: ImagesPushStart,
        blob: (ImagesBlobRequest) throws -> Data,
        progress: (ImagesBlobRequest, _ offset: Int64, _ sent: Int) async -> Void
    ) async throws -> ImagesPushResult {
        try await images.push { call in
            // If a send fails, the call has ended, and its responses have the reason.
            try? await call.send(.with { $0.start = start })
            for try await response in call.responses {
                if response.hasResult { return response.result }
                let bytes = try blob(response.request)
                for offset in stride(
                    from: Int(max(0, response.request.offset)),
                    to: bytes.count,
                    by: ImagesPushRequest.maximumChunk
                ) {
                    let chunk = bytes.dropFirst(offset).prefix(ImagesPushRequest.maximumChunk)
                    let message = ImagesPushRequest(id: response.request.id, chunk: chunk)
                    guard (try? await call.send(message)) != nil else { break }
                    await progress(response.request, Int64(offset + chunk.count), message.data.count)
                }
            }
            throw RPCError(.unknown, "the daemon ended the push without a result")
        }
    }
}
