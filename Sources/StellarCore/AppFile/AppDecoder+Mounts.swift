extension AppDecoder {
    mutating func mounts(_ fields: DocumentReader.Fields) -> [Mount] {
        let places = reader.list(fields, "mounts", of: "mounts")
        guard withinLimit(places, fields, "mounts") else { return [] }
        var mounts: [Mount] = []
        var taken: [String: String] = [:]
        for place in places {
            if let mount = mount(place, &taken) { mounts.append(mount) }
        }
        return mounts
    }

    /// - Parameter taken: the destinations of earlier mounts, each with the path of its mount in the document.
    private mutating func mount(_ place: DocumentReader.Place, _ taken: inout [String: String]) -> Mount? {
        let known = AppSchema.mount.names
        let hints = ["target": "use \"destination\"", "read_only": "use \"options\": [\"ro\"]"]
        guard let fields = reader.object(place.node, place.path, of: "a mount", known: known, hints: hints) else {
            return nil
        }
        let type = type(fields)
        let source = source(fields, type: type)
        let destination = destination(fields)
        if let destination {
            let key = PathRule.normal(destination)
            if let first = taken[key] {
                let message = "\(quoted(destination)) is already the destination of \(first); use another path"
                reader.report(fields.path("destination"), at: fields.offset("destination"), message)
            } else {
                taken[key] = place.path
            }
        }
        let options = options(fields, isBind: type == "bind")
        let creates = reader.bool(fields, "create") ?? false
        if creates, let type, type != "bind" {
            reader.report(
                fields.path("create"),
                at: fields.offset("create"),
                "applies only to bind mounts, not to \(type)"
            )
        }
        guard let type, let source, let destination else { return nil }
        let mount = Mount(
            type: type,
            source: source,
            destination: destination,
            options: options,
            createsSource: creates
        )
        if type == Mount.contentType { checkContent(mount, fields) }
        return mount
    }

    private mutating func checkContent(_ mount: Mount, _ fields: DocumentReader.Fields) {
        if mount.contentPath == nil, mount.contentImage == nil {
            let message = "must be a path in the project, such as \"./site\", or a pushed image with its digest"
            reader.report(fields.path("source"), at: fields.offset("source"), message)
        }
        if !mount.options.isEmpty {
            let message = "does not apply to content mounts, which are always read-only"
            reader.report(fields.path("options"), at: fields.offset("options"), message)
        }
    }

    /// Decodes the mount type, which defaults to `bind`.
    private mutating func type(_ fields: DocumentReader.Fields) -> String? {
        guard fields.node("type") != nil else { return "bind" }
        guard let text = reader.string(fields, "type") else { return nil }
        if text.isEmpty { return "bind" }
        guard Mount.knownTypes.contains(text) else {
            let message = "invalid mount type \(quoted(text)): use one of \(Mount.knownTypes.joined(separator: ", "))"
            reader.report(fields.path("type"), at: fields.offset("type"), message)
            return nil
        }
        return text
    }

    private mutating func source(_ fields: DocumentReader.Fields, type: String?) -> String? {
        let text: String
        if fields.node("source") != nil {
            guard let given = reader.string(fields, "source") else { return nil }
            text = given
        } else {
            text = ""
        }
        guard type == "bind" else { return text.isEmpty ? type : text }
        if text.isEmpty {
            let message = "is missing; set the path on the node, such as \"/srv/data\""
            reader.report(fields.path("source"), at: fields.offset("source"), message)
            return nil
        }
        if let problem = PathRule.problem(with: text) {
            reader.report(fields.path("source"), at: fields.offset("source"), problem)
            return nil
        }
        return text
    }

    mutating func destination(_ fields: DocumentReader.Fields) -> String? {
        guard fields.node("destination") != nil else {
            let message = "is missing; set the path in the container, such as \"/data\""
            reader.report(fields.path("destination"), at: fields.offset("destination"), message)
            return nil
        }
        guard let text = reader.string(fields, "destination") else { return nil }
        let problem =
            PathRule.normal(text) == "/" && text.hasPrefix("/")
            ? "\"/\" is the image's root file system; use a path below it" : PathRule.problem(with: text)
        if let problem {
            reader.report(fields.path("destination"), at: fields.offset("destination"), problem)
            return nil
        }
        return text
    }

    /// The bind mount options that runc supports: mount(2), mount_setattr(2) and propagation flags. runc silently
    /// ignores any other option, such as a misspelled `ro`.
    private static let bindOptions: Set<String> = [
        "ro", "rw", "exec", "noexec", "suid", "nosuid", "dev", "nodev", "atime", "noatime", "diratime", "nodiratime",
        "relatime", "norelatime", "strictatime", "nostrictatime", "symfollow", "nosymfollow", "rro", "rrw", "rexec",
        "rnoexec", "rsuid", "rnosuid", "rdev", "rnodev", "ratime", "rnoatime", "rrelatime", "rnorelatime",
        "rstrictatime",
        "rnostrictatime", "bind", "rbind", "private", "rprivate", "shared", "rshared", "slave", "rslave", "unbindable",
        "runbindable",
    ]

    /// Decodes mount(8) options, one per string. Reports contradictory options and unknown bind mount options. The
    /// kernel validates the options of other file systems.
    private mutating func options(_ fields: DocumentReader.Fields, isBind: Bool) -> [String] {
        let opposites = ["ro": "rw", "rw": "ro", "noexec": "exec", "nosuid": "suid", "nodev": "dev"]
        var options: [String] = []
        for (given, place) in limitedStrings(fields, "options") {
            // Docker spells it "readonly".
            let text = given == "readonly" ? "ro" : given
            if text.isEmpty || text.contains(where: { $0 == "," || $0.isWhitespace }) {
                let message = "invalid mount option \(quoted(text)): write each option as its own string"
                reader.report(place.path, at: place.node.offset, message)
            } else if isBind, !Self.bindOptions.contains(text) {
                let message = "invalid bind mount option \(quoted(text)); for a read-only mount, use \"ro\""
                reader.report(place.path, at: place.node.offset, message)
            } else if !isBind, Mount.operations.contains(text) {
                let message =
                    "invalid option \(quoted(text)) for this mount type; to mount a host directory, use type \"bind\""
                reader.report(place.path, at: place.node.offset, message)
            } else if let other = options.first(where: { opposites[text] == $0 || opposites[$0] == text }) {
                let message = "\(quoted(text)) contradicts \(quoted(other)); keep one"
                reader.report(place.path, at: place.node.offset, message)
            } else {
                options.append(text)
            }
        }
        return options
    }
}
