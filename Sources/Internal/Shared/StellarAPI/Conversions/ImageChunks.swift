import CStellarZlib
import StellarCore
package import StellarPlatform
import SwiftProtobuf

extension ImagesPushStart {
    /// The app that the image is for; nil for all apps. A name that was copied from the list of images includes it.
    package var owner: String? { app.isEmpty ? ImageReference(name)?.owner : app }
}

extension ImagesPushRequest {
    /// The maximum uncompressed size of one chunk, in bytes.
    package static let maximumChunk = 256 << 10

    /// Creates the message for a part of a blob. The bytes are compressed if that saves at least a tenth.
    ///
    /// - Parameter level: zlib's level, from 0 (no compression) to 9.
    package init(id: UInt32, chunk: Data, level: Int32 = 1) {
        self.init()
        self.id = id
        data = chunk
        guard level > 0 else { return }
        let bytes = Array(chunk)
        var output = [UInt8](repeating: 0, count: bytes.count * 9 / 10)
        var length = uLongf(output.count)
        // Compress a small sample first, to detect cheaply that a layer is already compressed.
        var sampleLength = uLongf(min(output.count, 3900))
        compressed =
            compress2(&output, &sampleLength, bytes, uLong(min(bytes.count, 4096)), Z_BEST_SPEED) == Z_OK
            && compress2(&output, &length, bytes, uLong(bytes.count), level) == Z_OK
        if compressed { data = Data(output[..<Int(length)]) }
    }

    /// The uncompressed bytes; nil if they are malformed or exceed ``maximumChunk``.
    package var chunk: Data? {
        guard compressed else { return data.count <= Self.maximumChunk ? data : nil }
        var output = [UInt8](repeating: 0, count: Self.maximumChunk)
        var length = uLongf(output.count)
        return uncompress(&output, &length, Array(data), uLong(data.count)) == Z_OK ? Data(output[..<Int(length)]) : nil
    }
}
