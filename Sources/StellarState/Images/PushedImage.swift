package import StellarCore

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

extension StorePort {
    /// All pushed images, by their tags.
    package var pushedImages: [ImageReference: PushedImage] {
        let pairs = rows(in: Tables.pushedImages).compactMap { row in ImageReference(row.key).map { ($0, row.value) } }
        return Dictionary(pairs) { first, _ in first }
    }

    /// Replaces each image name that was pushed for this app, or else for all apps, with the pushed image's name. A name with
    /// a digest, or with the pull policy `always`, keeps referring to its registry.
    package func preferringPushedImages(in app: App) -> App {
        var app = app
        for (index, service) in app.services.enumerated() where service.pullPolicy != .always {
            guard let image = ImageReference(service.image), image.digest == nil, !image.isPushed else { continue }
            let names = [app.name, nil].compactMap { image.pushed(for: $0)?.description }
            app.services[index].image = names.first { contains($0, in: Tables.pushedImages) } ?? service.image
        }
        return app
    }
}
