/// The labels that link an image's parts, for containerd's garbage collector and clients (containerd,
/// docs/garbage-collection.md and docs/content-flow.md).
package enum ContentLabels {
    /// The digest of a layer's uncompressed form.
    package static let uncompressed = "containerd.io/uncompressed"
    /// The chain id that a snapshot will have.
    package static let snapshotReference = "containerd.io/snapshot.ref"
    /// A lease's expiry time, in RFC 3339 format.
    package static let expiry = "containerd.io/gc.expire"
    /// The image that a Stellar lease belongs to. Used to find abandoned leases after a crash.
    package static let pull = "stellar.io/pull"
    /// Marks the images that Stellar brought to the node, which are the only ones that it cleans up.
    package static let managed = "stellar.io/managed"
    /// Marks an image named `TAG@DIGEST` whose digest the registry gave for that tag. Anyone can ask for any such name.
    package static let resolved = "stellar.io/resolved"
    /// The longest label that containerd accepts, key and value together.
    package static let maximumLength = 4096

    /// The label that links an image configuration to the snapshot of its top layer.
    package static func snapshot(_ snapshotter: String) -> String { "containerd.io/gc.ref.snapshot.\(snapshotter)" }

    /// The labels that link an index to its manifests.
    package static func children(of index: ImageIndex) -> [String: String] {
        numbered("containerd.io/gc.ref.content.m", index.manifests)
    }

    /// The labels that link a manifest to its configuration and layers.
    package static func children(of manifest: ImageManifest) -> [String: String] {
        var labels = numbered("containerd.io/gc.ref.content.l", manifest.layers)
        labels["containerd.io/gc.ref.content.config"] = manifest.configuration.digest.description
        return labels
    }

    private static func numbered(_ key: String, _ descriptors: [Descriptor]) -> [String: String] {
        Dictionary(
            uniqueKeysWithValues: descriptors.enumerated().map {
                ("\(key).\($0.offset)", $0.element.digest.description)
            }
        )
    }

    /// The label that records which repositories content came from. It includes the registry's host without the port.
    package static func source(of registry: String) -> String {
        var host = Substring(registry)
        if let colon = host.lastIndex(of: ":"), host[colon...].dropFirst().allSatisfy(\.isNumber) {
            host = host[..<colon]
        }
        return "containerd.io/distribution.source.\(host)"
    }

    /// Adds `repository` to a source label's sorted, comma-separated value. Returns nil if it is already listed or the
    /// label would be too long.
    package static func sources(_ present: String?, adding repository: String, key: String) -> String? {
        let known = Set((present ?? "").split(separator: ",").map(String.init))
        guard !known.contains(repository) else { return nil }
        let value = known.union([repository]).sorted().joined(separator: ",")
        return key.utf8.count + value.utf8.count <= maximumLength ? value : nil
    }
}
