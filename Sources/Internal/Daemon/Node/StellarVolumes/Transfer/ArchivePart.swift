package import NIOCore
package import StellarRuntime

/// One message of an archive that a client uploads.
package enum ArchivePart: Sendable {
    case data(ByteBuffer)
    /// The end of the archive, with the checksum of all data if the sender has one.
    case end(ContentDigest?)
}
