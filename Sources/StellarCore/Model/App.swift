/// A named group of services that are deployed, inspected and deleted together.
///
/// Parse an app from an app file with ``AppFile``, or build one in code and check it with ``validate()``.
public struct App: Sendable, Hashable {
    /// The app's name. It must be a lowercase DNS label (see ``Name``), because it is part of every replica's DNS name.
    public var name: String
    /// The app's labels. They are not applied to containers; use ``Service/labels`` for that.
    public var labels: Labels
    /// The app's services, in file order. An app has 1 to ``AppFile/maximumServices`` services, with unique names.
    public var services: [Service]
    /// The secrets whose values are supplied during a deploy, by name. Set other secrets with `sctl secrets set`.
    public var secrets: [String: SecretSource] = [:]

    /// Creates an app. Call ``validate()`` to check it.
    public init(name: String, labels: Labels = [:], services: [Service] = []) {
        self.name = name
        self.labels = labels
        self.services = services
    }

    /// The IDs of all replicas, in service order. Each service's replicas are numbered from 0.
    ///
    /// If the app is invalid because it has more than ``AppFile/maximumReplicas`` replicas, the rest are left out.
    public var replicaIDs: [ContainerID] {
        services.reduce(into: []) { ids, service in
            let count = min(max(0, service.replicas), AppFile.maximumReplicas - ids.count)
            ids += (0..<count).map { ContainerID(app: name, service: service.name, replica: $0) }
        }
    }

    /// Removes the dependencies on services that the app lacks.
    package mutating func dropMissingDependencies() {
        let names = Set(services.map(\.name))
        for (index, service) in services.enumerated() {
            services[index].dependsOn = service.dependsOn.filter { names.contains($0.key) }
        }
    }

    /// Returns the service with the given name, or `nil` if there is none.
    public func service(named name: String) -> Service? {
        // `first(where:)` would copy each service that it looks at.
        services.indices.first { services[$0].name == name }.map { services[$0] }
    }
}
