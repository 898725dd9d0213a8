// Images that were pushed to the cluster are named as if they came from a registry that only nodes can reach:
// `APP.pushed.stellar/NAME:TAG` for one app, and `pushed.stellar/NAME:TAG` for all apps.
extension ImageReference {
    private static let pushedDomain = "pushed.stellar"

    /// Returns the domain of an app's pushed images, or of the shared images if `app` is `nil`.
    package static func pushedDomain(of app: String?) -> String { app.map { "\($0).\(pushedDomain)" } ?? pushedDomain }

    /// The app that owns the images of a domain; nil if any app may use them.
    package static func owner(ofDomain domain: String) -> String? {
        domain.hasSuffix("." + pushedDomain) ? String(domain.dropLast(pushedDomain.count + 1)) : nil
    }

    package var isPushed: Bool { domain == Self.pushedDomain || owner != nil }

    /// The only app that may use this image; nil if any app may.
    package var owner: String? { Self.owner(ofDomain: domain) }

    /// An image's name as its user writes it: without Docker Hub's prefix, the cluster's domain, or a digest beside a tag.
    package static func shown(_ image: String) -> String {
        guard let name = ImageReference(image)?.unpinned else { return String(image.prefix { $0 != "@" }) }
        guard name.isPushed || name.domain == defaultDomain else { return name.description }
        return String(name.description.dropFirst(name.domain.count + 1).trimmingPrefix("library/"))
    }

    /// The name without a tag or digest.
    package var repository: String { "\(domain)/\(path)" }

    /// The name under which the cluster stores this image when it is pushed; nil if that would not be a valid name.
    ///
    /// - Parameter app: nil for an image that all apps may use.
    package func pushed(for app: String?) -> ImageReference? {
        // Podman and Buildah name local images localhost/NAME.
        let isLocal = isPushed || domain == Self.defaultDomain || domain == "localhost"
        let name = isLocal ? String(path.trimmingPrefix("library/")) : repository.lowercased().replacing(":", with: "-")
        return ImageReference("\(Self.pushedDomain(of: app))/\(name):\(tag ?? "latest")")
    }
}
