import StellarCore

/// Expands the short syntaxes of one interpolated document. Keys that it does not know are unchanged.
struct Normalizer {
    /// The top-level keys whose entries have the shape of a service.
    static let serviceSections = ["services", "jobs", "x-jobs"]

    let context: LoadContext
    /// The directory that relative paths in the result refer to.
    let projectDirectory: String
    /// The directory that relative paths in the document refer to.
    let directory: String
    let home: String?

    func document(_ root: Located) -> JSONNode {
        root.mapMembers { key, section in
            if Self.serviceSections.contains(key) {
                return mapping(section) { mapping($1, serviceValue) }
            }
            guard ["volumes", "networks", "secrets", "configs"].contains(key) else { return section.node }
            return mapping(section) { resource($1) }
        }
    }

    /// Transforms the values of a mapping. Null counts as an empty mapping.
    func mapping(_ place: Located, _ transform: (String, Located) -> JSONNode?) -> JSONNode? {
        if place.node.value == .null { return place.node.with(.object([])) }
        guard place.node.objectMembers != nil else { return context.reject(place, expected: "a mapping") }
        return place.mapMembers(transform)
    }

    private func resource(_ place: Located) -> JSONNode? {
        var resource = mapping(place) { key, value in
            switch key {
            case "file": path(value)
            case "labels": dictionary(value, missing: .string(""))
            default: value.node
            }
        }
        if let external = place["external"]?.node, let name = external[key: "name"] {
            resource?[key: "name"] = name
            resource?[key: "external"] = external.with(.bool(true))
        }
        return resource
    }

    private func serviceValue(key: String, _ place: Located) -> JSONNode? {
        func list(_ transform: (Located) -> JSONNode?) -> JSONNode {
            place.node.with(
                .array(Merge.unique(place.items.compactMap(transform)) { Merge.identity(of: $0, inList: key) })
            )
        }
        switch key {
        case "command", "entrypoint": return words(place)
        case "environment": return dictionary(place, missing: .null)
        case "labels", "annotations", "sysctls": return dictionary(place, missing: .string(""))
        case "env_file": return place.mapItems(envFile)
        case "extra_hosts": return extraHosts(place)
        case "ports": return list(port)
        case "volumes": return list(mount)
        case "devices": return list(device)
        case "secrets": return list { grant($0, directory: "/run/secrets/") }
        case "configs": return list { grant($0, directory: "/") }
        case "tmpfs", "dns", "dns_search", "expose", "links", "profiles": return list(string)
        case "networks":
            return named(place).map { $0.mapMembers { $1.node.value == .null ? $1.node : mapping($1) { $1.node } } }
        case "depends_on": return named(place).map { $0.mapMembers { mapping($1) { $1.node }.map(Self.dependency) } }
        case "build": return build(place)
        case "healthcheck": return mapping(place) { $0 == "test" ? healthTest($1) : $1.node }
        case "deploy": return mapping(place) { $0 == "labels" ? dictionary($1, missing: .string("")) : $1.node }
        case "label_file": return place.mapItems(path)
        case "develop":
            return place.mapMembers { key, rules in
                key == "watch" ? rules.mapItems { $0.mapMembers { $0 == "path" ? path($1) : $1.node } } : rules.node
            }
        case "pre_start", "post_start", "pre_stop":
            return place.mapItems { step in
                mapping(step) {
                    ["command", "environment", "env_file"].contains($0) ? serviceValue(key: $0, $1) : $1.node
                }
            }
        default: return place.node
        }
    }

    func string(_ place: Located) -> JSONNode? {
        context.text(of: place).map { place.node.with(.string($0)) }
    }

    /// Expands `~`, and makes a relative path relative to the project directory.
    func path(_ place: Located) -> JSONNode? {
        guard var text = context.text(of: place) else { return nil }
        guard !text.isEmpty else { return context.reject(place, "the path is empty") }
        if text.hasPrefix("~") {
            guard let home, home.hasPrefix("/"), text == "~" || text.hasPrefix("~/") else {
                return context.reject(place, "cannot expand the ~ in \(quoted(text)); use an absolute path")
            }
            text = home + text.dropFirst()
        }
        let absolute = LexicalPath.absolute(text, in: directory)
        return place.node.with(
            .string(text.hasPrefix("/") ? absolute : LexicalPath.relative(absolute, to: projectDirectory))
        )
    }

    /// A mapping of strings, from a mapping or a list of `NAME=value`. A name without a value gets `missing`.
    private func dictionary(_ place: Located, missing: JSONNode.Value) -> JSONNode? {
        guard place.node.arrayElements != nil else {
            return mapping(place) { $1.node.value == .null ? $1.node.with(missing) : string($1) }
        }
        let members = place.items.compactMap { item -> JSONNode.Member? in
            guard let text = item.node.scalarText else { return context.reject(item, expected: "NAME=value") }
            let parts = text.unicodeScalars.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let value = parts.count == 2 ? .string(String(parts[1])) : missing
            return text.isEmpty
                ? nil : JSONNode.Member(String(parts[0]), item.node.with(value), offset: item.node.offset)
        }
        return place.node.with(.object(Merge.unique(members, by: \.name)))
    }

    /// A mapping, from a mapping or a list of names.
    private func named(_ place: Located) -> Located? {
        if place.node.objectMembers != nil { return place }
        let members = place.items.compactMap { item in
            context.text(of: item).map { JSONNode.Member($0, item.node.with(.null), offset: item.node.offset) }
        }
        return Located(place.node.with(.object(Merge.unique(members, by: \.name))), path: place.path)
    }

    /// Adds the defaults to an entry of `depends_on`.
    static func dependency(_ entry: JSONNode) -> JSONNode {
        var entry = entry
        entry.setDefault(.string("service_started"), forKey: "condition")
        entry.setDefault(.bool(true), forKey: "required")
        return entry
    }

    /// The long form of an entry whose short form is the value of `key`.
    private func longForm(_ place: Located, key: String) -> Located? {
        guard place.node.objectMembers != nil else {
            return string(place).map { Located($0.with(members: [key: $0.value]), path: place.path) }
        }
        return place[key] == nil ? context.reject(place, "the key \(quoted(key)) is missing") : place
    }

    private func envFile(_ place: Located) -> JSONNode? {
        if let format = place["format"], format.node.scalarText != "raw" {
            return context.reject(format, expected: "\"raw\"")
        }
        guard var entry = longForm(place, key: "path")?.node, let file = path(place["path"] ?? place) else {
            return nil
        }
        entry[key: "path"] = file
        return entry
    }

    /// An entry of a service's `secrets` or `configs`. A relative target is in `directory`.
    private func grant(_ place: Located, directory: String) -> JSONNode? {
        guard var entry = longForm(place, key: "source")?.node,
            let target = string(place["target"] ?? place["source"] ?? place), let text = target.scalarText
        else { return nil }
        entry[key: "target"] = target.with(.string(LexicalPath.absolute(text, in: directory)))
        return entry
    }

    private func device(_ place: Located) -> JSONNode? {
        guard let entry = longForm(place, key: "source"), let source = entry["source"].flatMap(context.text) else {
            return nil
        }
        if Device.isCDIName(source) { return place.node.with(.string(source)) }
        var parts = source.split(separator: ":").map(String.init)
        guard (1...3).contains(parts.count) else {
            return context.reject(place, expected: "SOURCE[:TARGET[:PERMISSIONS]]")
        }
        if parts.count == 2, parts[1].allSatisfy("rwm".contains) { parts.insert(parts[0], at: 1) }
        if parts.count == 1 { parts.append(entry["target"].flatMap(context.text) ?? source) }
        if parts.count == 2 { parts.append(entry["permissions"].flatMap(context.text) ?? "rwm") }
        return place.node.with(.string(parts.joined(separator: ":")))
    }

    private func extraHosts(_ place: Located) -> JSONNode {
        func entries(name: Substring, addresses: Substring, at item: Located) -> [JSONNode] {
            let all: [Substring] = addresses.split(separator: ",", omittingEmptySubsequences: false)
            // Each address repeats the name.
            guard context.charge(all.count * (64 + name.utf8.count), at: item.node.offset) else { return [] }
            return all.map { item.node.with(.string("\(name)=\($0.filter { $0 != "[" && $0 != "]" })")) }
        }
        guard let members = place.node.objectMembers else {
            let listed: [JSONNode] = place.items.flatMap { item -> [JSONNode] in
                guard let text = item.node.scalarText, let split = text.firstIndex(of: "=") ?? text.firstIndex(of: ":")
                else {
                    return context.reject(item, expected: "NAME=ADDRESS") ?? []
                }
                return entries(name: text[..<split], addresses: text[split...].dropFirst(), at: item)
            }
            return place.node.with(.array(listed))
        }
        let mapped: [JSONNode] = members.flatMap { member in
            place.child(member.node, named: member.name).items.flatMap { item in
                context.text(of: item).map { entries(name: member.name[...], addresses: $0[...], at: item) } ?? []
            }
        }
        return place.node.with(.array(mapped))
    }

    private func build(_ place: Located) -> JSONNode? {
        guard place.node.value != .null else { return nil }
        let build = place.node.objectMembers == nil ? longForm(place, key: "context") : place
        return build?.mapMembers { key, value in
            switch key {
            case "context":
                value.node.scalarText.map { $0.isEmpty || LexicalPath.isRemote($0) } == true ? value.node : path(value)
            case "args": dictionary(value, missing: .null)
            case "additional_contexts", "ssh": buildInputs(value)
            case "secrets": value.mapItems { longForm($0, key: "source")?.node }
            case "extra_hosts": extraHosts(value)
            case "labels": dictionary(value, missing: .string(""))
            default: value.node
            }
        }
    }

    /// A mapping whose values are paths, unless they are empty or name a URL, an image or a service.
    private func buildInputs(_ place: Located) -> JSONNode? {
        guard let inputs = dictionary(place, missing: .string("")) else { return nil }
        return Located(inputs, path: place.path).mapMembers { _, input in
            let text = input.node.scalarText ?? ""
            let isReference = text.contains("://") || text.hasPrefix("service:") || LexicalPath.isRemote(text)
            return text.isEmpty || isReference ? input.node : path(input)
        }
    }

    private func healthTest(_ place: Located) -> JSONNode? {
        guard let text = place.node.scalarText else { return place.mapItems(string) }
        return place.node.with(.array(["CMD-SHELL", text].map { place.node.with(.string($0)) }))
    }

    /// A command as a list. Null stays, because it restores the image's command in a merge.
    private func words(_ place: Located) -> JSONNode? {
        guard let text = place.node.scalarText else {
            return place.node.value == .null ? place.node : place.mapItems(string)
        }
        do {
            return place.node.with(.array(try ShellWords.split(text).map { place.node.with(.string($0)) }))
        } catch {
            return context.reject(place, error.description)
        }
    }
}
