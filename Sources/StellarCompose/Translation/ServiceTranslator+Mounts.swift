import StellarCore

// Volumes, bind mounts, shipped files and secrets.
extension ServiceTranslator {
    mutating func mounts(_ value: ComposeValue) {
        for mount in value.items {
            diagnostics.check(
                mount,
                reads: ["type", "source", "target", "read_only", "bind", "volume", "tmpfs", "content", "x-stellar"],
                ignores: ["consistency", "is_directory", "isDirectory"]
            )
            if let bind = mount["bind"] {
                diagnostics.check(
                    bind,
                    reads: ["create_host_path", "propagation"],
                    ignores: ["selinux"],
                    lacks: ["recursive": "the mounts below the source are always included"]
                )
            }
            if let native = mount["x-stellar"] { diagnostics.check(native, reads: ["scope"]) }
            if let scope = mount["x-stellar"]?["scope"], scope.text != "app" || mount["type"]?.text != "bind" {
                diagnostics.refuse(
                    scope,
                    "must be app, on a bind mount; set a named volume's scope in the top-level \"volumes\""
                )
            }
            let source = mount["source"]?.text ?? ""
            guard checkSubpath(of: mount, from: source) else { continue }
            switch mount["type"]?.text {
            // Coolify's templates give a file's content in the mount.
            case _ where mount["content"] != nil: ship(mount.with(["content": mount["content"]?.asString]), as: mount)
            case "volume": volume(mount, named: source)
            case "bind": path(source, as: mount)
            case "tmpfs":
                if let tmpfs = mount["tmpfs"] { diagnostics.check(tmpfs, reads: ["size", "mode"]) }
                let size = mount["tmpfs"]?["size"].map { "size=\($0.bytes.map(String.init) ?? $0.text)" }
                let mode = mount["tmpfs"]?["mode"].map { "mode=\($0.fileMode)" }
                tmpfs(at: mount["target"]?.text ?? "", options: [size, mode].compactMap(\.self), from: mount)
            default: diagnostics.refuse(mount, "must have the type volume, bind or tmpfs")
            }
        }
    }

    /// Refuses a subpath of anything but a volume that Stellar manages. In a directory of the node or the project, a link could
    /// lead it anywhere.
    private mutating func checkSubpath(of mount: ComposeValue, from source: String) -> Bool {
        guard let subpath = mount["volume"]?["subpath"], !subpath.text.isEmpty else { return true }
        let isVolume: Bool = mount["type"]?.text == "volume" && mount["content"] == nil
        let device: String? = isVolume ? project.root["volumes"]?[source]?.boundDevice : nil
        guard !isVolume || device != nil else { return true }
        let directory: String? = device ?? (mount["type"]?.text == "bind" && mount["content"] == nil ? source : nil)
        let advice: String =
            directory.map { "use a bind mount with the source \(quoted("\($0)/\(subpath.text)")) instead" }
            ?? "remove it"
        let subject: String = isVolume ? "a volume that \"driver_opts\" bind to a path" : "this type of mount"
        diagnostics.refuse(subpath, "is not supported for \(subject); \(advice)")
        return false
    }

    mutating func tmpfs(_ value: ComposeValue) {
        for item in value.items {
            let parts = item.text.split(separator: ":", maxSplits: 1)
            let options = parts.dropFirst().flatMap { $0.split(separator: ",") }.map(String.init)
            tmpfs(at: String(parts.first ?? ""), options: options, from: item)
        }
    }

    private mutating func tmpfs(at path: String, options: [String], from value: ComposeValue) {
        // Docker's defaults.
        let flags = ["suid", "dev", "exec"].filter { !options.contains($0) && !options.contains("no\($0)") }
        let list = value.with(.array((flags.map { "no\($0)" } + options).map(value.with)))
        output.append(
            value.with(["type": value.with("tmpfs"), "destination": value.with(path), "options": list]),
            to: "mounts"
        )
    }

    // MARK: Volumes

    private mutating func volume(_ mount: ComposeValue, named source: String) {
        if let options = mount["volume"] {
            diagnostics.check(options, reads: ["subpath", "nocopy"], ignores: ["labels"])
        }
        guard !source.isEmpty else {
            let name = Name.suggestion(for: "\(service.key)-\(mount["target"]?.text ?? "")")
            project.unscopedVolumes.insert(name)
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
                let isAlias: Bool = project.fallbacks.aliases.contains { $0.name == name.text }
                let effect: String = isAlias ? "applies only within this project" : "has no effect"
                diagnostics.warn(name, "\(effect): the volume belongs to this app, and other projects cannot share it")
            }
            if let native = declaration["x-stellar"] { diagnostics.check(native, reads: ["scope"]) }
        } else if let declared = project.root["volumes"], declared.entry(source) == nil {
            diagnostics.warn(mount, "\(quoted(source)) is not in the top-level \"volumes\"; check its spelling")
        }
        let options = declaration?["driver_opts"]
        let network = "is not supported; mount the storage on the node, and use its path as a bind mount"
        if let driver = declaration?["driver"], !["local", ""].contains(driver.text) {
            diagnostics.refuse(driver, network)
        } else if let device = declaration?.boundDevice {
            path(device, as: mount.restricted(by: declaration))
        } else if let options, options.entries.contains(where: { !$0.text.isEmpty }) {
            diagnostics.refuse(options, network)
        } else {
            addVolume(
                Name.suggestion(for: source),
                for: source,
                as: mount,
                scope: declaration?["x-stellar"]?["scope"]?.node,
                extra: declaration?["external"].map { mount.with(["external": $0.with(.bool($0.flag != false))]) }
            )
        }
    }

    /// - Parameter source: the volume's name or path in the compose file.
    /// - Parameter extra: further members of the volume in the app file.
    private mutating func addVolume(
        _ name: String,
        for source: String,
        as mount: ComposeValue,
        scope stated: JSONNode?,
        extra: JSONNode? = nil
    ) {
        if let other = project.volumeSources.updateValue(source, forKey: name), other != source {
            return diagnostics.refuse(
                mount,
                "\(quoted(source)) and \(quoted(other)) would be the same volume; rename one"
            )
        }
        if !mount.isReadOnly, !isDeclaredShareable(mount) { exclusiveMounts.append(mount) }
        var scope = stated
        let replicas = replicaCount
        if scope == nil, runsOnEveryNode {
            scope = mount.with("replica")
            project.unscopedVolumes.insert(name)
        } else if scope == nil, replicas > 1, !mount.isReadOnly {
            return diagnostics.refuse(
                mount,
                "\(replicas) replicas would write to \(quoted(source)), which corrupts a database. Declare a named volume with "
                    + "x-stellar: {scope: app} to share it on one node, or {scope: replica} to give each replica its own"
            )
        } else if scope == nil, project.references.mountCounts[source, default: 0] > 1 {
            scope = mount.with("app")
        }
        var volume = mount.with([
            "name": mount.with(name), "destination": mount["target"]?.node, "read_only": mount.readOnlyNode,
            "subpath": mount["volume"]?["subpath"]?.node, "scope": scope,
            "nocopy": mount["volume"]?["nocopy"]?.flag == true ? mount.with(.bool(true)) : nil,
        ])
        if let extra { volume.merge(extra) }
        output.append(volume, to: "volumes")
    }

    private func isDeclaredShareable(_ mount: ComposeValue) -> Bool {
        (mount["x-stellar"] ?? project.root["volumes"]?[mount["source"]?.text ?? ""]?["x-stellar"])?["scope"]?.text
            == "app"
    }

    /// Lets two versions of the service run at once only if the file says that they can share each writable volume. The
    /// scope `app` in the app file does not show that, because any volume of several services gets it.
    mutating func checkUpdateOrder() {
        let order = output[key: "update"]?[key: "order"]?.scalarText?.replacing("-", with: "_")
        guard order == UpdatePolicy.Order.startFirst.rawValue, let mount = exclusiveMounts.first else { return }
        output[key: "update"]?[key: "order"] = nil
        let place =
            mount["type"]?.text == "bind" ? "this mount, in the long syntax" : "its entry in the top-level \"volumes\""
        diagnostics.warn(
            mount,
            "start-first has no effect, because two versions of \(service.key) would write to this volume at once. "
                + "If it holds no database, not even SQLite, add x-stellar: {scope: app} to \(place)"
        )
    }

    private var replicaCount: Int { (service["deploy"]?["replicas"] ?? service["scale"]).flatMap { Int($0.text) } ?? 1 }
    private var runsOnEveryNode: Bool { service["deploy"]?["mode"]?.text == "global" }

    // MARK: Paths

    private mutating func path(_ source: String, as mount: ComposeValue) {
        if let relative = project.projectPath(source) { return projectPath(relative, as: mount) }
        if let home = project.home, source.isPath(below: home) {
            diagnostics.warn(
                mount,
                "\(source) is a path on the node. To upload this machine's files, use a relative path"
            )
        }
        bind(source, as: mount)
    }

    private mutating func bind(_ source: String, as mount: ComposeValue) {
        guard !source.hasSuffix("/docker.sock") else {
            return diagnostics.refuse(
                mount,
                "nodes have no Docker socket; remove this mount if the service works without Docker's API",
                fix: mount.removal
            )
        }
        let options = (mount.isReadOnly ? ["ro"] : []) + [mount["bind"]?["propagation"]?.text].compactMap(\.self)
        // The kernel and the node's own services fill these paths, and a new directory could get in their way.
        let isSystemPath = (["/dev", "/lib", "/proc", "/sys"] + (mount.isReadOnly ? ["/run", "/var/run"] : []))
            .contains(where: source.isPath(atOrBelow:))
        let isOptional = Mount(source: source, destination: mount["target"]?.text ?? "").isOptional
        let creates = mount.createsSource && !source.hasKnownFileName && !isSystemPath && !isOptional
        let bind = mount.with([
            "source": mount.with(source), "destination": mount["target"]?.node,
            "options": options.isEmpty ? nil : mount.with(.array(options.map(mount.with))),
            "create": creates ? mount.with(.bool(true)) : nil,
        ])
        output.append(bind, to: "mounts")
    }

    /// A path in the project becomes a volume if any container can write to it. Otherwise it is content, which every node can get.
    private mutating func projectPath(_ source: String, as mount: ComposeValue) {
        let path = LexicalPath.absolute(source, in: project.directory)
        let (kind, target) = (
            runsOnEveryNode ? project.files.kind(of: path) : project.mountedKind(of: path), mount["target"]?.text ?? ""
        )
        let overlapping: [MountedPaths.Entry] = project.mountedPaths.overlapping(path)
        if kind == .other { return diagnostics.refuse(mount, "\(source) is not a regular file or a directory") }
        if kind == nil, mount["type"]?.text == "bind",
            !overlapping.contains(where: \.mount.createsSource)
        {
            return diagnostics.refuse(mount, "\(source) does not exist; create it, or remove the mount")
        }
        if !mount.isReadOnly, let twin = project.mountedPaths.twin(of: path) {
            let other = LexicalPath.relative(twin, to: project.directory)
            return diagnostics.refuse(
                mount,
                "\(source) and \(other) lead to the same files; use one of these paths for both"
            )
        }
        // Volumes are told apart by their paths, so the link would get a copy of its own.
        if let target = project.linkTarget(of: path),
            let other = project.mountedPaths.overlapping(target).first(where: {
                !mount.isReadOnly || !$0.mount.isReadOnly
            })
        {
            let (real, shared): (String, String) =
                (
                    LexicalPath.relative(target, to: project.directory),
                    LexicalPath.relative(other.path, to: project.directory)
                )
            return diagnostics.refuse(
                mount,
                "\(source) leads through a link to files that \(other.service) mounts as \(shared); mount \(real) instead"
            )
        }
        if runsOnEveryNode, !mount.isReadOnly {
            guard kind == nil || kind == .emptyDirectory else {
                return diagnostics.refuse(
                    mount,
                    "a global service cannot write to \(source); add :ro, or use a named volume"
                )
            }
            addVolume(Self.volumeName(for: source, isFile: false), for: source, as: mount, scope: nil)
        } else if !runsOnEveryNode, project.isWritable(path) {
            addSeededVolume(path, at: target, as: mount)
            // A path inside this one has its own volume, so mount that too, unless another mount covers its place.
            let targets = (service["volumes"]?.items ?? []).compactMap { $0["target"]?.text }.filter {
                $0.isPath(below: target)
            }
            for inner in Set(overlapping.map(\.path)).sorted()
            where inner.isPath(below: path) && project.isWritable(inner) {
                let place = LexicalPath.absolute(LexicalPath.relative(inner, to: path), in: target)
                guard !targets.contains(where: place.isPath(atOrBelow:)) else { continue }
                addSeededVolume(inner, at: place, as: mount)
                if mount.isReadOnly || project.mountedKind(of: inner) == .file { continue }
                diagnostics.warn(
                    mount,
                    "\(place) is a separate mount here, so files cannot be renamed or hard-linked into it. If \(service.key) does that, mount only \(source) in all services"
                )
            }
        } else {
            content(source, of: kind, as: mount)
        }
    }

    private mutating func content(_ source: String, of kind: ProjectFileKind?, as mount: ComposeValue) {
        let target = mount["target"]?.text ?? ""
        var volume = Volume(
            name: Self.volumeName(for: source, isFile: kind == .file),
            destination: target,
            readOnly: true,
            scope: .app
        )
        volume.source = source
        if kind == .file { volume.subpath = source.pathParts.last ?? "" }
        project.contentMounts.append(ContentMount(service: project.names.service(service.key), volume: volume))
        if kind == nil {
            diagnostics.warn(
                mount,
                "\(source) does not exist, so the container sees an empty directory, unless --from-docker copies it"
            )
            tmpfs(at: target, options: ["ro"], from: mount)
        } else if project.files.exceedsUploadLimit(LexicalPath.absolute(source, in: project.directory)) {
            let image = mount.with([
                "type": mount.with(Mount.contentType), "source": mount.with(source),
                "destination": mount["target"]?.node,
            ])
            output.append(image, to: "mounts")
        } else {
            ship(mount.with(["source": mount.with(source)]), as: mount)
        }
    }

    private mutating func addSeededVolume(_ path: String, at target: String, as mount: ComposeValue) {
        let source = LexicalPath.relative(path, to: project.directory)
        let kind = project.mountedKind(of: path)
        let name = Self.volumeName(for: source, isFile: kind == .file)
        let users: [MountedPaths.Entry] = project.mountedPaths.containing(path)
        let services = Set(users.map(\.service)).sorted()
        let isShared = services.count > 1 || replicaCount > 1 || isDeclaredShareable(mount)
        if project.volumeSources[name] == nil {
            if kind != project.files.kind(of: path) { missingFile(source, as: mount, isShared: isShared) }
            diagnostics.note(
                "\(source) is stored in a volume named \(quoted(name)), so \(services.joined(separator: services.count > 2 ? ", " : " and ")) must stay on one node"
            )
        }
        let extra = mount.with([
            "source": mount.with(source), "destination": mount.with(target),
            "subpath": kind == .file ? path.pathParts.last.map(mount.with) : nil,
        ])
        addVolume(
            name,
            for: source,
            as: mount,
            scope: isShared || kind == .file ? mount.with("app") : nil,
            extra: extra
        )
    }

    /// A directory in place of a database would hide that the data is missing.
    private mutating func missingFile(_ source: String, as mount: ComposeValue, isShared: Bool) {
        guard mount.createsSource, !source.contains(/(db|\.sqlite3?)$/) else {
            return diagnostics.warn(mount, "\(source) does not exist here, so the cluster must already have it")
        }
        project.fallbacks.directories[Self.volumeName(for: source, isFile: true)] = (
            Self.volumeName(for: source, isFile: false), isShared
        )
        diagnostics.warn(
            mount,
            "\(source) does not exist here. Unless the cluster has the file, it becomes a directory, as on Docker"
        )
    }

    private static func volumeName(for source: String, isFile: Bool) -> String {
        let name = Name.suggestion(for: "\(isFile ? "file" : "dir")-\(source)")
        let isDistinct = source.hasPrefix("./") && source.allSatisfy(\.isASCII) && source.count < 50
        return isDistinct ? name : Name.suggestion(for: "\(name.prefix(50))-\(fingerprint(of: source).suffix(6))")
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
        if let found = project.root[section]?.entry(name) { return found }
        diagnostics.refuse(use, "\(quoted(name)) is not declared; add it to the top-level \"\(section)\"")
        return nil
    }
}

extension ProjectTranslator {
    /// The relative form of a mount's source; nil for a path on the node.
    fileprivate func projectPath(_ source: String) -> String? {
        let path = LexicalPath.absolute(source, in: directory)
        guard source.isAbsolutePath else { return LexicalPath.relative(path, to: directory) }
        // The shell's $PWD can reach the project through a symbolic link.
        let parents = sequence(first: path) { LexicalPath.parent(of: $0) }.prefix { $0 != "/" }
        guard let real = files.realPath(of: directory) else { return nil }
        return parents.first { files.realPath(of: $0) == real }.map { LexicalPath.relative(path, to: $0) }
    }

    /// The place in the project that a path reaches through a symbolic link; nil if it has none, or leaves the project.
    fileprivate func linkTarget(of path: String) -> String? {
        guard let real = files.realPath(of: path), real != path, let top = files.realPath(of: directory),
            real.isPath(atOrBelow: top)
        else { return nil }
        let target: String = LexicalPath.absolute(LexicalPath.relative(real, to: top), in: directory)
        return target == path ? nil : target
    }

    /// This includes inactive profiles, so that a directory remains a volume while the service that fills it is left out.
    func findMountedPaths() -> [MountedPaths.Entry] {
        (services + declaredServices).flatMap { service in
            (service["volumes"]?.items ?? []).compactMap { mount in
                guard let source = mount["source"]?.text, mount["content"] == nil else { return nil }
                let path = mount["type"]?.text == "bind" ? source : root["volumes"]?[source]?.boundDevice
                return path.flatMap(projectPath).map {
                    MountedPaths.Entry(
                        path: LexicalPath.absolute($0, in: directory),
                        service: service.key,
                        mount: mount.restricted(by: root["volumes"]?[source])
                    )
                }
            }
        }
    }

    /// Whether a mounted path is a file or a directory. A missing path counts as a file if it is mounted writable and named
    /// like one, because a fresh clone lacks data files such as `./app.db`. Any other missing path gives nil.
    fileprivate func mountedKind(of path: String) -> ProjectFileKind? {
        let isWritten = mountedPaths.at(path).contains { !$0.mount.isReadOnly && $0.mount["type"]?.text == "bind" }
        return files.kind(of: path) ?? (isWritten && path.looksLikeFile ? .file : nil)
    }

    /// Whether a container can write to a path or to anything in it.
    fileprivate func isWritable(_ path: String) -> Bool {
        mountedPaths.overlapping(path).contains { !$0.mount.isReadOnly }
    }
}

extension String {
    private static let fileEndings: Set<Substring> = Set(
        """
        cer cf cfg cnf conf config crt css csv db env hcl html ini jar jks js json key list log lua p12 pem pfx php pid \
        properties pub py rb rc rules service sh sock sql sqlite sqlite3 template toml tpl txt xml yaml yml
        """.split(separator: " ")
    )

    /// Whether a path on the node surely names a file. A directory may have any other ending, such as a domain's.
    fileprivate var hasKnownFileName: Bool {
        looksLikeFile && (hasSuffix("file") || Self.fileEndings.contains(lowercased().split(separator: ".").last ?? ""))
    }

    fileprivate var looksLikeFile: Bool {
        // A regular expression would be compiled for each mount.
        let name: String = pathParts.last ?? ""
        guard !hasSuffix("/") else { return false }
        let stem: Substring = name.dropLast(4)
        let capital: Substring.Index? = stem.lastIndex { !("a"..."z").contains($0) }
        if name.hasSuffix("file"), let capital, stem[capital].isUppercase, stem[capital...].count > 1 { return true }
        guard let dot = name.lastIndex(of: "."), let before = name[..<dot].last, before != "." else { return false }
        let ending: Substring = name[dot...].dropFirst()
        return (2...10).contains(ending.count) && ending.first?.isLetter == true
            && ending.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) }
            && !["com", "org", "net", "io"].contains(ending)
    }
}

extension ComposeValue {
    /// The path behind a volume whose `driver_opts` make it a bind mount.
    fileprivate var boundDevice: String? {
        self["driver_opts"].flatMap { $0["o"]?.text.contains("bind") == true ? $0["device"]?.text : nil }
    }

    /// This mount, made read-only if the `driver_opts` of its volume say so.
    fileprivate func restricted(by volume: ComposeValue?) -> ComposeValue {
        guard volume?["driver_opts"]?["o"]?.text.split(separator: ",").contains("ro") == true else { return self }
        var node = node
        node[key: "read_only"] = with(.bool(true))
        return ComposeValue(node: node, path: path, offset: offset)
    }

    fileprivate var isReadOnly: Bool { self["read_only"]?.flag == true }

    fileprivate var readOnlyNode: JSONNode? { isReadOnly ? with(.bool(true)) : nil }

    /// Whether Docker creates a directory if the source of this bind mount is missing, as it does for the short syntax.
    fileprivate var createsSource: Bool { self["bind"]?["create_host_path"]?.flag == true }

    /// File permissions in octal. YAML reads `0440` and `0o440` as octal, and `288` as decimal.
    var fileMode: String {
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
