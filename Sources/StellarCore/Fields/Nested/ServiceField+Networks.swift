extension ServiceNetwork: FieldOwner {
    static let blank: Self = Self(name: "")

    static let table: ObjectTable<Self> = ObjectTable(
        "a network",
        rows: rows,
        details: details,
        shortForm: .text { _, name, _ in Self(name: name) },
        abbreviate: { $0 == Self(name: $0.name) ? .string($0.name) : nil }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "name",
            \.name,
            summary: "The network's name: letters, digits, `_`, `-` and `.`.",
            format: .text { $0.reader.string($1.fields, $1.name) ?? "" }.required,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "external",
            \.isExternal,
            summary: "If true, the name is cluster-wide. Use `APP_NAME` for the network `NAME` of another app.",
            format: .flag,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "internal",
            \.isInternal,
            summary: """
                If true, the network has no route to the outside. A service with only internal networks can reach \
                nothing but their members.
                """,
            format: .flag,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "aliases",
            \.aliases,
            summary: "Additional DNS names of the service on this network.",
            format: .anyStrings,
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        The short form is the name of one of the app's own networks. Networks do not need to be created.
        """
}

extension AppDecoder {
    mutating func networks(_ fields: DocumentReader.Fields, of service: Service) -> [ServiceNetwork] {
        let places = reader.list(fields, "networks", of: "networks")
        let problem: String
        if places.count > ServiceNetwork.maximumCount {
            problem = "a service can join at most \(ServiceNetwork.maximumCount) networks"
        } else if !places.isEmpty, service.networkMode != .cluster {
            let mode = service.networkMode.node.text(indented: false)
            problem = "conflicts with \"network\": \(mode); remove one of the two"
        } else {
            return places.compactMap { place in
                ServiceNetwork.table.decode(place, with: &self).flatMap { isValid($0, at: place) ? $0 : nil }
            }
        }
        report("networks", of: fields, problem)
        return []
    }

    private mutating func isValid(_ network: ServiceNetwork, at place: DocumentReader.Place) -> Bool {
        let limit = ServiceNetwork.maximumNameLength
        let problem: String
        if !Name.isWord(network.name, marks: "_-.") || network.name.utf8.count > limit {
            problem = "invalid network name \(quoted(network.name)): use 1 to \(limit) letters, digits, _, - and ."
        } else if let alias = network.aliases.first(where: { !Name.isAlias($0) }) {
            problem = "invalid DNS name \(quoted(alias))"
        } else if network.isInternal, network.isExternal, network.name == ServiceNetwork.clusterDefault.name {
            problem = "the cluster's default network cannot be internal; use another name"
        } else {
            return true
        }
        report(place, problem)
        return false
    }
}
