package import StellarCore
import StellarPlanning

/// The image that the tag of a pushed image currently names.
package struct PushedImage: StoredValue {
    package var digest: String
    /// When it was pushed, in seconds since 1970.
    package var time: Int64
    /// Whether it was pushed without the admin role. Such an image must not run with privileges.
    package var isRestricted: Bool

    package init(digest: String, time: Int64, isRestricted: Bool) {
        self.digest = digest
        self.time = time
        self.isRestricted = isRestricted
    }
}

/// The credentials with which all nodes pull from a registry.
package struct RegistryLogin: StoredValue {
    package var user: String
    package var password: String

    package init(user: String, password: String) {
        self.user = user
        self.password = password
    }
}

extension StoreBackend {
    /// All pushed images, by their tags.
    package var pushedImages: [ImageReference: PushedImage] {
        let pairs = rows(in: Tables.pushedImages).compactMap { row in ImageReference(row.key).map { ($0, row.value) } }
        return Dictionary(pairs) { first, _ in first }
    }

    private func record(of tag: ImageReference) -> PushedImage? { get(tag.description, from: Tables.pushedImages) }

    /// The pushed image that a name refers to: the app's own, or else the one for all apps. nil if there is none, or if the
    /// name has a digest.
    package func pushedImage(named name: ImageReference, for app: String?) -> (tag: ImageReference, image: PushedImage)?
    {
        guard name.digest == nil else { return nil }
        for tag in name.isPushed ? [name] : [app, nil].compactMap(name.pushed(for:)) {
            if let image = record(of: tag) { return (tag, image) }
        }
        return nil
    }

    /// Replaces each image name that refers to a pushed image with that image's name. A service with the pull policy `always`
    /// keeps referring to its registry.
    ///
    /// - Parameter deployed: The services that the deploy names; empty for all.
    /// - Throws: `failedPrecondition` if, for one of these, the app's own image hides a different one that was pushed later for all apps.
    package func preferringPushedImages(in app: App, deploying deployed: [String] = []) throws(StellarError) -> App {
        var app = app
        for (index, service) in app.services.enumerated() where service.pullPolicy != .always {
            guard let name = ImageReference(service.image), let pushed = pushedImage(named: name, for: app.name)
            else { continue }
            if deployed.isEmpty || deployed.contains(service.name), !name.isPushed,
                let shared = name.pushed(for: nil).flatMap({ record(of: $0) }),
                shared.digest != pushed.image.digest, shared.time > pushed.image.time
            {
                throw StellarError(
                    .failedPrecondition,
                    "\(service.image) is ambiguous: \(app.name) has its own image of that name, and a different one was "
                        + "pushed later for all apps. Use a new tag, or push the image that you want: "
                        + "\(Remedy("images", "push", "--app", app.name, service.image))"
                )
            }
            app.services[index].image = pushed.tag.description
        }
        return app
    }
}
