extension AppDecoder {
    mutating func mounts(_ fields: DocumentReader.Fields) -> [Mount] {
        let places = limitedList(fields, "mounts", of: "mounts")
        // The path in the document of the first mount at each destination.
        var taken: [String: String] = [:]
        return places.compactMap { place in
            Mount.table.decode(place, with: &self) { decoder, mount, fields in
                guard !mount.destination.isEmpty else { return }
                let key: String = PathRule.normal(mount.destination)
                guard let first = taken[key] else { return taken[key] = place.path }
                let message: String =
                    "\(quoted(mount.destination)) is already the destination of \(first); use another path"
                decoder.report("destination", of: fields, message)
            }
        }
    }

    /// Decodes the mount type, which defaults to `bind`.
    mutating func mountType(_ fields: DocumentReader.Fields) -> String? {
        guard let text = stringOrEmpty(fields, "type") else { return nil }
        if text.isEmpty { return "bind" }
        guard Mount.knownTypes.contains(text) else {
            let message = "invalid mount type \(quoted(text)): use one of \(Mount.knownTypes.joined(separator: ", "))"
            report("type", of: fields, message)
            return nil
        }
        return text
    }

    mutating func mountSource(_ fields: DocumentReader.Fields, type: String) -> String? {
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
    mutating func mountOptions(_ fields: DocumentReader.Fields, isBind: Bool) -> [String] {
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
