import StellarCore

/// The lines that begin a deploy: what it changes, by name and never by value.
struct DeploySummary {
    private static let maximumNames = 8

    let old: App?
    let new: App
    /// The services whose images are built or promoted, which the specs do not show.
    let newImages: Set<String>
    /// The services that the deploy leaves alone, because their profiles are not enabled.
    let inactive: Set<String>
    let commit: String?

    var lines: [String] {
        let pairs = new.services.compactMap { service in
            old?.service(named: service.name).map { (old: $0, new: service) }
        }
        let added = new.services.map(\.name).filter { old?.service(named: $0) == nil }
        let removed = (old?.services ?? []).map(\.name).filter {
            new.service(named: $0) == nil && !inactive.contains($0)
        }
        let changed = pairs.filter { newImages.contains($0.new.name) || Self.differs($0.new, from: $0.old) }.map(
            \.new.name
        )
        let variables = pairs.flatMap {
            Service.Process.variables(differingBetween: $0.old.process.declaredEnv, and: $0.new.process.declaredEnv)
        }
        let (before, after) = (
            Self.ports(of: old?.services.filter { !inactive.contains($0.name) }), Self.ports(of: new.services)
        )
        let topics: KeyValuePairs = [
            "Commit": commit.map { [$0] } ?? [],
            "Services": [
                Self.list(changed, after: "update "), Self.list(added, after: "add "),
                Self.list(removed, after: "remove "),
            ].compactMap(\.self),
            "Variables": [Self.list(variables)].compactMap(\.self),
            "Ports": [
                Self.list(after.subtracting(before), after: "open "),
                Self.list(before.subtracting(after), after: "close "),
            ].compactMap(\.self),
        ]
        return topics.filter { !$0.value.isEmpty }.map { "  \($0): \($1.joined(separator: "; "))" }
    }

    /// Leaves out what the cluster fills in, or reads from uploads.
    private static func differs(_ new: Service, from old: Service) -> Bool {
        new.changedFields(since: old).contains { field in
            field == "image"
                ? ImageReference.shown(new.image) != ImageReference.shown(old.image)
                : !["replicas", "secret_versions"].contains(field)
        }
    }

    private static func ports(of services: [Service]?) -> Set<String> {
        Set((services ?? []).flatMap { service in service.ports.map { "\($0.nodePorts) (\(service.name))" } })
    }

    private static func list(_ names: some Collection<String>, after verb: String = "") -> String? {
        let sorted = Set(names).sorted()
        let rest = sorted.count > maximumNames ? ", and \(sorted.count - maximumNames) more" : ""
        return sorted.isEmpty ? nil : verb + sorted.prefix(maximumNames).joined(separator: ", ") + rest
    }
}
