package import StellarCore

/// The project's files for a volume whose node was offline during a deploy. They wait in the cluster as a pushed image.
///
/// The image's layer is a tar archive with one file: the seed's manifest, followed by the content of its files in order.
package struct StoredSeed: Sendable, Hashable, Codable {
    /// Which version of a file wins if both the project and a container have changed it.
    package enum Resolution: String, Sendable, Hashable, Codable {
        case keep, overwrite
    }

    package var volume: VolumeID
    /// See `Volume.seed`.
    package var digest: String
    /// The image's name, with its digest.
    package var image: String
    /// In bytes.
    package var manifestSize: UInt64
    /// nil if the user has made no choice that the deploy knew of.
    package var untracked: UntrackedFiles?
    /// nil if a conflict fails the deploy.
    package var onConflict: Resolution?

    package init(volume: VolumeID, digest: String, image: String, manifestSize: UInt64) {
        self.volume = volume
        self.digest = digest
        self.image = image
        self.manifestSize = manifestSize
    }
}

extension UntrackedFiles: Codable {}
