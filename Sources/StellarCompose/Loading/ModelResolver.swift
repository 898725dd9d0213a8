import StellarCore

/// The steps after merging: applies profiles, resolves environments and checks dependencies.
struct ModelResolver {
    let context: LoadContext
    let directory: String
    let variables: [String: String]
    var profiles: Set<String>

    mutating func enableProfiles(of services: [String], in model: JSONNode) {
        let named = Set(services.map { Name.suggestion(for: $0) })
        for member in model.serviceEntries where named.contains(Name.suggestion(for: member.name)) {
            profiles.formUnion(member.node.profiles)
        }
    }

    func resolve(_ model: JSONNode) -> JSONNode {
        var isActive: [String: Bool] = [:]
        var unknown = profiles.subtracting(["*"])
        for member in model.serviceEntries {
            isActive[member.name] = isActive[member.name] == true || isEnabled(member.node)
            unknown.subtract(member.node.profiles)
        }
        for name in unknown.sorted() { context.warn("no service has the profile \(quoted(name))", at: nil) }
        return Located(model, path: "").mapMembers { section, entries in
            if section == "configs" {
                return entries.mapMembers {
                    withOwnEnvFile(Self.config($1, variables: variables, context: context), at: "file")
                }
            }
            if section == "secrets" { return entries.mapMembers { withOwnEnvFile($1.node, at: "file") } }
            guard Normalizer.serviceSections.contains(section) else { return entries.node }
            return entries.mapMembers { isEnabled($1.node) ? service($1, isActive: isActive) : nil }
        }
    }

    func inactiveServices(of model: JSONNode) -> [String] {
        model.serviceEntries.filter { !isEnabled($0.node) }.map(\.name)
    }

    private func isEnabled(_ service: JSONNode) -> Bool {
        let own = service.profiles
        return own.isEmpty || profiles.contains("*") || own.contains(where: profiles.contains)
    }

    /// Makes a mount, a config or a secret of `.env` use the environment's file.
    private func withOwnEnvFile(_ entry: JSONNode, at key: String) -> JSONNode {
        guard let path = entry[key: key]?.scalarText, !path.isAbsolutePath, context.path(replacing: path) != path,
            context.files.kind(of: LexicalPath.absolute(path, in: directory)) != .directory
        else { return entry }
        var entry = entry
        entry[key: key]?.value = .string(context.path(replacing: path))
        return entry
    }

    /// Replaces the `environment` of a config with its `content`.
    static func config(_ place: Located, variables: [String: String], context: LoadContext) -> JSONNode {
        guard let source = place["environment"] else { return place.node }
        var config = place.node
        config[key: "environment"] = nil
        guard let name = context.text(of: source) else { return config }
        if let value = context.use(name, from: variables), context.charge(value.utf8.count, at: source.node.offset) {
            config[key: "content"] = source.node.with(.string(value))
        } else {
            context.fail(
                "the variable \(quoted(name)) is not set; set it in \(context.path(replacing: ".env"))",
                at: source
            )
        }
        return config
    }

    private func service(_ place: Located, isActive: [String: Bool]) -> JSONNode {
        var service = withEnvironment(place)
        service[key: "profiles"] = nil
        for key in ["command", "entrypoint"] where service[key: key]?.value == .null { service[key: key] = nil }
        service[key: "build"]?.setDefault(.string("./"), forKey: "context")
        service[key: "build"]?[key: "args"] = place["build"]?["args"]?.mapMembers { name, argument in
            guard argument.node.value == .null, let value = context.use(name, from: variables) else {
                return argument.node
            }
            return argument.node.with(.string(value))
        }
        if context.environment != nil {
            service[key: "volumes"] = place["volumes"]?.mapItems { withOwnEnvFile($0.node, at: "source") }
        }
        service[key: "pre_start"] = place["pre_start"]?.mapItems(withEnvironment)
        service[key: "depends_on"] = dependencies(of: place, isActive: isActive)
        return service
    }

    /// Folds `env_file` into `environment`, and looks up the variables that have no value.
    private func withEnvironment(_ place: Located) -> JSONNode {
        guard let origin = place["environment"] ?? place["env_file"] else { return place.node }
        var own = place.node[key: "environment"]?.objectMembers ?? []
        var ownValues: [String: String] = [:]
        for index in own.indices {
            if own[index].node.value == .null, let value = context.use(own[index].name, from: variables) {
                own[index].node.value = .string(value)
            }
            ownValues[own[index].name] = own[index].node.scalarText
        }
        var members: [JSONNode.Member] = []
        var earlier: [String: String] = [:]
        for entry in place["env_file"]?.items ?? [] {
            let path = context.path(
                replacing: LexicalPath.absolute(entry.node[key: "path"]?.scalarText ?? "", in: directory)
            )
            if Self.isOptional(entry.node), context.files.kind(of: path) == nil { continue }
            let added = EnvFile.read(
                path,
                for: entry,
                context: context,
                isRaw: entry.node[key: "format"] != nil,
                lookup: { variables[$0] ?? ownValues[$0] },
                earlier: earlier
            )
            for member in added {
                earlier[member.name] = member.node.scalarText
                guard !own.contains(where: { $0.name == member.name }) else { continue }
                context.inputs.insert(
                    ProjectInput(name: member.name, value: member.node.scalarText, file: path, isOfService: true)
                )
            }
            members += added
            // A service that reads the project's variables must see the same values as the compose file.
            for (name, value) in context.siteVariables.sorted(by: { $0.key < $1.key })
            where context.sharedEnvFiles.contains(path) {
                earlier[name] = context.use(name, from: variables)
                members.append(JSONNode.Member(name, entry.node.with(.string(value)), offset: entry.node.offset))
            }
        }
        // A name that is unset in `environment` hides the value from a file.
        let environment = origin.node.with(
            .object(Merge.unique(members + own, by: \.name).filter { $0.node.value != .null })
        )
        var result = place.node
        result[key: "env_file"] = nil
        result[key: "environment"] =
            context.charge(environment.approximateSize, at: origin.node.offset) ? environment : nil
        return result
    }

    /// The entries of `depends_on`, and those that other keys imply.
    private func dependencies(of service: Located, isActive: [String: Bool]) -> JSONNode? {
        var references = (service["depends_on"]?.node.objectMembers ?? []).map { (key: "depends_on", member: $0) }
        for key in ["links", "volumes_from", "network_mode", "ipc", "pid"] {
            for item in service[key]?.items ?? [] {
                let parts = (item.node.scalarText ?? "").split(separator: ":")
                let isList = key == "links" || key == "volumes_from"
                guard let name = isList ? parts.first : parts.last, parts.count > (isList ? 0 : 1),
                    isList ? key == "links" || name != "container" : parts[0] == "service"
                else { continue }
                let entry = Normalizer.dependency(item.node.with(.object([])))
                references.append((key, JSONNode.Member(String(name), entry, offset: item.node.offset)))
            }
        }
        var seen: Set<String> = []
        var members: [JSONNode.Member] = []
        for (key, member) in references where seen.insert(member.name).inserted {
            if isActive[member.name] == true {
                members.append(member)
            } else if !Self.isOptional(member.node) {
                let message =
                    isActive[member.name] == nil
                    ? "there is no service \(quoted(member.name))"
                    : "the service \(quoted(member.name)) is not in an active profile; enable it with --profile"
                context.report(Diagnostic(.error, "\(service.path).\(key)", at: member.offset, message))
            }
        }
        return members.first.map { JSONNode(.object(members), offset: service["depends_on"]?.node.offset ?? $0.offset) }
    }

    private static func isOptional(_ entry: JSONNode) -> Bool {
        ["false", "no", "n", "off"].contains(entry[key: "required"]?.scalarText?.lowercased())
    }
}

extension JSONNode {
    /// The services and jobs of a compose document.
    var serviceEntries: [Member] { Normalizer.serviceSections.flatMap { self[$0]?.objectMembers ?? [] } }

    fileprivate var profiles: [String] { self["profiles"]?.arrayElements?.compactMap(\.scalarText) ?? [] }
}
