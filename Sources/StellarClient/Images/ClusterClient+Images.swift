import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

/// An image that has been pushed to the cluster.
public struct PushResult: Sendable, Hashable {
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

/// A step of building or pushing an image.
public enum ImageEvent: Sendable, Hashable {
    /// The builder starts on the image of these services, each given as `APP.SERVICE`, for a platform such as `linux/amd64`.
    case building(services: [String], platform: String)
    /// A line of the builder's output, unless ``LocalBuilder/writesToStandardError`` is set.
    case output(String)
    /// The builder has finished an image.
    case built
    /// Part of a layer or a manifest has been sent. If only its changes are sent, the count stays below the total.
    case uploading(blob: String, sentBytes: UInt64, totalBytes: UInt64)
    /// The cluster has stored an image.
    case pushed(PushResult)
}

extension ClusterClient {
    /// Receives the progress of images, one event at a time.
    public typealias ImageProgress = @Sendable (ImageEvent) async -> Void

    /// The bytes per second at which a whole layer arrives about as soon as rsync can rebuild it from a delta.
    private static let fastLink = 25e6

    /// Sends the layers of an image that the cluster does not have. Repeat an interrupted push to resume it.
    ///
    /// If `rsync` is installed, only the changes to an uncompressed layer are sent, unless the link is so fast that this
    /// would take longer.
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
        progress: @escaping ImageProgress = { _ in }
    ) async throws -> PushResult {
        let result = try await upload(archive, as: name, for: app, progress: progress)
        await progress(.pushed(result))
        return result
    }

    /// Sends an image that Docker, Podman or Buildah has on this machine, like ``push(_:as:for:progress:)``.
    ///
    /// - Throws: `StellarError` with the code `notFound` if none of them has the image.
    public func push(
        localImage image: String,
        as name: String,
        for app: String?,
        builder: LocalBuilder = LocalBuilder(),
        progress: @escaping ImageProgress = { _ in }
    ) async throws -> PushResult {
        let (tool, details) = try await ImageTool.having(image, builder.program)
        let archive = try await tool.export(image, details, over: versions(of: name, for: app))
        let result = try await upload(archive, of: image, in: tool, as: name, for: app, progress: progress)
        await progress(.pushed(result))
        return result
    }

    /// Pushes the export of a local image, and exports all of it if the cluster has lost a part that was left out.
    func upload(
        _ archive: ImageArchive,
        of image: String,
        in tool: ImageTool,
        as name: String,
        for app: String?,
        progress: @escaping ImageProgress
    ) async throws -> PushResult {
        do {
            return try await upload(archive, as: name, for: app, progress: progress)
        } catch is PushedVersions.Outdated {
            let whole = try await tool.export(image, tool.inspect(image), over: .empty)
            return try await upload(whole, as: name, for: app, progress: progress)
        }
    }

    /// - Parameter isUploadOnly: Whether the name keeps its current image until the next push.
    /// - Throws: ``PushedVersions/Outdated`` if the cluster needs a blob that was left out of the archive.
    func upload(
        _ archive: ImageArchive,
        as name: String,
        for app: String?,
        isUploadOnly: Bool = false,
        progress: @escaping ImageProgress
    ) async throws -> PushResult {
        var start = ImagesPushStart()
        start.name = name
        start.app = app ?? ""
        start.uploadOnly = isUploadOnly
        start.supportsRsync = LocalProgram.rsync != nil
        if start.supportsRsync, archive.hasLargePlainLayer { start.supportsRsync = await deltasPay(for: start) }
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
    func versions(of name: String, for app: String?) async throws -> PushedVersions {
        let start = ImagesPushStart.with { ($0.name, $0.app) = (name, app ?? "") }
        return PushedVersions(try await query { try await $0.images.versions(start) }.versions) {
            await deltasPay(for: start)
        }
    }

    /// Whether a large layer should be sent as a delta. This times a few requests, and stops early on a slow link.
    private func deltasPay(for start: ImagesPushStart) async -> Bool {
        var request = start
        // Zeros would shrink in a compressed SSH connection. zlib sees no repetition that is 64 KiB away.
        let block = (0..<8192).map { _ in UInt64.random(in: 0 ... .max) }.withUnsafeBytes { Data($0) }
        // The first megabyte may be slow, because TCP's window has yet to grow.
        for size in [128 << 10, 1 << 20, 1 << 20] {
            request.padding = repeatElement(block, count: size / block.count).reduce(into: Data()) { $0.append($1) }
            let began = ContinuousClock.now
            let response = try? await query { try await $0.images.versions(request) }
            let seconds = (.now - began) / .seconds(1)
            guard response?.distantNodes == false, seconds < 0.1 else { break }
            if Double(size) / seconds >= Self.fastLink { return false }
        }
        return true
    }
}

extension APIClient {
    /// Gives an app its own copy of a pushed image without sending anything, and returns the copy's digest.
    ///
    /// - Parameter image: As `NAME:TAG@DIGEST`.
    func copyImage(_ image: String, to tag: String) async throws -> String {
        var start: ImagesPushStart = ImagesPushStart()
        start.name = tag
        start.copyOf = image
        var upload: ImageUpload = ImageUpload(of: ImageArchive()) { _ in }
        return try await upload.run(start, self).image.digest
    }
}
