/// Decodes the proxy settings of an HTTP endpoint.
extension AppDecoder {
    /// The valid range of proxy timeouts.
    static let proxyTimeouts = Duration.milliseconds(1)...Duration.seconds(86_400)

    /// Decodes `tls`: a Boolean, `"internal"`, or the paths of certificate files. Returns `nil` if HTTPS is off.
    mutating func certificate(_ fields: DocumentReader.Fields) -> Endpoint.HTTP.Certificate? {
        guard let node = fields.node("tls") else { return nil }
        switch node.value {
        case .string(let text):
            if text.lowercased() == "internal" { return .internalCA }
            let message =
                "invalid value \(quoted(text)): use true, false, \"internal\" or an object with \"certificate\" and "
                + "\"key\""
            report("tls", of: fields, message)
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
            report(field, of: fields, "is missing; set the path of a PEM file")
            return nil
        }
        guard let path = reader.string(fields, field) else { return nil }
        guard let problem = PathRule.problem(with: path) else { return path }
        report(field, of: fields, problem)
        return nil
    }

    /// The maximum length of an endpoint's path prefix.
    private static let maximumPathBytes = 256

    mutating func pathPrefix(_ fields: DocumentReader.Fields) -> String {
        guard let text = reader.string(fields, "path"), !text.isEmpty, text != "/" else { return "" }
        let path = text.hasSuffix("/") ? String(text.dropLast()) : text
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        let isPath =
            path.hasPrefix("/") && path.utf8.count <= Self.maximumPathBytes
            && parts.dropFirst().allSatisfy { $0 != "." && $0 != ".." && Name.isWord($0, marks: "-._~") }
        if isPath { return path }
        report("path", of: fields, "invalid path prefix \(quoted(text)): use a path such as \"/api\"")
        return ""
    }

    mutating func bodyLimit(_ fields: DocumentReader.Fields) -> String {
        guard let limits = reader.string(fields, "limits"), !limits.isEmpty else { return "" }
        do {
            _ = try HumanSize.parse(limits)
            return limits
        } catch {
            report("limits", of: fields, error.description)
            return ""
        }
    }

    /// HTTP headers, by name.
    mutating func headers(_ fields: DocumentReader.Fields, _ field: String) -> [String: String] {
        var headers: [String: String] = [:]
        for (key, value, place) in reader.stringMap(fields, field) {
            if !Self.isHeaderName(key) {
                report(place, "invalid HTTP header name \(quoted(key))")
            } else if value.utf8.contains(where: { $0 < 0x20 && $0 != 0x09 || $0 == 0x7F }) {
                let message = "the value of header \(quoted(key)) contains a line break or control character; remove it"
                report(place, message)
            } else {
                headers[key] = value
            }
        }
        return headers
    }

    /// Returns whether `text` is a token (RFC 9110, section 5.6.2). `?` is also allowed, because Caddy uses `+`, `-`
    /// and `?` as header name prefixes.
    private static func isHeaderName(_ text: String) -> Bool {
        text.utf8.count <= 256 && Name.isWord(text, marks: "!#$%&'*+-.^_`|~?")
    }

    /// The maximum total size of an endpoint's directives. Caddy parses them again on every configuration change.
    private static let maximumDirectiveBytes = 16 << 10

    mutating func directives(_ fields: DocumentReader.Fields) -> [String] {
        let directives = reader.strings(fields, "caddy", of: "directives").map(\.text)
        if directives.reduce(0, { $0 + $1.utf8.count }) <= Self.maximumDirectiveBytes { return directives }
        report("caddy", of: fields, "is longer than \(Self.maximumDirectiveBytes) bytes")
        return []
    }

    private static let maximumNetworks = 256

    mutating func allowedNetworks(_ fields: DocumentReader.Fields) -> [String] {
        guard let node = fields.node("allow") else { return [] }
        let networks = reader.strings(fields, "allow", of: "networks").map(\.text)
        if case .array(let items) = node.value, !(1...Self.maximumNetworks).contains(items.count) {
            report("allow", of: fields, "must list 1 to \(Self.maximumNetworks) networks")
        }
        for network in networks where !Self.isNetwork(network) {
            let message = "invalid network \(quoted(network)): use an IP address, or a range such as \"10.0.0.0/8\""
            report("allow", of: fields, message)
        }
        return networks
    }

    /// Whether `text` is an IPv4 address or a hexadecimal IPv6 address (RFC 4291, section 2.2), with an optional prefix length.
    private static func isNetwork(_ text: String) -> Bool {
        let address = String(text.prefix { $0 != "/" })
        let length = text.dropFirst(address.count)
        let isIPv4 = IPv4Address(address) != nil
        guard length.isEmpty || (0...(isIPv4 ? 32 : 128)).contains(where: { length == "/\($0)" }) else { return false }
        return isIPv4 || Record.isIPv6(address) && !address.contains(".")
    }

    /// The length of a bcrypt hash: a prefix such as `$2a$14$`, and 53 characters.
    private static let hashBytes = 60
    /// The default of `caddy hash-password`. Each further step doubles the CPU time that any visitor can make the proxy spend.
    private static let maximumHashCost = 14

    mutating func users(_ fields: DocumentReader.Fields) -> [String: String] {
        var users: [String: String] = [:]
        if fields.node("basic_auth")?.objectMembers?.isEmpty == true {
            report("basic_auth", of: fields, "has no users, so it would let everyone in; add one, or remove it")
        }
        for (name, hash, place) in reader.stringMap(fields, "basic_auth") {
            // Caddy expands `{…}` placeholders. If a name expands to nothing, it rejects the configuration of all apps.
            if name.isEmpty || name.utf8.contains(where: { $0 < 0x20 || ":{".utf8.contains($0) })
                || name.utf8.count > 256
            {
                report(
                    place,
                    "invalid user name \(quoted(name)): use 1 to 256 bytes without \":\", \"{\" or control characters"
                )
            } else if !hash.hasPrefix("$2") || hash.utf8.count != Self.hashBytes
                || hash.utf8.contains(UInt8(ascii: "{"))
            {
                let message =
                    "only bcrypt password hashes are supported; create one with htpasswd -nB USER or caddy hash-password"
                report(place, message)
            } else {
                users[name] = hash
                // Go's parser takes the two digits at a fixed position, whatever surrounds them.
                let prefixes = (4...Self.maximumHashCost).map { "$\($0 < 10 ? "0" : "")\($0)$" }
                guard
                    hash.hasPrefix("$2$") || !prefixes.contains(where: { hash.utf8.dropFirst(3).starts(with: $0.utf8) })
                else { continue }
                report(place, "the bcrypt cost must be from 4 to \(Self.maximumHashCost); use: caddy hash-password")
            }
        }
        return users
    }
}
