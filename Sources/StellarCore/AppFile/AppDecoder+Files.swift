extension AppDecoder {
    /// Decodes entries such as `"./nginx.conf:/etc/nginx/nginx.conf:ro"`, or objects.
    ///
    /// - Parameter service: The service, whose mounts and volumes must not have the same destination as a file.
    mutating func files(_ fields: DocumentReader.Fields, of service: Service) -> [ServiceFile] {
        let places = limitedList(fields, "files", of: "files")
        var taken = Set((service.mounts.map(\.destination) + service.volumes.map(\.destination)).map(PathRule.normal))
        var files: [ServiceFile] = []
        for place in places {
            guard let file = ServiceFile.table.decode(place, with: &self) else { continue }
            if !taken.insert(PathRule.normal(file.destination)).inserted {
                report(place, "\(quoted(file.destination)) is already the destination of a mount, a volume or a file")
            }
            files.append(file)
        }
        return files
    }

    mutating func file(short place: DocumentReader.Place) -> ServiceFile? {
        guard let node = ServiceFile.longForm(of: place.node) else {
            let example = "a file such as \"./nginx.conf:/etc/nginx/nginx.conf:ro\""
            reader.expected(example, place.node, place.path)
            return nil
        }
        return ServiceFile.table.decode(DocumentReader.Place(node: node, path: place.path), with: &self)
    }

    mutating func fileContent(_ fields: DocumentReader.Fields) -> ServiceFile.Content? {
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
}

extension String {
    /// Whether this is `sha256:` and 64 hexadecimal digits.
    package var isSHA256Digest: Bool {
        hasPrefix("sha256:") && utf8.count == 71 && utf8.dropFirst(7).allSatisfy("0123456789abcdef".utf8.contains)
    }
}
