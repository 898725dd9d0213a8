/// Decodes the probe of a service's `health_check`.
extension AppDecoder {
    /// The valid range of health check intervals and timeouts.
    static let healthTimes = Duration.milliseconds(100)...Duration.seconds(86_400)
    /// The fields that each type of probe accepts.
    private static let probes: [String: [String]] = [
        "exec": ["command"], "tcp": ["port"], "http": ["port", "path", "headers", "status", "body"],
        "grpc": ["port", "service"], "none": [],
    ]

    /// The probe. Without a type, the other fields decide: a command is exec, a path is http, a port alone is tcp.
    mutating func probe(_ fields: DocumentReader.Fields) -> HealthCheck.Probe? {
        let isHTTP = ["path", "headers", "status", "body"].contains { fields.node($0) != nil }
        let implied = fields.node("command") != nil ? "exec" : isHTTP ? "http" : "tcp"
        var type = implied
        if fields.node("type") != nil {
            guard let text = reader.string(fields, "type") else { return nil }
            type = text.lowercased()
        }
        guard let own = Self.probes[type] else {
            let message =
                "invalid health check type \(quoted(type)): use \"exec\", \"tcp\", \"http\", \"grpc\" or \"none\""
            report("type", of: fields, message)
            return nil
        }
        for field in Set(Self.probes.values.joined()).subtracting(own).sorted() where fields.node(field) != nil {
            report(field, of: fields, "does not apply to a health check of type \"\(type)\"; remove it")
        }
        switch type {
        case "none": return HealthCheck.Probe.none
        case "exec": return command(fields).map { .exec(command: $0) }
        default: break
        }
        guard let node = fields.node("port") else {
            report("port", of: fields, "is missing; a health check needs \"port\" or \"command\"")
            return nil
        }
        let port = reader.port(node, fields.path("port"))
        switch type {
        case "tcp": return port.map { .tcp(port: $0) }
        case "grpc":
            let service = grpcService(fields)
            return port.map { .grpc(port: $0, service: service) }
        default:
            let (path, status) = (httpPath(fields), statuses(fields))
            let headers = headers(fields, "headers")
            let body = text(fields, "body", atMost: Self.maximumBodyBytes)
            guard let port, let path, let status else { return nil }
            return .http(.init(port: port, path: path, headers: headers, status: status, body: body))
        }
    }

    private mutating func command(_ fields: DocumentReader.Fields) -> [String]? {
        let command = limitedStrings(fields, "command").map(\.text)
        if let program = command.first, !program.isEmpty { return command }
        report("command", of: fields, "is empty; set the command to run and its arguments")
        return nil
    }

    private mutating func httpPath(_ fields: DocumentReader.Fields) -> String? {
        guard fields.node("path") != nil else { return "/" }
        guard let text = reader.string(fields, "path") else { return nil }
        guard text.hasPrefix("/"), text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            report("path", of: fields, "invalid URL path \(quoted(text)): use a path such as \"/healthz\"")
            return nil
        }
        return text
    }

    /// `200`, `"200"` or `"200-299"`.
    private mutating func statuses(_ fields: DocumentReader.Fields) -> ClosedRange<Int>? {
        guard let node = fields.node("status") else { return HealthCheck.Request.defaultStatus }
        guard let text = node.scalar else {
            reader.expected("an HTTP status such as 200 or \"200-299\"", node, fields.path("status"))
            return nil
        }
        let bounds = text.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) ?? 0 }
        guard (1...2).contains(bounds.count), let first = bounds.first, let last = bounds.last, first <= last,
            bounds.allSatisfy((100...599).contains)
        else {
            let message = "invalid HTTP status \(quoted(text)): use a code such as 200 or a range such as \"200-299\""
            report("status", of: fields, message)
            return nil
        }
        return first...last
    }

    /// The maximum length of the text that an HTTP probe searches for.
    private static let maximumBodyBytes = 1024

    private mutating func grpcService(_ fields: DocumentReader.Fields) -> String {
        let name = text(fields, "service", atMost: 256)
        if name.isEmpty || Name.isWord(Substring(name), marks: "._-/") { return name }
        report("service", of: fields, "invalid gRPC service name \(quoted(name)): use a name such as \"shop.v1.Cart\"")
        return ""
    }

    private mutating func text(_ fields: DocumentReader.Fields, _ field: String, atMost limit: Int) -> String {
        guard let text = reader.string(fields, field) else { return "" }
        if text.utf8.count <= limit { return text }
        report(field, of: fields, "is longer than \(limit) bytes")
        return ""
    }
}

extension HealthCheck.Probe {
    /// Whether the probe connects to the replica over the network.
    var needsNetwork: Bool {
        switch self {
        case .exec, .none: false
        case .tcp, .http, .grpc: true
        }
    }
}
