import StellarAPI
import StellarCore

extension ImagesImage {
    /// Whether the image was pushed to the cluster, so that it cannot be pulled again.
    var isPushed: Bool { ImageReference(name)?.isPushed == true }
}

extension [ImagesImage] {
    /// The digests of the pushed images that would be lost if these images were removed from their nodes.
    ///
    /// - Parameter all: The cluster's images. A copy that stays may be on another node, or have another name.
    func onlyCopies(among all: [ImagesImage]) -> [String] {
        let removed: [[String]: [String]] = Dictionary(map { ([$0.name, $0.digest], $0.nodes) }, uniquingKeysWith: +)
        let kept: [ImagesImage] = all.filter { !Set($0.nodes).isSubset(of: removed[[$0.name, $0.digest]] ?? []) }
        return Set(filter(\.isPushed).map(\.digest)).subtracting(kept.map(\.digest)).sorted()
    }
}
