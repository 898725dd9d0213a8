import StellarAPI
import StellarCore
import SwiftProtobuf

/// An image that has been pushed to the cluster.
public struct PushResult: Sendable, Hashable, Codable {
    /// The name under which the cluster stores the image.
    public var name: String
    /// The digest of its manifest or index.
    public var digest: String
    /// The nodes that have it.
    public var nodes: [String]
    /// The size of the image.
    public var totalBytes: UInt64
    /// What had to be sent, after compression.
    public var sentBytes: UInt64
    /// A problem that did not make the push fail.
    public var warning: String?

    /// Creates a value, as for a test.
    public init(
        name: String,
        digest: String,
        nodes: [String] = [],
        totalBytes: UInt64,
        sentBytes: UInt64,
        warning: String? = nil
    ) {
        self.name = name
        self.digest = digest
        self.nodes = nodes
        self.totalBytes = totalBytes
        self.sentBytes = sentBytes
        self.warning = warning
    }
}

extension ClusterClient {
    /// Sends the layers of an image that the cluster does not have. Repeat an interrupted push to resume it.
    ///
    /// - Parameters:
    ///   - archive: The image.
    ///   - name: The name by which services use it.
    ///   - app: The only app that may use it. nil allows all apps, and needs the admin role.
    ///   - progress: Gets the digest of a layer, the position in it and its size, in bytes.
    /// - Returns: The image as the cluster has stored it.
    public func push(
        _ archive: ImageArchive,
        as name: String,
        for app: String?,
        progress: @Sendable (_ layer: String, _ offset: Int64, _ size: Int64) async -> Void = { _, _, _ in }
    ) async throws -> PushResult {
        var start = ImagesPushStart()
        start.name = name
        start.app = app ?? ""
        start.mediaType = archive.mediaType
        start.digest = archive.digest
        start.size = archive.size
        var sent: UInt64 = 0
        let result = try await call { api in
            try await api.push(start) {
                try archive.blob($0.digest, size: $0.size)
            } progress: { blob, offset, count in
                sent += UInt64(count)
                await progress(blob.digest, offset, blob.size)
            }
        }
        let image = result.image
        return PushResult(
            name: image.name,
            digest: image.digest,
            nodes: image.nodes,
            totalBytes: UInt64(clamping: image.size),
            sentBytes: sent,
            warning: result.warning.nonEmpty
        )
    }
}
