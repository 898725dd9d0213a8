extension AppDecoder {
    mutating func mounts(_ fields: DocumentReader.Fields) -> [Mount] {
        let places = limitedList(fields, "mounts", of: "mounts")
        var taken: [String: String] = [:]
        return places.compactMap { mount($0, &taken) }
    }

    /// - Parameter taken: the destinations of earlier mounts, each with the path of its mount in the document.
    private mutating func mount(_ place: DocumentReader.Place, _ taken: inout [String: String]) -> Mount? {
        let hints = ["target": "use \"destination\"", "read_only": "use \"options\": [\"ro\"]"]
        guard let fields = object(place, of: "a mount", schema: AppSchema.mount, hints: hints) else { return nil }
        let type = type(fields)
        let source = source(fields, type: type)
        let destination = destination(fields)
        if let destination {
            let key = PathRule.normal(destination)
            if let first = taken[key] {
                let message = "\(quoted(destination)) is already the destination of \(first); use another path"
                report("destination", of: fields, message)
            } else {
                taken[key] = place.path
            }
        }
        let options = options(fields, isBind: type == "bind")
        let creates = reader.bool(fields, "create") ?? false
        if creates, let type, type != "bind" {
            report("create", of: fields, "applies only to bind mounts, not to \(type)")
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
            report("source", of: fields, message)
        }
        if !mount.options.isEmpty {
            report("options", of: fields, "does not apply to content mounts, which are always read-only")
        }
    }

    /// Decodes the mount type, which defaults to `bind`.
    private mutating func type(_ fields: DocumentReader.Fields) -> String? {
        guard let text = stringOrEmpty(fields, "type") else { return nil }
        if text.isEmpty { return "bind" }
        guard Mount.knownTypes.contains(text) else {
            let message = "invalid mount type \(quoted(text)): use one of \(Mount.knownTypes.joined(separator: ", "))"
            report("type", of: fields, message)
            return nil
        }
        return text
    }

    private mutating func source(_ fields: DocumentReader.Fields, type: String?) -> String? {
        guard let text = stringOrEmpty(fields, "source") else { return nil }
        guard type == "bind" else { return text.isEmpty ? type : text }
        if text.isEmpty {
            report("source", of: fields, "is missing; set the path on the node, such as \"/srv/data\"")
            return nil
        }
        if let problem = PathRule.problem(with: text) {
            report("source", of: fields, problem)
            return nil
        }
        return text
    }

    mutating func destination(_ fields: DocumentReader.Fields) -> String? {
        guard fields.node("destination") != nil else {
            report("destination", of: fields, "is missing; set the path in the container, such as \"/data\"")
            return nil
        }
        guard let text = reader.string(fields, "destination") else { return nil }
        let problem =
            PathRule.normal(text) == "/" && text.hasPrefix("/")
            ? "\"/\" is the image's root file system; use a path below it" : PathRule.problem(with: text)
        if let problem {
            report("destination", of: fields, problem)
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
                report(place, "invalid mount option \(quoted(text)): write each option as its own string")
            } else if isBind, !Self.bindOptions.contains(text) {
                report(place, "invalid bind mount option \(quoted(text)); for a read-only mount, use \"ro\"")
            } else if !isBind, Mount.operations.contains(text) {
                let message =
                    "invalid option \(quoted(text)) for this mount type; to mount a host directory, use type \"bind\""
                report(place, message)
            } else if let other = options.first(where: { opposites[text] == $0 || opposites[$0] == text }) {
                report(place, "\(quoted(text)) contradicts \(quoted(other)); keep one")
            } else {
                options.append(text)
            }
        }
        return options
    }
}
