/// A hash of the service fields that require a new container when they change.
///
/// A node stores the hash with the container, and recreates the container if the desired service has a different one. The
/// field table (``ServiceField/all``) says which fields count. If an image has a digest, its tag does not count.
package struct SpecificationHash: Sendable, Hashable, Codable, CustomStringConvertible {
    /// The hash: 16 hexadecimal digits.
    package let description: String

    /// Creates a hash from its ``description``.
    package init(_ description: String) {
        self.description = description
    }

    /// Creates the hash of a service. It is not cryptographic: a user who can change the app can also delete it.
    package init(of service: Service) {
        var service = service
        if let image = ImageReference(service.image), image.digest != nil { service.image = image.untagged.description }
        description = fingerprint(of: AppFile.node(of: service, fields: Self.fields).text(indented: false))
    }

    private static let fields = ServiceField.all.filter { $0.change == .recreatesContainer }
}
