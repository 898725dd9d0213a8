extension AppDecoder {
    /// Entries as `"8080:80"`, or `{"port": "8080:80", "mode": "host"}`.
    mutating func ports(_ fields: DocumentReader.Fields) -> [PublishedPort] {
        let places = reader.list(fields, "ports", of: "strings such as \"8080:80\"")
        guard withinLimit(places, fields, "ports") else { return [] }
        return places.compactMap { publishedPort($0) }
    }

    private mutating func publishedPort(_ place: DocumentReader.Place) -> PublishedPort? {
        guard case .object = place.node.value else {
            guard let text = reader.string(place.node, place.path) else { return nil }
            return parsedPort(text, place.path, at: place.node.offset)
        }
        guard let fields = reader.object(place.node, place.path, of: "a port", known: AppSchema.port.names) else {
            return nil
        }
        guard fields.node("port") != nil else {
            let message = "is missing; give it ports such as \"8080:80\""
            reader.report(fields.path("port"), at: fields.offset("port"), message)
            return nil
        }
        guard let text = reader.string(fields, "port") else { return nil }
        var published = parsedPort(text, fields.path("port"), at: fields.offset("port"))
        guard let word = reader.string(fields, "mode"), !word.isEmpty else { return published }
        published?.mode = PublishedPort.Mode(rawValue: word.lowercased())
        if PublishedPort.Mode(rawValue: word.lowercased()) == nil {
            let message = "\(quoted(word)) is not a mode (\"host\" or \"mesh\")"
            reader.report(fields.path("mode"), at: fields.offset("mode"), message)
        }
        return published
    }

    private mutating func parsedPort(_ text: String, _ path: String, at offset: Int) -> PublishedPort? {
        do {
            return try PublishedPort.parse(text)
        } catch {
            reader.report(path, at: offset, error.description)
            return nil
        }
    }

    /// Two services cannot have one port of the nodes.
    mutating func checkPorts(_ services: [(service: Service, place: DocumentReader.Place)]) {
        var seen: [(port: PublishedPort, path: String)] = []
        for (service, place) in services {
            for (index, port) in service.ports.enumerated() {
                let path = "\(place.path).ports[\(index)]"
                if let first = seen.first(where: { $0.port.overlaps(port) }) {
                    reader.report(path, at: place.node.offset, "has ports of \(first.path); give each port once")
                }
                seen.append((port, path))
                // The comparison of each with each would take long.
                guard seen.count <= AppFile.maximumListLength else {
                    let limit = "with this service the app has more than \(AppFile.maximumListLength) entries of ports"
                    return reader.report("\(place.path).ports", at: place.node.offset, "\(limit); use ranges")
                }
            }
        }
    }
}
