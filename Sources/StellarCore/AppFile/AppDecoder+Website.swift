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

    mutating func redirect(_ fields: DocumentReader.Fields, from host: String?) -> String? {
        guard let text = reader.string(fields, "redirect") else { return nil }
        let origin = text.hasSuffix("/") ? String(text.dropLast()) : text
        let scheme = ["https://", "http://"].first { origin.hasPrefix($0) } ?? ""
        let address = origin.dropFirst(scheme.count)
        let name = String(address.prefix { $0 != ":" })
        let port = address.dropFirst(name.count)
        let isPortValid = port.isEmpty || UInt16(port.dropFirst()).map { $0 > 0 && port == ":\($0)" } == true
        let message: String
        if scheme.isEmpty || !Name.isHostName(name) || !isPortValid {
            message = "invalid redirect \(quoted(text)): use a URL without a path, such as \"https://example.com\""
        } else if name.lowercased() == host?.lowercased(), ["", ":80", ":443"].contains(port) {
            message = "redirects \(name) to itself; use another host name, or \"tls\": true to redirect to HTTPS"
        } else {
            return origin
        }
        report("redirect", of: fields, message)
        return nil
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

    mutating func forwardAuth(_ fields: DocumentReader.Fields) -> Endpoint.HTTP.ForwardAuth? {
        guard let gate = object("forward_auth", in: fields, of: "a login gate", schema: AppSchema.forwardAuth) else {
            return nil
        }
        let service = requiredName(gate, "service", of: "the login service")
        let port = endpointPort(gate)
        // There is no default, because most services answer `/` with 200, which would admit everyone.
        let path = reader.string(gate, "path") ?? ""
        if !path.hasPrefix("/") || path.utf8.count > Self.maximumGatePathBytes
            || !Name.isWord(path, marks: "/-._~?&=%:,@+")
        {
            let message = "must be the URL-encoded path at which the service checks a login, such as \"/verify\""
            report("path", of: gate, message)
        }
        let headers = copiedHeaders(gate)
        guard let service, let port else { return nil }
        return .init(service: service, port: port, path: path, copiedHeaders: headers)
    }

    private mutating func copiedHeaders(_ fields: DocumentReader.Fields) -> [String] {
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
