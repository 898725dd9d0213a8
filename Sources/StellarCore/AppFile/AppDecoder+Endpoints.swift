extension AppDecoder {
    mutating func endpoints(_ fields: DocumentReader.Fields) -> [Endpoint] {
        let places = reader.list(fields, "endpoints", of: "endpoints")
        guard withinLimit(places, fields, "endpoints") else { return [] }
        var endpoints: [Endpoint] = []
        var seen: [Endpoint: String] = [:]
        for place in places {
            guard let endpoint = Endpoint.table.decode(place, with: &self) else { continue }
            endpoints.append(endpoint)
            var key = endpoint
            key.http = nil
            if let path = endpoint.http?.path, !path.isEmpty {
                var place = Endpoint.HTTP()
                place.path = path
                key.http = place
            }
            if let first = seen.updateValue(place.path, forKey: key) {
                report(place, "duplicates \(first); remove one of them")
            }
        }
        addUnpublishedPorts(fields, to: &endpoints)
        return endpoints
    }

    /// Decodes the short form, `HOST[/PATH]:PORT/https` or `…/http`, by expanding it to the long form.
    mutating func endpoint(short text: String, at place: DocumentReader.Place) -> Endpoint? {
        let halves = text.split(separator: ":", omittingEmptySubsequences: false)
        let host = halves[0].prefix { $0 != "/" }
        let target = halves[halves.count - 1].split(separator: "/", omittingEmptySubsequences: false)
        guard halves.count == 2, !host.isEmpty, target.count == 2, ["http", "https"].contains(target[1]),
            let port = UInt64(target[0])
        else {
            let message =
                "invalid endpoint \(quoted(text)): use HOST:PORT/https or HOST:PORT/http with the "
                + "container's port, such as \"shop.example.com:8080/https\""
            report(place, message)
            return nil
        }
        let offset = place.node.offset
        func object(_ values: [(String, JSONNode.Value)]) -> JSONNode.Value {
            .object(values.map { JSONNode.Member($0, JSONNode($1, offset: offset), offset: offset) })
        }
        var config: [(String, JSONNode.Value)] = []
        if host.endIndex < halves[0].endIndex { config.append(("path", .string(String(halves[0][host.endIndex...])))) }
        if target[1] == "https" { config.append(("tls", .bool(true))) }
        var expanded = place
        expanded.node.value = object([
            ("service", .string("http")), ("protocol", .string("http")), ("host", .string(String(host))),
            ("port", .number("\(port)")), ("config", config.isEmpty ? .null : object(config)),
        ])
        return Endpoint.table.decode(expanded, with: &self)
    }

    /// The maximum length of an endpoint's name. The name and its leading underscore (RFC 2782) form one DNS label.
    private static let maximumNameLength = Name.maximumLength - 1

    mutating func endpointName(_ fields: DocumentReader.Fields) -> String? {
        guard let name = requiredName(fields, "service", of: "the endpoint") else { return nil }
        guard name.utf8.count <= Self.maximumNameLength else {
            let message = "\(quoted(name)) has \(name.utf8.count) characters; the limit is \(Self.maximumNameLength)"
            report("service", of: fields, message)
            return nil
        }
        return name
    }

    /// Decodes the protocol, which defaults to http if there is a host, and to tcp otherwise.
    ///
    /// The API's enum numbers are also accepted, because some versions of `apps inspect --format json` print them. The
    /// original Stellar used 0 for tcp in app files, but not in its output.
    mutating func endpointKind(_ fields: DocumentReader.Fields) -> Endpoint.Kind? {
        guard let node = fields.node("protocol") else {
            guard case .string(let host)? = fields.node("host")?.value else { return .tcp }
            return host.isEmpty ? .tcp : .http
        }
        let path = fields.path("protocol")
        switch node.value {
        case .string(let text):
            if let kind = Endpoint.Kind(rawValue: text.lowercased()) { return kind }
            reader.report(path, at: node.offset, "invalid protocol \(quoted(text)): use tcp, udp or http")
        case .number(let text):
            let numbers: [String: Endpoint.Kind] = ["1": .tcp, "2": .udp, "3": .http]
            if let kind = numbers[text] { return kind }
            let message = "invalid protocol \(text.prefix(40)): use \"tcp\", \"udp\" or \"http\" (or 1, 2, 3)"
            reader.report(path, at: node.offset, message)
        default:
            reader.expected("a protocol (\"tcp\", \"udp\" or \"http\")", node, path)
        }
        return nil
    }

    mutating func host(_ fields: DocumentReader.Fields, kind: Endpoint.Kind) -> String? {
        guard let text = stringOrEmpty(fields, "host") else { return nil }
        if text.isEmpty {
            if kind == .http {
                let message =
                    "is missing; set the host name to serve, such as \"www.example.com\", or set "
                    + "\"protocol\": \"tcp\" to bypass the proxy"
                report("host", of: fields, message)
            }
            return nil
        }
        let wildcard = text.hasPrefix("*.") ? "*." : ""
        let name = String(text.dropFirst(wildcard.count))
        if Name.isHostName(name) { return text }
        if let ascii = InternationalName.ascii(name) { return wildcard + ascii }
        let hasPort = name.contains(":")
        let message =
            "invalid host name \(quoted(text)): use a name such as \"www.example.com\""
            + (hasPort ? ", without a port (the proxy's ports are set in the daemon configuration)" : "")
        report("host", of: fields, message)
        return nil
    }

    mutating func endpointPort(_ fields: DocumentReader.Fields) -> UInt16? {
        guard let node = fields.node("port") else {
            report("port", of: fields, "is missing; set a port (1-65535)")
            return nil
        }
        return reader.port(node, fields.path("port"))
    }
}
