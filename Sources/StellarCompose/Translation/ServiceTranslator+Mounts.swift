import StellarCore

// Volumes, bind mounts, shipped files and secrets.
extension ServiceTranslator {
    mutating func mounts(_ value: ComposeValue) {
        for mount in value.items {
            diagnostics.check(
                mount,
                reads: ["type", "source", "target", "read_only", "bind", "volume", "tmpfs", "content"],
                ignores: ["consistency", "is_directory", "isDirectory"]
            )
            if let bind = mount["bind"] {
                diagnostics.check(bind, reads: ["create_host_path", "propagation"], ignores: ["selinux", "recursive"])
            }
            let source = mount["source"]?.text ?? ""
            switch mount["type"]?.text {
            // Coolify's templates give a file's content in the mount.
            case _ where mount["content"] != nil: ship(mount.with(["content": mount["content"]?.asString]), as: mount)
            case "volume": volume(mount, named: source)
            case "bind" where source.hasPrefix("/"): bind(source, as: mount)
            case "bind": projectPath(source, as: mount)
            case "tmpfs":
                if let tmpfs = mount["tmpfs"] { diagnostics.check(tmpfs, reads: ["size", "mode"]) }
                let size = mount["tmpfs"]?["size"].map { "size=\($0.bytes.map(String.init) ?? $0.text)" }
                let mode = mount["tmpfs"]?["mode"].map { "mode=\($0.fileMode)" }
                tmpfs(at: mount["target"]?.text ?? "", options: [size, mode].compactMap(\.self), from: mount)
            default: diagnostics.refuse(mount, "must have the type volume, bind or tmpfs")
            }
        }
    }

    mutating func tmpfs(_ value: ComposeValue) {
        for item in value.items {
            let parts = item.text.split(separator: ":", maxSplits: 1)
            let options = parts.dropFirst().flatMap { $0.split(separator: ",") }.map(String.init)
            tmpfs(at: String(parts.first ?? ""), options: options, from: item)
        }
    }

    private mutating func tmpfs(at path: String, options: [String], from value: ComposeValue) {
        let list = options.isEmpty ? nil : value.with(.array(options.map(value.with)))
        output.append(
            value.with(["type": value.with("tmpfs"), "destination": value.with(path), "options": list]),
            to: "mounts"
        )
    }

    // MARK: Volumes

    private mutating func volume(_ mount: ComposeValue, named source: String) {
        if let options = mount["volume"] {
            diagnostics.check(options, reads: ["subpath"], ignores: ["nocopy", "labels"])
        }
        guard !source.isEmpty else {
            let name = Name.suggestion(for: "\(service.key)-\(mount["target"]?.text ?? "")")
            return addVolume(name, for: "\(service.key):\(name)", as: mount, scope: mount.with("replica"))
        }
        let declaration = project.root["volumes"]?[source]
        if let declaration {
            diagnostics.check(
                declaration,
                reads: ["driver", "driver_opts", "external", "name", "x-stellar"],
                ignores: ["labels"]
            )
            if let name = declaration["name"], declaration["external"] == nil {
                diagnostics.warn(
                    name,
                    "has no effect: the volume belongs to this app, and other projects cannot share it"
                )
            }
            if let native = declaration["x-stellar"] { diagnostics.check(native, reads: ["scope"]) }
        } else if let declared = project.root["volumes"]?.entries, !declared.contains(where: { $0.key == source }) {
            diagnostics.warn(mount, "\(quoted(source)) is not in the top-level \"volumes\"; check its spelling")
        }
        let options = declaration?["driver_opts"]
        let network = "is not supported; mount the storage on the node, and use its path as a bind mount"
        if let external = declaration?["external"], external.flag != false {
            let remedy = "remove it, deploy, and then load the existing data with sctl volumes restore"
            diagnostics.refuse(external, "is not supported, because each volume belongs to one app; \(remedy)")
        } else if let driver = declaration?["driver"], !["local", ""].contains(driver.text) {
            diagnostics.refuse(driver, network)
        } else if let device = options?["device"], options?["o"]?.text.contains("bind") == true {
            device.text.hasPrefix("/") ? bind(device.text, as: mount) : projectPath(device.text, as: mount)
        } else if let options, options.entries.contains(where: { !$0.text.isEmpty }) {
            diagnostics.refuse(options, network)
        } else {
            addVolume(
                Name.suggestion(for: source),
                for: source,
                as: mount,
                scope: declaration?["x-stellar"]?["scope"]?.node
            )
        }
    }

    /// - Parameter source: the volume's name or path in the compose file.
    private mutating func addVolume(_ name: String, for source: String, as mount: ComposeValue, scope stated: JSONNode?)
    {
        if let other = project.volumeSources.updateValue(source, forKey: name), other != source {
            return diagnostics.refuse(
                mount,
                "\(quoted(source)) and \(quoted(other)) would be the same volume; rename one"
            )
        }
        var scope = stated
        let replicas = (service["deploy"]?["replicas"] ?? service["scale"]).flatMap { Int($0.text) } ?? 1
        if scope == nil, service["deploy"]?["mode"]?.text == "global" {
            scope = mount.with("replica")
        } else if scope == nil, replicas > 1, !mount.isReadOnly {
            return diagnostics.refuse(
                mount,
                "\(replicas) replicas would write to \(quoted(source)), which corrupts a database. Declare a named volume with "
                    + "x-stellar: {scope: app} to share it on one node, or {scope: replica} to give each replica its own"
            )
        } else if scope == nil, project.services.count(where: { $0.mounts(source) }) > 1 {
            scope = mount.with("app")
        }
        let volume = mount.with([
            "name": mount.with(name), "destination": mount["target"]?.node, "read_only": mount.readOnlyNode,
            "subpath": mount["volume"]?["subpath"]?.node, "scope": scope,
        ])
        output.append(volume, to: "volumes")
    }

    // MARK: Paths

    private mutating func bind(_ source: String, as mount: ComposeValue) {
        guard !source.hasSuffix("/docker.sock") else {
            return diagnostics.refuse(
                mount,
                "nodes have no Docker socket; remove this mount if the service works without Docker's API"
            )
        }
        let options = (mount.isReadOnly ? ["ro"] : []) + [mount["bind"]?["propagation"]?.text].compactMap(\.self)
        let isSystemPath = ["/dev", "/etc", "/lib", "/proc", "/run", "/sys", "/var/run"].contains {
            (source + "/").hasPrefix($0 + "/")
        }
        let bind = mount.with([
            "source": mount.with(source), "destination": mount["target"]?.node,
            "options": options.isEmpty ? nil : mount.with(.array(options.map(mount.with))),
            "create": mount.createsDirectory(source) && !isSystemPath ? mount.with(.bool(true)) : nil,
        ])
        output.append(bind, to: "mounts")
    }

    /// A path in the project becomes a volume if it is a place for data, and is shipped if it has content.
    private mutating func projectPath(_ source: String, as mount: ComposeValue) {
        let name = Name.suggestion(for: "dir-\(source)")
        let kind = project.files.kind(of: LexicalPath.absolute(source, in: project.directory))
        // A service may read a directory that another one fills.
        let isFilled = project.services.contains { service in
            service["volumes"]?.items.contains { $0["source"]?.text == source && $0.createsDirectory(source) } == true
        }
        if project.existingVolumes.contains(name) || kind == nil && isFilled || kind == .emptyDirectory {
            let paths = project.volumeSources.values
            if let other = paths.sorted().first(where: { $0.hasPrefix(source + "/") || source.hasPrefix($0 + "/") }) {
                return diagnostics.refuse(
                    mount,
                    "\(source) and \(other) would be separate volumes, although one contains the other; use named volumes"
                )
            }
            if project.volumeSources[name] == nil { diagnostics.note("\(source) is stored in the volume \(name)") }
            return addVolume(name, for: source, as: mount, scope: nil)
        }
        let target = mount["target"]?.text ?? ""
        let remedy = "use a named volume, and load existing data with sctl volumes restore"
        switch kind {
        case nil where mount.isMissingDirectory(source):
            diagnostics.warn(mount, "\(source) does not exist, so the container sees an empty directory")
            return tmpfs(at: target, options: ["ro"], from: mount)
        case nil: return diagnostics.refuse(mount, "\(source) does not exist; create it, or remove the mount")
        case .other: return diagnostics.refuse(mount, "\(source) is not a regular file or a directory")
        case .directory, .file, .emptyDirectory: break
        }
        if kind == .directory { project.shipsDirectories = true }
        if !mount.isReadOnly {
            guard !holdsData(source, isFile: kind == .file, mountedAt: target) else {
                let advice = kind == .file ? "put its directory on a named volume" : remedy
                return diagnostics.refuse(
                    mount,
                    "\(source) seems to hold the service's data, which an update would reset. If so, \(advice). If not, add :ro"
                )
            }
            diagnostics.warn(
                mount,
                "the container gets a copy of \(source), and anything it writes there is lost on the next update. If it only reads it, add :ro"
            )
        }
        ship(mount.with(["source": mount.with(source)]), as: mount)
    }

    /// Whether a path in the project looks like a database or another place that the service writes its data to.
    private func holdsData(_ source: String, isFile: Bool, mountedAt target: String) -> Bool {
        guard !isFile else { return target.contains(/(\.(db|sqlite3?|rdb|aof)|\/acme\.json)$/) }
        let path = LexicalPath.absolute(source, in: project.directory)
        // PostgreSQL, MySQL, MongoDB and Redis.
        let markers = ["PG_VERSION", "ibdata1", "WiredTiger", "dump.rdb"]
        return target.contains(/^\/(var\/lib\/|bitnami\/|data$|data\/db$)/)
            || markers.contains { project.files.kind(of: "\(path)/\($0)") != nil }
    }

    private mutating func ship(_ file: JSONNode, as mount: ComposeValue) {
        var file = file
        file.merge(mount.with(["destination": mount["target"]?.node, "read_only": mount.readOnlyNode]))
        output.append(file, to: "files")
    }

    // MARK: Configs and secrets

    mutating func configs(_ value: ComposeValue) {
        for use in value.items {
            guard let config = declaration(of: use, in: "configs") else { continue }
            diagnostics.check(
                config,
                reads: ["file", "content", "environment", "external"],
                ignores: ["name", "labels"]
            )
            guard config["file"] != nil || config["content"] != nil else {
                diagnostics.refuse(config, "needs a \"file\" or \"content\"; external configs are not supported")
                continue
            }
            var file = use.with([
                "source": config["file"]?.node, "content": config["content"]?.asString,
                "read_only": use.with(.bool(true)),
            ])
            file.merge(use.placement(named: config.key, in: ""))
            output.append(file, to: "files")
        }
    }

    mutating func secrets(_ value: ComposeValue) {
        for use in value.items {
            guard let declaration = declaration(of: use, in: "secrets") else { continue }
            let external = declaration["external"]?.flag == true ? declaration["name"]?.text : nil
            var secret = use.with(["name": use.with(external ?? declaration.key)])
            secret.merge(use.placement(named: declaration.key, in: "/run/secrets"))
            output.append(secret, to: "secrets")
        }
    }

    private mutating func declaration(of use: ComposeValue, in section: String) -> ComposeValue? {
        diagnostics.check(use, reads: ["source", "target", "uid", "gid", "mode"])
        let name = use["source"]?.text ?? ""
        if let found = project.root[section]?.entries.first(where: { $0.key == name }) { return found }
        diagnostics.refuse(use, "\(quoted(name)) is not declared; add it to the top-level \"\(section)\"")
        return nil
    }
}

extension ComposeValue {
    fileprivate var isReadOnly: Bool { self["read_only"]?.flag == true }

    fileprivate var readOnlyNode: JSONNode? { isReadOnly ? with(.bool(true)) : nil }

    /// Whether a service mounts a volume or path.
    fileprivate func mounts(_ source: String) -> Bool {
        self["volumes"]?.items.contains { $0["source"]?.text == source } == true
    }

    /// Whether a missing `source` of this bind mount stands for a directory. Docker creates one for every mount in the short
    /// syntax, but that hides a mistake if the name is that of a file.
    fileprivate func isMissingDirectory(_ source: String) -> Bool {
        let isFileName = source.firstMatch(of: /([^.\/]\.[A-Za-z][A-Za-z0-9]{1,9}|[A-Z][a-z]+file)$/) != nil
        return self["bind"]?["create_host_path"]?.flag == true && !isFileName
    }

    /// Whether a missing `source` of this bind mount is a place for the service's data.
    fileprivate func createsDirectory(_ source: String) -> Bool { isMissingDirectory(source) && !isReadOnly }

    /// File permissions in octal. YAML reads `0440` and `0o440` as octal, and `288` as decimal.
    fileprivate var fileMode: String {
        guard case .number(let digits) = node.value, let mode = Int(digits) else {
            return text.replacing("0o", with: "0")
        }
        return "0" + String(mode, radix: 8)
    }

    /// The destination, owner and mode of a config or secret. A relative target is in `directory`.
    fileprivate func placement(named name: String, in directory: String) -> JSONNode {
        let target = self["target"]?.text ?? name
        return with([
            "destination": with(target.hasPrefix("/") ? target : "\(directory)/\(target)"),
            "mode": self["mode"].map { $0.with($0.fileMode) }, "uid": self["uid"]?.asNumber,
            "gid": self["gid"]?.asNumber,
        ])
    }
}
