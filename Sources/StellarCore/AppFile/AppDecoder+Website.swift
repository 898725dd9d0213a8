/// Decodes an endpoint's redirect, login gate and maintenance page.
///
/// The `deploy` role can set these, and Caddy expands placeholders such as `{file.PATH}` in most of its settings. So only
/// the page may contain braces, which the proxy escapes.
extension AppDecoder {
    /// The page is part of the service's spec and of Caddy's configuration.
    static let maximumPageBytes = 16 << 10
    /// Enough for a query that contains the URL of a login page.
    private static let maximumGatePathBytes = 1024
    /// Each copied header adds work to every request.
    static let maximumCopiedHeaders = 32
    private static let maximumCopiedHeaderBytes = 64
    /// These decide where a request goes and where it ends.
    private static let transportHeaders = ["host", "connection", "content-length", "transfer-encoding", "upgrade"]

    mutating func redirect(_ fields: DocumentReader.Fields) -> String? {
        guard let text = reader.string(fields, "redirect") else { return nil }
        let origin: String = text.hasSuffix("/") ? String(text.dropLast()) : text
        if Self.address(ofOrigin: origin) != nil { return origin }
        let message: String =
            "invalid redirect \(quoted(text)): use a URL without a path, such as \"https://example.com\""
        report("redirect", of: fields, message)
        return nil
    }

    /// Checks that a redirect does not lead back to the endpoint's own host.
    mutating func check(redirect origin: String, from host: String?, _ fields: DocumentReader.Fields) -> Bool {
        guard let (name, port) = Self.address(ofOrigin: origin), name.lowercased() == host?.lowercased(),
            ["", ":80", ":443"].contains(port)
        else { return true }
        let message: String =
            "redirects \(name) to itself; use another host name, or \"tls\": true to redirect to HTTPS"
        report("redirect", of: fields, message)
        return false
    }

    /// Splits a URL without a path; nil if it is invalid. The port includes its colon, or is empty.
    private static func address(ofOrigin origin: String) -> (name: String, port: Substring)? {
        guard let scheme = ["https://", "http://"].first(where: origin.hasPrefix) else { return nil }
        let address: Substring = origin.dropFirst(scheme.count)
        let name: String = String(address.prefix { $0 != ":" })
        let port: Substring = address.dropFirst(name.count)
        let isPortValid: Bool = port.isEmpty || UInt16(port.dropFirst()).map { $0 > 0 && port == ":\($0)" } == true
        return Name.isHostName(name) && isPortValid ? (name, port) : nil
    }

    mutating func maintenancePage(_ fields: DocumentReader.Fields) -> String? {
        let field = "maintenance_page"
        guard let page = reader.string(fields, field) else { return nil }
        if page.utf8.count <= Self.maximumPageBytes, page.utf8.contains(UInt8(ascii: "<")) { return page }
        let message =
            "must be up to \(Self.maximumPageBytes) bytes of HTML, such as \"<h1>Back soon</h1>\", not a file name"
        report(field, of: fields, message)
        return nil
    }

    /// There is no default, because most services answer `/` with 200, which would admit everyone.
    mutating func gatePath(_ gate: DocumentReader.Fields) -> String {
        let path = reader.string(gate, "path") ?? ""
        if !path.hasPrefix("/") || path.utf8.count > Self.maximumGatePathBytes
            || !Name.isWord(path, marks: "/-._~?&=%:,@+")
        {
            let message = "must be the URL-encoded path at which the service checks a login, such as \"/verify\""
            report("path", of: gate, message)
        }
        return path
    }

    mutating func copiedHeaders(_ fields: DocumentReader.Fields) -> [String] {
        let field = "copy_headers"
        let names = reader.strings(fields, field, of: "header names").map(\.text)
        let invalid = names.first {
            !Name.isWord($0, marks: "-") || $0.utf8.count > Self.maximumCopiedHeaderBytes
                || Self.transportHeaders.contains($0.lowercased())
        }
        if let invalid {
            report(field, of: fields, "cannot copy the header \(quoted(invalid)): use a name such as \"Remote-User\"")
        } else if names.count > Self.maximumCopiedHeaders {
            report(field, of: fields, "must list at most \(Self.maximumCopiedHeaders) headers")
        }
        return names
    }
}
