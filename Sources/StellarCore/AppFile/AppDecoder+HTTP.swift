/// The settings of the proxy for an HTTP endpoint.
extension AppDecoder {
    /// More than a day is a mistake.
    private static let timeouts = Duration.milliseconds(1)...Duration.seconds(86_400)
    private static let hints = [
        "max_body": "use \"limits\"", "compression": "use \"compress\"", "strip_prefix": "use \"strip_path\"",
        "upstream_protocol": "use \"upstream\"",
    ]

    mutating func http(_ fields: DocumentReader.Fields, kind: Endpoint.Kind?) -> Endpoint.HTTP? {
        guard let node = fields.node("config") else { return nil }
        let path = fields.path("config")
        let known = AppSchema.http.names
        guard let inner = reader.object(node, path, of: "an endpoint's config", known: known, hints: Self.hints) else {
            return nil
        }
        if let kind, kind != .http {
            let message = "is for http endpoints only; remove it, or set \"protocol\": \"http\""
            reader.report(path, at: node.offset, message)
        }
        var http = Endpoint.HTTP()
        http.path = prefix(inner)
        http.stripsPath = reader.bool(inner, "strip_path") ?? false
        if let certificate = certificate(inner) { (http.tls, http.certificate) = (true, certificate) }
        http.policy = choice(inner, "policy", "a policy") ?? .random
        http.upstream = choice(inner, "upstream", "a protocol of replicas") ?? .http
        http.skipsVerification = reader.bool(inner, "insecure_skip_verify") ?? false
        http.timeouts = reader.duration(inner, "timeouts", in: Self.timeouts)
        http.proxyTryDuration = reader.duration(inner, "proxy_try_duration", in: .zero...Self.timeouts.upperBound)
        http.proxyFailTimeout = reader.duration(inner, "proxy_fail_timeout", in: .zero...Self.timeouts.upperBound)
        http.limits = limits(inner)
        http.proxyUpstreamHeaders = headers(inner, "proxy_upstream_headers")
        http.headers = headers(inner, "headers")
        http.users = users(inner)
        http.compresses = reader.bool(inner, "compress") ?? false
        http.directives = directives(inner)
        if http.stripsPath, http.path.isEmpty {
            reader.report(inner.path("strip_path"), at: inner.offset("strip_path"), "needs \"path\", which it strips")
        }
        if http.skipsVerification, http.upstream != .https {
            let message = "is for replicas with HTTPS; set \"upstream\": \"https\", or remove it"
            reader.report(inner.path("insecure_skip_verify"), at: inner.offset("insecure_skip_verify"), message)
        }
        return http
    }

    /// `tls`: a bool, `"internal"`, or the paths of files; nil is no HTTPS.
    private mutating func certificate(_ fields: DocumentReader.Fields) -> Endpoint.HTTP.Certificate? {
        guard let node = fields.node("tls") else { return nil }
        switch node.value {
        case .string(let text):
            if text.lowercased() == "internal" { return .ownAuthority }
            let message = "\(quoted(text)) is not true, false, \"internal\" or the files of a certificate"
            reader.report(fields.path("tls"), at: node.offset, message)
            return nil
        case .object:
            let known = AppSchema.certificate.names
            guard let files = reader.object(node, fields.path("tls"), of: "a certificate", known: known) else {
                return nil
            }
            let paths = known.map { file(files, $0) }
            guard let certificate = paths[0], let key = paths[1] else { return nil }
            return .files(certificate: certificate, key: key)
        default: return reader.bool(fields, "tls") == true ? .automatic : nil
        }
    }

    private mutating func file(_ fields: DocumentReader.Fields, _ field: String) -> String? {
        guard fields.node(field) != nil else {
            reader.report(fields.path(field), at: fields.offset(field), "is missing; give it the path of a file")
            return nil
        }
        guard let path = reader.string(fields, field) else { return nil }
        guard let problem = PathRule.problem(with: path) else { return path }
        reader.report(fields.path(field), at: fields.offset(field), problem)
        return nil
    }

    /// The longest path of an endpoint: more is a mistake.
    private static let maximumPathBytes = 256

    private mutating func prefix(_ fields: DocumentReader.Fields) -> String {
        guard let text = reader.string(fields, "path"), !text.isEmpty, text != "/" else { return "" }
        let path = text.hasSuffix("/") ? String(text.dropLast()) : text
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        let isPath =
            path.hasPrefix("/") && path.utf8.count <= Self.maximumPathBytes
            && parts.dropFirst().allSatisfy { $0 != "." && $0 != ".." && Name.isWord($0, marks: "-._~") }
        if isPath { return path }
        reader.report(
            fields.path("path"),
            at: fields.offset("path"),
            "\(quoted(text)) is not the start of a path such as \"/api\""
        )
        return ""
    }

    private mutating func limits(_ fields: DocumentReader.Fields) -> String {
        guard let limits = reader.string(fields, "limits"), !limits.isEmpty else { return "" }
        do {
            _ = try HumanSize.parse(limits)
            return limits
        } catch {
            reader.report(fields.path("limits"), at: fields.offset("limits"), error.description)
            return ""
        }
    }

    /// HTTP headers, by name.
    mutating func headers(_ fields: DocumentReader.Fields, _ field: String) -> [String: String] {
        var headers: [String: String] = [:]
        for (key, value, place) in reader.stringMap(fields, field) {
            if !Self.isHeaderName(key) {
                reader.report(place.path, at: place.node.offset, "\(quoted(key)) is not the name of an HTTP header")
            } else if value.utf8.contains(where: { $0 < 0x20 && $0 != 0x09 || $0 == 0x7F }) {
                let message = "the value of header \(quoted(key)) contains a line break or control character; remove it"
                reader.report(place.path, at: place.node.offset, message)
            } else {
                headers[key] = value
            }
        }
        return headers
    }

    /// Whether a text is a token of RFC 9110, section 5.6.2, or one with `?` in it: Caddy has `+`, `-` and `?` before
    /// names.
    private static func isHeaderName(_ text: String) -> Bool {
        let marks = "!#$%&'*+-.^_`|~?"
        return !text.isEmpty && text.utf8.count <= 256
            && text.unicodeScalars.allSatisfy {
                $0.isASCII
                    && ($0.properties.isAlphabetic || $0.properties.numericType != nil
                        || marks.unicodeScalars.contains($0))
            }
    }

    /// The longest list of directives: Caddy reads them again with each of its configurations.
    private static let maximumDirectiveBytes = 16 << 10

    private mutating func directives(_ fields: DocumentReader.Fields) -> [String] {
        let directives = reader.strings(fields, "caddy", of: "directives").map(\.text)
        if directives.reduce(0, { $0 + $1.utf8.count }) <= Self.maximumDirectiveBytes { return directives }
        let message = "is longer than \(Self.maximumDirectiveBytes) bytes"
        reader.report(fields.path("caddy"), at: fields.offset("caddy"), message)
        return []
    }

    /// The bytes of a bcrypt hash: `$2a$14$` and 53 characters.
    private static let hashBytes = 60

    private mutating func users(_ fields: DocumentReader.Fields) -> [String: String] {
        var users: [String: String] = [:]
        for (name, hash, place) in reader.stringMap(fields, "basic_auth") {
            // Caddy replaces `{…}`, and refuses the configuration of all apps if nothing is left.
            if name.isEmpty || name.utf8.contains(where: { $0 < 0x20 || ":{".utf8.contains($0) })
                || name.utf8.count > 256
            {
                reader.report(
                    place.path,
                    at: place.node.offset,
                    "\(quoted(name)) is not a user's name without \":\" and \"{\""
                )
            } else if !hash.hasPrefix("$2") || hash.utf8.count != Self.hashBytes
                || hash.utf8.contains(UInt8(ascii: "{"))
            {
                let message = "is not the bcrypt hash of a password; make one with: caddy hash-password"
                reader.report(place.path, at: place.node.offset, message)
            } else {
                users[name] = hash
            }
        }
        return users
    }
}
