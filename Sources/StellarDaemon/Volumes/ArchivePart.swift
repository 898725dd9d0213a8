import NIOCore
import StellarRuntime

/// One message of an archive that a client uploads.
enum ArchivePart: Sendable {
    case data(ByteBuffer)
    /// With the checksum of all data, if the sender has one.
    case end(ContentDigest?)
}
