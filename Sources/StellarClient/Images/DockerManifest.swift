import StellarCompose
package import StellarCore
package import StellarPlatform

/// The `manifest.json` that `docker save` writes for one image, with the files that it lists.
package struct DockerManifest {
    private let image: JSONNode
    private let files: [String: Data]

    /// - Parameter files: The archive's files, by relative path. Layers that are never read may be missing.
    package init(files: [String: Data]) throws(StellarError) {
        let images = try ImageArchive.document(files["manifest.json"] ?? Data()).arrayElements ?? []
        try ImageArchive.requireOne(images.count)
        image = images[0]
        self.files = files
    }

    var name: String? { image["RepoTags"]?.arrayElements?.first?.scalar }
    var layerPaths: [JSONNode] { image["Layers"]?.arrayElements ?? [] }

    package func configuration() throws(StellarError) -> Data { try file(image["Config"]) }

    package func layer(at index: Int) throws(StellarError) -> Data { try file(layerPaths.dropFirst(index).first) }

    private func file(_ path: JSONNode?) throws(StellarError) -> Data {
        guard let path = path?.scalar, let content = files[path.pathParts.joined(separator: "/")] else {
            throw StellarError(.invalidArgument, "a file that its manifest.json lists is missing")
        }
        return content
    }
}
