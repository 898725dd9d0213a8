package import StellarCore

/// The images that apps refer to.
package struct ImageUsage: Sendable {
    /// The apps that need each image. A reference without a digest stands for all images with its tag.
    private var apps: [ImageReference: Set<String>] = [:]

    package init() {}

    /// Records that an app needs an image.
    package mutating func add(_ image: String, app: String) {
        if let reference = ImageReference(image) { apps[reference, default: []].insert(app) }
    }

    /// Records all images of an app.
    package mutating func add(_ app: App) {
        for image in app.services.flatMap(\.requiredImages) { add(image, app: app.name) }
    }

    /// The needed images that were pushed to the cluster, each with its digest.
    package var pushed: [ImageReference] { apps.keys.filter { $0.isPushed && $0.digest != nil } }

    /// Whether an app refers to an image by its digest, rather than only by its tag.
    package func pins(_ image: ImageReference) -> Bool { image.digest != nil && apps[image] != nil }

    /// The apps that need an image. If `image` has no digest, the apps that need any image with its tag.
    package func users(of image: ImageReference) -> [String] {
        guard image.digest == nil else { return (apps[image] ?? []).union(apps[image.unpinned] ?? []).sorted() }
        return Set(apps.filter { $0.key.unpinned == image }.values.joined()).sorted()
    }
}

/// Decides which unused images are removed. `Docs/Guides/Images.md` describes the rules to users.
package enum ImageRetention: Sendable {
    /// The regular cleanup.
    case routine
    /// The cleanup of a node whose disk is nearly full.
    case diskPressure
    /// `sctl images prune`.
    case prune

    /// An image on a node that Stellar brought there, and that nothing needs.
    package struct UnusedImage: Sendable, Hashable {
        package var reference: ImageReference
        /// When it arrived, in seconds since 1970.
        package var arrivedAt: Int64
        package var unusedFor: Duration

        package init(_ reference: ImageReference, arrivedAt: Int64, unusedFor: Duration) {
            self.reference = reference
            self.arrivedAt = arrivedAt
            self.unusedFor = unusedFor
        }
    }

    private static let day: Int64 = 24 * 3600
    /// How many seconds may pass between a push and its deploy.
    private static let deployDelay: Int64 = 3600
    private static let imagesPerRepository = 3
    private static let tagsPerRepository = 10

    /// The images that a node should remove.
    package func expired(_ images: [UnusedImage]) -> [ImageReference] {
        let maximumAge: Duration =
            switch self {
            case .routine: .seconds(7 * Self.day)
            // Long enough for a deploy to start the image that it has just pulled.
            case .diskPressure: .seconds(120)
            case .prune: .zero
            }
        return Dictionary(grouping: images, by: \.reference.repository).values.flatMap { versions in
            versions.sorted { $0.arrivedAt > $1.arrivedAt }.enumerated()
                .filter { $0.offset >= Self.imagesPerRepository || $0.element.unusedFor >= maximumAge }
                .map(\.element.reference)
        }
    }

    /// The pushed images that are kept for their tags alone, even on a full disk: those that are waiting for a deploy.
    ///
    /// - Parameters:
    ///   - deployed: when each image in the apps' histories was last deployed, in seconds since 1970.
    ///   - now: seconds since 1970.
    package static func undeployed(
        _ tags: [ImageReference: PushedImage],
        deployed: [String: Int64],
        now: Int64
    ) -> [ImageReference] {
        tags.compactMap { tag, pushed -> ImageReference? in
            let image = tag.pinned(to: pushed.digest)
            guard let time = deployed[image.description] else { return image }
            return pushed.time > max(time, now - deployDelay) ? image : nil
        }
    }

    /// The tags of pushed images that the cluster should forget, after which nodes treat those images as unused.
    ///
    /// Disk pressure does not shorten their life, because the cluster may have the only copy.
    ///
    /// - Parameter now: seconds since 1970.
    package func expired(_ tags: [ImageReference: PushedImage], usage: ImageUsage, now: Int64) -> [ImageReference] {
        // A prune must not remove an image between its push and its deploy.
        let maximumAge = self == .prune ? Self.deployDelay : 30 * Self.day
        return Dictionary(grouping: tags, by: \.key.repository).values.flatMap { versions in
            versions.sorted { ($0.value.time, $0.key.description) > ($1.value.time, $1.key.description) }.enumerated()
                .filter { $0.offset >= Self.tagsPerRepository || $0.element.value.time < now - maximumAge }
                .map(\.element.key).filter { usage.users(of: $0).isEmpty }
        }
    }
}
