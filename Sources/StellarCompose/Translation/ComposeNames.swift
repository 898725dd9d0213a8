import StellarCore

/// Derives the names of an app and its services from those of a compose project, so that every container ID fits.
///
/// A name does not depend on the other services, so adding a service never renames anything.
package struct ComposeNames {
    /// Leaves 15 characters for the name of a service.
    private static let maximumAppLength = 40
    private static let hashLength = 6

    let app: String

    package init(project: String) { app = Self.name(for: project, limit: Self.maximumAppLength) }

    package func service(_ key: String) -> String {
        let rest = ContainerID(app: app, service: "", replica: 0).run(0).description
        return Self.name(for: key, limit: ContainerID.maximumLength - rest.count)
    }

    private static func name(for original: String, limit: Int) -> String {
        let name = Name.suggestion(for: original)
        guard name.count > limit else { return name }
        return Name.suggestion(
            for: "\(name.prefix(limit - hashLength - 1))-\(fingerprint(of: original).suffix(hashLength))"
        )
    }
}
