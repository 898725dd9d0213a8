import StellarAPI
import StellarCore
package import StellarPlatform
import SwiftProtobuf

/// An app's images in the cluster, whose parts a new image can refer to instead of containing them.
package struct PushedVersions: Sendable {
    /// The cluster has lost a part that it had listed.
    package struct Outdated: Error {}

    /// Makes a push export and offer everything.
    package static let empty = Self([])

    private let versions: [ImagesVersion]

    init(_ versions: [ImagesVersion]) { self.versions = versions }

    /// Whether the cluster has a layer, given the digest of its uncompressed form.
    package func hasLayer(_ diffID: String) -> Bool { versions.contains { $0.layers[diffID] != nil } }

    /// The cluster's image with this configuration digest, if any. It keeps its digest, so that no replica restarts.
    package func image(withConfiguration digest: String) -> ImageArchive? {
        guard let version = versions.first(where: { $0.configuration == digest }) else { return nil }
        var archive = ImageArchive()
        archive.target = version.manifest
        archive.isPartial = true
        return archive
    }

    /// Assembles an image from its configuration, the cluster's layers, and the missing ones.
    ///
    /// - Parameter readLayer: Returns the layer at an index, with any compression.
    package func image(configuration: Data, readLayer: (Int) async throws -> Data) async throws -> ImageArchive {
        if let same = image(withConfiguration: ImageArchive.digest(of: configuration)) { return same }
        var archive = ImageArchive()
        var layers: [ImagesDescriptor] = []
        for (index, diffID) in try ImageArchive.diffIDs(in: configuration).enumerated() {
            if let known = versions.compactMap({ $0.layers[diffID] }).first {
                layers.append(known)
                archive.isPartial = true
                continue
            }
            var layer = try await readLayer(index)
            // rsync finds what is unchanged only in the uncompressed form.
            if versions.contains(where: \.sameName), layer.starts(with: ImageArchive.gzipMagic),
                LocalProgram.isInstalled("rsync")
            {
                let file = try TemporaryFile()
                try file.append(gzip: layer)
                layer = try file.mapped()
            }
            layers.append(archive.add(layer: layer, diffID: diffID))
        }
        archive.target = archive.addManifest(configuration: configuration, layers: layers)
        return archive
    }
}
