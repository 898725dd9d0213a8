extension AppDecoder {
    /// Decodes entries such as `"./nginx.conf:/etc/nginx/nginx.conf:ro"`, or objects.
    ///
    /// - Parameter service: The service, whose mounts and volumes must not have the same destination as a file.
    mutating func files(_ fields: DocumentReader.Fields, of service: Service) -> [ServiceFile] {
        let places = reader.list(fields, "files", of: "files")
        guard withinLimit(places, fields, "files") else { return [] }
        var taken = Set((service.mounts.map(\.destination) + service.volumes.map(\.destination)).map(PathRule.normal))
        var files: [ServiceFile] = []
        for place in places {
            guard let file = file(place) else { continue }
            if !taken.insert(PathRule.normal(file.destination)).inserted {
                let message = "\(quoted(file.destination)) is already the destination of a mount, a volume or a file"
                reader.report(place.path, at: place.node.offset, message)
            }
            files.append(file)
        }
        return files
    }

    private mutating func file(_ place: DocumentReader.Place) -> ServiceFile? {
        guard let node = ServiceFile.longForm(of: place.node) else {
            let example = "a file such as \"./nginx.conf:/etc/nginx/nginx.conf:ro\""
            reader.expected(example, place.node, place.path)
            return nil
        }
        let hints = ["target": "use \"destination\""]
        guard let fields = reader.object(node, place.path, of: "a file", known: AppSchema.file.names, hints: hints)
        else { return nil }
        let content = fileContent(fields)
        let destination = destination(fields)
        var file = ServiceFile(content ?? .text(""), destination: destination ?? "")
        file.readOnly = reader.bool(fields, "read_only") ?? false
        file.mode = fileMode(fields)
        file.uid = reader.integer(fields, "uid", "a user id", in: 0...UInt64(UInt32.max - 1)).map { UInt32($0) }
        file.gid = reader.integer(fields, "gid", "a group id", in: 0...UInt64(UInt32.max - 1)).map { UInt32($0) }
        return content == nil || destination == nil ? nil : file
    }

    private mutating func fileContent(_ fields: DocumentReader.Fields) -> ServiceFile.Content? {
        let given = ["source", "content", "digest"].filter { fields.node($0) != nil }
        guard given.count == 1, let name = given.first else {
            reader.report(fields.path, at: fields.offset, "needs exactly one of \"source\", \"content\" and \"digest\"")
            return nil
        }
        guard let text = reader.string(fields, name) else { return nil }
        if name == "content" { return .text(text) }
        if name == "source", !text.isEmpty { return .source(text) }
        if text.isSHA256Digest { return .digest(text) }
        let expected = name == "source" ? "a path such as \"./nginx.conf\"" : "\"sha256:\" and 64 hexadecimal digits"
        reader.report(fields.path(name), at: fields.offset(name), "expected \(expected), not \(quoted(text))")
        return nil
    }

    /// The member `mode`: permissions as an octal string. A number is refused, because 440 could be octal or decimal.
    mutating func fileMode(_ fields: DocumentReader.Fields) -> UInt16? {
        guard let text = reader.string(fields, "mode") else { return nil }
        if text.first?.isNumber == true, let mode = UInt16(text, radix: 8), mode <= 0o777 { return mode }
        let message = "invalid file mode \(quoted(text)): use octal digits from \"0000\" to \"0777\""
        reader.report(fields.path("mode"), at: fields.offset("mode"), message)
        return nil
    }
}

extension ServiceFile {
    /// Expands `SOURCE:DESTINATION[:ro|:rw]` to an object. Returns nil for a malformed string, and other nodes unchanged.
    package static func longForm(of node: JSONNode) -> JSONNode? {
        guard case .string(let text) = node.value else { return node }
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard parts.count == 2 || parts.count == 3 && ["ro", "rw"].contains(parts[2]) else { return nil }
        let values: KeyValuePairs<String, JSONNode.Value> = [
            "source": .string(parts[0]), "destination": .string(parts[1]), "read_only": .bool(parts.last == "ro"),
        ]
        let members = values.map { JSONNode.Member($0, JSONNode($1, offset: node.offset), offset: node.offset) }
        return JSONNode(.object(members), offset: node.offset)
    }

    /// The file as an object of the app file.
    var node: JSONNode {
        var members: [JSONNode.Member] = []
        func add(_ name: String, _ value: JSONNode.Value?) {
            if let value { members.append(JSONNode.Member(name, JSONNode(value))) }
        }
        switch content {
        case .source(let path): add("source", .string(path))
        case .text(let text): add("content", .string(text))
        case .digest(let digest): add("digest", .string(digest))
        }
        add("destination", .string(destination))
        add("read_only", readOnly ? .bool(true) : nil)
        add("mode", mode.map { .string("0" + String($0, radix: 8)) })
        add("uid", uid.map { .number("\($0)") })
        add("gid", gid.map { .number("\($0)") })
        return JSONNode(.object(members))
    }
}

extension String {
    /// Whether this is `sha256:` and 64 hexadecimal digits.
    package var isSHA256Digest: Bool {
        hasPrefix("sha256:") && utf8.count == 71 && utf8.dropFirst(7).allSatisfy("0123456789abcdef".utf8.contains)
    }
}
