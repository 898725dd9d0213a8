package import StellarCore
package import StellarPlanning

/// The app that owns each network, according to the stored specs. A network with a freely chosen name has no owner.
package struct NetworkOwners {
    private var owners: [String: String] = [:]

    package init(_ apps: some Collection<DesiredApp>) {
        for app in apps.sorted(by: DesiredApp.isOlder).flatMap(\.specs) {
            for network in app.services.flatMap(\.networks) where network.isNamed(after: app.name) {
                let name = network.clusterName(in: app.name)
                if !network.isExternal || owners[name] == nil { owners[name] = app.name }
            }
        }
    }

    subscript(network: String) -> String? { owners[network] }

    /// Explains why a network that `app` declares as its own would be another app's; nil if none would.
    package func objection(to app: App) -> String? {
        for network in app.services.flatMap(\.networks) where !network.isExternal {
            let name = network.clusterName(in: app.name)
            guard let owner = owners[name], owner != app.name else { continue }
            return "the network \(name) already belongs to the app \(owner); rename \(network.name), or change that app"
        }
        return nil
    }
}

extension ServiceNetwork {
    /// Whether the network is declared by `app`. The compose project `my_blog` becomes the app `my-blog`, but its networks keep
    /// Docker's names, such as `my_blog_default`, and are therefore stored as external.
    func isNamed(after app: String) -> Bool {
        !isExternal || name.indices.contains { name[$0] == "_" && Name.app(forProject: String(name[..<$0])) == app }
    }
}
