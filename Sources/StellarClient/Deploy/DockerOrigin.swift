import StellarAPI
package import StellarCore
import SwiftProtobuf

/// Keeps later deploys from undoing a move from Docker by accident.
package enum DockerOrigin {
    /// The name for the copy of the image that a service runs on Docker. It changes with the service's `image`.
    ///
    /// Under its original name, the copy would hide the registry's image, even from `--pull`.
    package static func copiedImage(of service: Service, in app: String) -> String {
        let original = (service.pushedNames(in: app).first ?? "") + (ImageReference(service.image)?.digest ?? "")
        return "\(ImageReference.pushedDomain(of: app))/from-docker/\(service.name):\(fingerprint(of: original))"
    }
}

extension Service {
    /// The names of the pushed images that would take the place of the service's image.
    package func pushedNames(in app: String) -> [String] {
        [app, nil].compactMap { ImageReference(image)?.pushed(for: $0)?.description }
    }
}

extension ClusterClient {
    package func imageNames() async throws -> Set<String> {
        Set(try await query { try await $0.images.list(.init()).images.map(\.name) })
    }
}
