extension FieldFormat<[ServiceNetwork]> {
    /// A list of networks, each a name or an object.
    static var networks: Self {
        .list(of: .anyOf(.string, AppSchema.serviceNetwork), encode: \.node) { $0.networks($1.fields, of: $1.service) }
    }
}

extension NetworkMode {
    var node: JSONNode {
        switch self {
        case .cluster, .disabled: JSONNode(.bool(self == .cluster))
        case .host: JSONNode(.string("host"))
        case .service(let name): JSONNode(.string("service:\(name)"))
        }
    }
}

extension ServiceNetwork {
    fileprivate var node: JSONNode {
        guard self != ServiceNetwork(name: name) else { return JSONNode(.string(name)) }
        var members = ObjectBuilder()
        members.add("name", .string(name))
        if isExternal { members.add("external", .bool(true)) }
        if isInternal { members.add("internal", .bool(true)) }
        if !aliases.isEmpty { members.add("aliases", .strings(aliases)) }
        return members.node
    }
}

extension AppDecoder {
    fileprivate mutating func networks(_ fields: DocumentReader.Fields, of service: Service) -> [ServiceNetwork] {
        let places = reader.list(fields, "networks", of: "networks")
        let problem: String
        if places.count > ServiceNetwork.maximumCount {
            problem = "a service can join at most \(ServiceNetwork.maximumCount) networks"
        } else if !places.isEmpty, service.networkMode != .cluster {
            let mode = service.networkMode.node.text(indented: false)
            problem = "conflicts with \"network\": \(mode); remove one of the two"
        } else {
            return places.compactMap { place in network(place).flatMap { isValid($0, at: place) ? $0 : nil } }
        }
        report("networks", of: fields, problem)
        return []
    }

    private mutating func network(_ place: DocumentReader.Place) -> ServiceNetwork? {
        if case .string(let name) = place.node.value { return ServiceNetwork(name: name) }
        guard let fields = object(place, of: "a network", schema: AppSchema.serviceNetwork) else { return nil }
        return ServiceNetwork(
            name: reader.string(fields, "name") ?? "",
            isExternal: reader.bool(fields, "external") ?? false,
            isInternal: reader.bool(fields, "internal") ?? false,
            aliases: limitedStrings(fields, "aliases").map(\.text)
        )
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
