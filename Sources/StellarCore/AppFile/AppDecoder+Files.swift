extension AppDecoder {
    /// Decodes entries such as `"./nginx.conf:/etc/nginx/nginx.conf:ro"`, or objects.
    ///
    /// - Parameter service: The service, whose mounts and volumes must not have the same destination as a file.
    mutating func files(_ fields: DocumentReader.Fields, of service: Service) -> [ServiceFile] {
        let places = limitedList(fields, "files", of: "files")
        var taken = Set((service.mounts.map(\.destination) + service.volumes.map(\.destination)).map(PathRule.normal))
        var files: [ServiceFile] = []
        for place in places {
            guard let file = file(place) else { continue }
            if !taken.insert(PathRule.normal(file.destination)).inserted {
                report(place, "\(quoted(file.destination)) is already the destination of a mount, a volume or a file")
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
        file.uid = ownerID(fields, "uid", "a user id")
        file.gid = ownerID(fields, "gid", "a group id")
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
        report(name, of: fields, "expected \(expected), not \(quoted(text))")
        return nil
    }

    /// The member `mode`: permissions as an octal string. A number is refused, because 440 could be octal or decimal.
    mutating func fileMode(_ fields: DocumentReader.Fields) -> UInt16? {
        guard let text = reader.string(fields, "mode") else { return nil }
        if text.first?.isNumber == true, let mode = UInt16(text, radix: 8), mode <= 0o777 { return mode }
        report("mode", of: fields, "invalid file mode \(quoted(text)): use octal digits from \"0000\" to \"0777\"")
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
        var members = ObjectBuilder()
        switch content {
        case .source(let path): members.add("source", .string(path))
        case .text(let text): members.add("content", .string(text))
        case .digest(let digest): members.add("digest", .string(digest))
        }
        members.add("destination", .string(destination))
        if readOnly { members.add("read_only", .bool(true)) }
        if let mode { members.add("mode", .string("0" + String(mode, radix: 8))) }
        if let uid { members.add("uid", .number("\(uid)")) }
        if let gid { members.add("gid", .number("\(gid)")) }
        return members.node
    }
}

extension String {
    /// Whether this is `sha256:` and 64 hexadecimal digits.
    package var isSHA256Digest: Bool {
        hasPrefix("sha256:") && utf8.count == 71 && utf8.dropFirst(7).allSatisfy("0123456789abcdef".utf8.contains)
    }
}
