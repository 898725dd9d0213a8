import StellarAPI
import StellarCore
import StellarPlatform
import StellarTransfer
import SwiftProtobuf

/// An app's images in the cluster, whose parts a new image can refer to instead of containing them.
struct PushedVersions: Sendable {
    /// The cluster has lost a part that it had listed.
    struct Outdated: Error {}

    /// Makes a push export and offer everything.
    static let empty = Self([]) { true }

    /// The bytes from which a delta can take noticeably longer than the whole layer. A smaller layer always gets a delta.
    static let largeLayer = 16 << 20

    private let versions: [ImagesVersion]
    private var exportedLayers: [String: ImageArchive.Layer] = [:]
    private let deltasPay: @Sendable () async -> Bool

    /// - Parameter deltasPay: Measures the link.
    init(_ versions: [ImagesVersion], deltasPay: @escaping @Sendable () async -> Bool) {
        self.versions = versions
        self.deltasPay = deltasPay
    }

    /// Lets an export reuse the layers of earlier ones, which the cluster does not list yet.
    func adding(_ exports: [ImageArchive]) -> Self {
        var result = self
        for archive in exports { result.exportedLayers.merge(archive.layers) { $1 } }
        return result
    }

    /// Whether an export can skip a layer, given the digest of its uncompressed form.
    func hasLayer(_ diffID: String) -> Bool {
        exportedLayers[diffID] != nil || versions.contains { $0.layers[diffID] != nil }
    }

    /// The cluster's image with this configuration digest, if any. It keeps its digest, so that no replica restarts.
    func image(withConfiguration digest: String) -> ImageArchive? {
        guard let version = versions.first(where: { $0.configuration == digest }) else { return nil }
        var archive = ImageArchive()
        archive.target = version.manifest
        archive.isPartial = true
        return archive
    }

    /// Assembles an image from its configuration, the cluster's layers, and the missing ones.
    ///
    /// - Parameter readLayer: Returns the layer at an index, with any compression, and its digest if that is known.
    func image(
        configuration: Data,
        readLayer: (Int) async throws -> (Data, digest: String?)
    ) async throws -> ImageArchive {
        if let same = image(withConfiguration: ImageArchive.digest(of: configuration)) { return same }
        var archive = ImageArchive()
        var layers: [ImagesDescriptor] = []
        for (index, diffID) in try ImageArchive.diffIDs(in: configuration).enumerated() {
            if let known = versions.compactMap({ $0.layers[diffID] }).first {
                layers.append(known)
                archive.isPartial = true
            } else if let layer = exportedLayers[diffID] {
                layers.append(archive.add(layer, diffID: diffID))
            } else {
                let (bytes, digest) = try await readLayer(index)
                // The node looks for a base in an image with the same name, or else in one that shares a layer.
                let mayHaveBase = archive.isPartial || versions.contains(where: \.sameName)
                let layer = try await uploadable(bytes, digest: digest, mayHaveBase: mayHaveBase)
                layers.append(archive.add(layer, diffID: diffID))
            }
        }
        archive.target = archive.addManifest(configuration: configuration, layers: layers)
        return archive
    }

    /// Decompresses a layer that may have an older version, because rsync finds what is unchanged only in that form.
    private func uploadable(_ bytes: Data, digest: String?, mayHaveBase: Bool) async throws -> ImageArchive.Layer {
        let whole = ImageArchive.Layer(bytes: bytes, digest: digest)
        guard mayHaveBase, bytes.starts(with: ImageArchive.gzipMagic), LocalProgram.rsync != nil else { return whole }
        if bytes.count >= Self.largeLayer, await !deltasPay() { return whole }
        let file = try TemporaryFile()
        try file.append(gzip: bytes)
        let plain = try file.mapped()
        // An image can have over a hundred layers, and macOS allows 256 open files.
        return ImageArchive.Layer(bytes: plain, file: plain.count >= LayerRsync.minimumSize ? file : nil)
    }
}
