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
    /// The size of the image as it is stored, in bytes.
    public var totalBytes: UInt64
    /// The bytes that crossed the network, after compression.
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
    /// Gets the digest of a blob, the bytes of it that have been sent, and its size. If only the blob's changes are sent, the
    /// count stays below the size.
    public typealias PushProgress = @Sendable (_ digest: String, _ sent: Int64, _ size: Int64) async -> Void

    /// Sends the layers of an image that the cluster does not have. Repeat an interrupted push to resume it.
    ///
    /// If `rsync` is installed, only the changes to an uncompressed layer are sent.
    ///
    /// - Parameters:
    ///   - archive: The image.
    ///   - name: The name by which services use it.
    ///   - app: The only app that may use it. nil allows all apps, and needs the admin role.
    ///   - progress: Called during the upload.
    /// - Returns: The image as the cluster has stored it.
    public func push(
        _ archive: ImageArchive,
        as name: String,
        for app: String?,
        progress: @escaping PushProgress = { _, _, _ in }
    ) async throws -> PushResult {
        try await push(archive, as: name, for: app, isUploadOnly: false, progress: progress)
    }

    /// - Parameter isUploadOnly: Whether the name keeps its current image until the next push.
    /// - Throws: ``PushedVersions/Outdated`` if the cluster needs a blob that was left out of the archive.
    package func push(
        _ archive: ImageArchive,
        as name: String,
        for app: String?,
        isUploadOnly: Bool,
        progress: @escaping PushProgress
    ) async throws -> PushResult {
        var start = ImagesPushStart()
        start.name = name
        start.app = app ?? ""
        start.uploadOnly = isUploadOnly
        var upload = ImageUpload(of: archive, progress: progress)
        do {
            let result = try await call { try await upload.run(start, $0) }
            return PushResult(
                name: result.image.name,
                digest: result.image.digest,
                nodes: result.image.nodes,
                totalBytes: UInt64(clamping: result.image.size),
                sentBytes: upload.sentBytes,
                warning: result.warning.nonEmpty ?? upload.warning
            )
        } catch  where upload.lacksBlob && archive.isPartial {
            throw PushedVersions.Outdated()
        }
    }

    /// Returns the app's pushed images.
    package func versions(of name: String, for app: String?) async throws -> PushedVersions {
        let start = ImagesPushStart.with { ($0.name, $0.app) = (name, app ?? "") }
        return PushedVersions(try await query { try await $0.images.versions(start) }.versions)
    }
}
