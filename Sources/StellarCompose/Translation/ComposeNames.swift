import StellarCore

/// Derives the names of an app and its services from those of a compose project, so that every container ID fits.
///
/// A name does not depend on the other services, so adding a service never renames anything.
package struct ComposeNames {
    let app: String

    package init(project: String) { app = Name.app(forProject: project) }

    package func service(_ key: String) -> String {
        let rest = ContainerID(app: app, service: "", replica: 0).run(0).description
        return Name.suggestion(for: key, limit: ContainerID.maximumLength - rest.count)
    }
}
