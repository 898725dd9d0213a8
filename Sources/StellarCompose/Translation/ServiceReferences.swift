import StellarCore

/// An index of a project's dependencies, links, mounts and secrets. Searching all services for each one would be quadratic.
struct ServiceReferences {
    /// The names of the services and the jobs.
    private(set) var names: Set<String> = []
    /// The services that another one expects to complete.
    private(set) var awaited: Set<String> = []
    /// The entries of `links` that give an alias, by the service that gets it.
    private(set) var links: [String: [ComposeValue]] = [:]
    private(set) var networkModes: Set<String> = []
    /// The number of services that mount each volume or path.
    private(set) var mountCounts: [String: Int] = [:]
    private var mountedSecrets: Set<String> = []
    /// The rest of the string after each `secret://`.
    private var secretReferences: Set<Substring> = []

    init(of services: [ComposeValue], hasSecrets: Bool) {
        for service in services {
            names.insert(service.key)
            for dependency in service["depends_on"]?.entries ?? []
            where dependency["condition"]?.text == DependencyCondition.completed.rawValue {
                awaited.insert(dependency.key)
            }
            for link in service["links"]?.items ?? [] where link.text.contains(":") {
                links[String(link.text.prefix { $0 != ":" }), default: []].append(link)
            }
            if let mode = service["network_mode"] { networkModes.insert(mode.text) }
            for source in Set(service.sources(of: "volumes")) { mountCounts[source, default: 0] += 1 }
            guard hasSecrets else { continue }
            mountedSecrets.formUnion(service.sources(of: "secrets"))
            let pieces: [Substring] = service.node.text(indented: false).split(separator: "secret://")
            secretReferences.formUnion(pieces.dropFirst().map { $0.prefix { $0 != "\"" } })
        }
    }

    func uses(secret name: String) -> Bool {
        mountedSecrets.contains(name) || secretReferences.contains { $0.utf8.starts(with: name.utf8) }
    }
}

extension ComposeValue {
    fileprivate func sources(of key: String) -> [String] { (self[key]?.items ?? []).compactMap { $0["source"]?.text } }
}
