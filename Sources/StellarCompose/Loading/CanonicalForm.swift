import StellarCore

/// Gives a loaded project the types and the defaults that `docker compose config` prints.
struct CanonicalForm {
    /// The mappings whose keys the user chooses, and whose values are strings.
    private static let dictionaries: Set<String> = [
        "additional_contexts", "annotations", "args", "aux_addresses", "driver_opts", "environment", "labels",
        "options",
        "storage_opt", "sysctls",
    ]
    /// The mappings whose keys the user chooses, and whose values have keys of their own.
    private static let collections: Set<String> = ["depends_on", "models", "networks"]
    private static let flags: Set<String> = [
        "attach", "attachable", "create_host_path", "disable", "enable_ipv4", "enable_ipv6", "external", "init",
        "initial_sync", "internal", "no_cache", "nocopy", "oom_kill_disable", "privileged", "pull", "read_only",
        "required", "restart", "stdin_open", "tty", "use_api_socket",
    ]
    private static let numbers: Set<String> = [
        "count", "cpu_count", "cpu_percent", "cpu_period", "cpu_quota", "cpu_rt_period", "cpu_rt_runtime", "cpu_shares",
        "cpus", "gw_priority", "hard", "max_attempts", "max_failure_ratio", "max_replicas_per_node", "oom_score_adj",
        "parallelism", "pids", "pids_limit", "priority", "replicas", "retries", "scale", "soft", "weight",
    ]
    private static let sizes: Set<String> = [
        "mem_limit", "mem_reservation", "mem_swappiness", "memory", "memswap_limit", "rate", "shm_size", "size",
    ]
    private static let durations: Set<String> = [
        "delay", "interval", "monitor", "start_interval", "start_period", "stop_grace_period", "timeout", "window",
    ]
    private static let texts: Set<String> = ["gid", "group_add", "uid", "user"]
    private static let paths: Set<String> = [
        "additional_contexts", "context", "file", "label_file", "path", "source", "ssh",
    ]

    private let model: ComposeModel
    private let declared: [String: JSONNode]

    init(_ model: ComposeModel) {
        self.model = model
        declared = Dictionary((model.declaredServices.objectMembers ?? []).map { ($0.name, $0.node) }) { $1 }
    }

    var document: JSONNode {
        var root: JSONNode = model.root
        root[key: "version"] = nil
        root[key: "name"] = root.with(.string(model.name))
        root[key: "services"] = Located(root, path: "")["services"]?.mapMembers { service($1.node, named: $0) }
        let services: [JSONNode] = root[key: "services"]?.objectMembers?.map(\.node) ?? []
        for section in ["networks", "volumes", "secrets", "configs"] {
            root[key: section] = resources(in: section, usedBy: services)
        }
        return root
    }

    // MARK: Services

    private func service(_ loaded: JSONNode, named name: String) -> JSONNode {
        var node: JSONNode = loaded
        let place: Located = Located(loaded, path: "")
        restoreUnused(in: &node, from: declared[name] ?? loaded)
        if node[key: "network_mode"] == nil, node[key: "networks"]?.objectMembers?.isEmpty != false {
            node[key: "networks"] = node.with(members: ["default": .null])
        }
        if node[key: "pull_policy"]?.scalarText == "if_not_present" {
            node[key: "pull_policy"]?.value = .string("missing")
        }
        if node[key: "gpus"]?.scalarText == "all" {
            node[key: "gpus"]?.value = .array([loaded.with(members: ["count": .number("-1")])])
        }
        node[key: "ports"] = place["ports"].map { $0.node.with(.array($0.items.flatMap { Self.singlePorts($0.node) })) }
        node[key: "devices"] = place["devices"]?.mapItems { Self.device($0.node) }
        node = typed(node, key: "")
        node[key: "build"] = node[key: "build"].map(Self.build)
        for key in ["secrets", "configs"] { node[key: key] = place[key]?.mapItems { grant($0.node) } }
        return node
    }

    /// Puts back what the loader leaves out, because it has no effect on a deploy.
    private func restoreUnused(in service: inout JSONNode, from written: JSONNode) {
        service[key: "profiles"] = written[key: "profiles"]
        for variable in written[key: "environment"]?.objectMembers ?? [] {
            service[key: "environment"]?.setDefault(.null, forKey: variable.name)
        }
        let sources: [String] = (written[key: "volumes_from"]?.arrayElements ?? []).compactMap(\.scalarText)
        let implied: [JSONNode.Member] = (service[key: "depends_on"]?.objectMembers ?? []).filter {
            written[key: "depends_on"]?[key: $0.name] == nil
        }
        service[key: "depends_on"] = written[key: "depends_on"] ?? (implied.isEmpty ? nil : service.with(.object([])))
        for var dependency in implied {
            let sharesOnlyVolumes: Bool = sources.contains { $0.prefix { $0 != ":" } == dependency.name }
            if !sharesOnlyVolumes { dependency.node.setDefault(.bool(true), forKey: "restart") }
            service[key: "depends_on"]?[key: dependency.name] = dependency.node
        }
    }

    private static func singlePorts(_ range: JSONNode) -> [JSONNode] {
        func bounds(_ key: String) -> [Int] {
            range[key: key]?.scalarText?.split(separator: "-").compactMap { Int($0) } ?? []
        }
        var port: JSONNode = range
        port.setDefault(.string("ingress"), forKey: "mode")
        let (targets, published): ([Int], Int?) = (bounds("target"), bounds("published").first)
        guard targets.count == 2 else { return [port] }
        return (targets[0]...targets[1]).enumerated().map { offset, target in
            port[key: "target"]?.value = .number("\(target)")
            if let published { port[key: "published"]?.value = .string("\(published + offset)") }
            return port
        }
    }

    private static func device(_ short: JSONNode) -> JSONNode {
        let text: String = short.scalarText ?? ""
        let parts: [String] =
            Device.isCDIName(text) ? [text, text, "rwm"] : text.split(separator: ":").map(String.init)
        return short.with(
            .object(zip(["source", "target", "permissions"], parts).map { .init($0, short.with(.string($1))) })
        )
    }

    private static func build(_ loaded: JSONNode) -> JSONNode {
        var build: JSONNode = loaded
        if build[key: "dockerfile_inline"] == nil { build.setDefault(.string("Dockerfile"), forKey: "dockerfile") }
        build[key: "args"] = Located(loaded, path: "")["args"]?.mapMembers { $1.node.value == .null ? nil : $1.node }
        let keys: [JSONNode]? = loaded[key: "ssh"]?.objectMembers?.map { key in
            key.node.with(.string([key.name, key.node.scalarText?.nonEmpty].compactMap(\.self).joined(separator: "=")))
        }
        build[key: "ssh"] = keys.map { loaded.with(.array($0)) }
        return build
    }

    /// An entry of `secrets` or `configs`, whose mode is octal text.
    private func grant(_ loaded: JSONNode) -> JSONNode {
        var grant: JSONNode = typed(loaded, key: "")
        if let mode = loaded[key: "mode"] {
            grant[key: "mode"]?.value = .string(ComposeValue(node: mode, offset: 0).fileMode)
        }
        return grant
    }

    // MARK: Resources

    /// The entries of a top-level section that the services use, with their full names.
    private func resources(in section: String, usedBy services: [JSONNode]) -> JSONNode? {
        let uses: [JSONNode] = services.flatMap { [$0[key: section], $0[key: "build"]?[key: section]] }.compactMap(
            \.self
        )
        let used: Set<String> = Set(
            uses.flatMap {
                $0.objectMembers?.map(\.name) ?? ($0.arrayElements ?? []).compactMap { $0[key: "source"]?.scalarText }
            }
        )
        var all: JSONNode = model.root[key: section] ?? model.root.with(.object([]))
        if section == "networks" { all.setDefault(.object([]), forKey: "default") }
        let kept: JSONNode = Located(all, path: "").mapMembers { name, entry in
            guard used.contains(name) else { return nil }
            var resource: JSONNode = typed(entry.node, key: "")
            let isExternal: Bool = resource[key: "external"]?.value == .bool(true)
            resource.setDefault(.string(isExternal ? name : "\(model.name)_\(name)"), forKey: "name")
            return resource
        }
        return kept.objectMembers?.isEmpty == false ? kept : nil
    }

    // MARK: Values

    /// Converts the scalars under a node, by the keys that they have.
    private func typed(_ node: JSONNode, key: String) -> JSONNode {
        let place: Located = Located(node, path: "")
        if node.arrayElements != nil { return place.mapItems { typed($0.node, key: key) } }
        guard node.objectMembers != nil else { return node.with(scalar(node, key: key) ?? node.value) }
        return place.mapMembers { name, member in
            if Self.dictionaries.contains(key) || key == "ssh" {
                return member.node.scalarText.map { member.node.with(.string(path($0, at: key))) } ?? member.node
            }
            if Self.collections.contains(key) { return typed(member.node, key: "") }
            if key == "ulimits" { return typed(member.node, key: "soft") }
            if key == "tmpfs", name == "mode",
                let mode = Int(ComposeValue(node: member.node, offset: 0).fileMode, radix: 8)
            {
                return member.node.with(.number("\(mode)"))
            }
            // A service's `restart` is a word, and "no" is not a flag there.
            let isPolicy: Bool = name == "restart" && node[key: "condition"] == nil
            return name.hasPrefix("x-") || isPolicy ? member.node : typed(member.node, key: name)
        }
    }

    private func scalar(_ node: JSONNode, key: String) -> JSONNode.Value? {
        guard let text = node.scalarText else { return nil }
        let value: ComposeValue = ComposeValue(node: node, offset: 0)
        if Self.flags.contains(key) { return value.flag.map { .bool($0) } }
        if Self.numbers.contains(key) {
            if let whole = text == "all" ? -1 : Int(text) { return .number("\(whole)") }
            return Double(text).flatMap { $0.isFinite ? .number(Int(exactly: $0)?.description ?? "\($0)") : nil }
        }
        if Self.sizes.contains(key) { return .string(value.bytes?.description ?? text) }
        if Self.durations.contains(key) { return GoDuration.parse(text).map { .string(GoDuration.format($0)) } }
        return Self.texts.contains(key) || Self.paths.contains(key) ? .string(path(text, at: key)) : nil
    }

    /// The loader starts each relative path with `./` or `../`.
    private func path(_ text: String, at key: String) -> String {
        let isRelative: Bool = Self.paths.contains(key) && [".", ".."].contains(text.prefix { $0 != "/" })
        return isRelative ? LexicalPath.absolute(text, in: model.directory) : text
    }
}
