package import StellarCore
import StellarNet
import StellarState

/// The Caddy handlers that apply an endpoint's settings to a request before it is proxied.
struct CaddyHandlers {
    var configuration: CaddyConfiguration
    var options: Endpoint.HTTP
    /// The handler of the endpoint's ``CaddyLoginGate``.
    var gate: JSONNode?

    var all: [JSONNode] {
        [
            passwordGate, authentication, headers, gate, redirect, compression, declaredSizeLimit, bodyLimit,
            strippedPath,
        ]
        .compactMap { $0 }
    }

    /// The handlers for a replica's response. Caddy uses the first one that matches.
    var responseHandlers: [JSONNode] {
        let needsErrorRoutes = options.maintenancePage != nil || options.policy == .cookie
        let maintenance: [JSONNode] = needsErrorRoutes ? [CaddyPages.raiseUnavailable] : []
        guard compressesResponse else { return maintenance }
        // The encoder holds back the headers until the body starts, even for content types that it does not compress.
        let copy = JSONNode.handler("copy_response")
        return maintenance + [
            .onResponse(status: [2], headers: ["Content-Type": "text/event-stream*"], [.route([copy])]),
            .onResponse(status: [2, 4, 5], [.route(copyResponse)]),
        ]
    }

    /// The handlers that send a replica's response to the client.
    var copyResponse: [JSONNode] { (compressesResponse ? [Self.encode] : []) + [.handler("copy_response")] }

    private var compressesResponse: Bool { options.compresses && options.directives.isEmpty }

    private var redirect: JSONNode? {
        options.redirect.map { CaddyPages.response(308, headers: ["Location": $0 + "{http.request.uri}"]) }
    }

    /// Lets a request continue only if the ``PasswordGate`` has accepted its password.
    private var passwordGate: JSONNode? {
        guard !options.users.isEmpty else { return nil }
        var proxy = CaddyReverseProxy(configuration: configuration, name: "")
        // See `CaddyLoginGate` for why the connections are not reused.
        proxy.reusesConnections = false
        proxy.options.proxyUpstreamHeaders = [
            PasswordGate.accountsHeader: PasswordGate.accounts(options.users),
            PasswordGate.clientHeader: configuration.version.resolvesClientAddress
                ? "{http.vars.client_ip}" : "{http.request.remote.host}",
        ]
        proxy.removedHeaders = ["Connection", "Upgrade", "Expect"]
        proxy.fixedURI = "/?"
        proxy.responseHandlers = [.onResponse(status: [2], [.route([.handler("vars")])])]
        return proxy.handler(dialing: CaddyUser.passwordsAddress)
    }

    private var authentication: JSONNode? {
        guard !options.users.isEmpty else { return nil }
        let accounts = options.users.sorted { $0.key < $1.key }.map { name, hash in
            JSONNode.dictionary([("username", .text(name)), ("password", .text(hash))])
        }
        let basic: JSONNode = .dictionary([
            ("hash", .dictionary([("algorithm", .text("bcrypt"))])), ("accounts", .list(accounts)),
            // A bcrypt hash costs a tenth of a second of CPU.
            ("hash_cache", .dictionary([])),
        ])
        return .handler("authentication", [("providers", .dictionary([("http_basic", basic)]))])
    }

    private var headers: JSONNode? {
        guard !options.headers.isEmpty else { return nil }
        let response: JSONNode = .dictionary([("set", .headers(options.headers)), ("deferred", .flag(true))])
        return .handler("headers", [("response", response)])
    }

    private var compression: JSONNode? {
        guard options.compresses else { return nil }
        guard options.directives.isEmpty else {
            // Directives can write or change the response, so the encoder must come before them.
            return .subroute([.route([Self.encode], match: .not(.header("Accept", matching: "text/event-stream")))])
        }
        // Newer encoders add a suffix to the ETag, which the replica would not recognize.
        return .requestHeaders([JSONNode.replacement(of: "-(gzip|zstd)\"", with: "\"", in: "If-None-Match")])
    }

    private static let encode = JSONNode.handler(
        "encode",
        [
            ("encodings", .dictionary([("gzip", .dictionary([])), ("zstd", .dictionary([]))])),
            ("prefer", .texts(["zstd", "gzip"])),
        ]
    )

    /// Rejects a request whose `Content-Length` is too large before the app sees any of it.
    private var declaredSizeLimit: JSONNode? {
        options.maximumBodyBytes.map { limit in
            let length = "{http.request.header.Content-Length}"
            let isTooLarge = JSONNode.expression("\(length) != '' && double(\(length)) > \(limit).0")
            let error = JSONNode.handler("error", [("status_code", .number(413))])
            return .subroute([.route([error], match: isTooLarge)])
        }
    }

    private var bodyLimit: JSONNode? { options.maximumBodyBytes.map { .bodyLimit(Int(clamping: $0)) } }

    private var strippedPath: JSONNode? {
        guard options.stripsPath else { return nil }
        // `strip_path_prefix` would also merge the slashes in the rest of the path, which may contain a URL.
        // The pattern sees the path as it was sent. The result starts with exactly one slash, or an app could read a host in it.
        let segments = options.path.pathParts.map { segment in
            "/+" + segment.utf8.map { #"(\x\#(String($0, radix: 16))|%\#(String($0, radix: 16)))"# }.joined()
        }
        let prefix = JSONNode.text("(?i)^\(segments.joined())(/+|$)")
        return .handler(
            "rewrite",
            [("path_regexp", .list([.dictionary([("find", prefix), ("replace", .text("/"))])]))]
        )
    }
}

/// Shorthands for reading and writing Caddy's JSON.
extension JSONNode {
    package static func text(_ value: String) -> JSONNode { JSONNode(.string(value)) }
    package static func texts(_ values: [String]) -> JSONNode { .list(values.map { .text($0) }) }
    package static func number(_ value: Int) -> JSONNode { JSONNode(.number("\(value)")) }
    package static func flag(_ value: Bool) -> JSONNode { JSONNode(.bool(value)) }
    package static func list(_ values: [JSONNode]) -> JSONNode { JSONNode(.array(values)) }
    static func headers(_ values: [String: String]) -> JSONNode {
        .dictionary(values.sorted { $0.key < $1.key }.map { ($0.key, .list([.text($0.value)])) })
    }

    static func handler(_ name: String, _ members: [(String, JSONNode)] = []) -> JSONNode {
        .dictionary([("handler", .text(name))] + members)
    }
    static func subroute(_ routes: [JSONNode]) -> JSONNode { .handler("subroute", [("routes", .list(routes))]) }
    static func subroute(_ routes: [JSONNode], errors: [JSONNode]) -> JSONNode {
        .handler("subroute", [("routes", .list(routes)), ("errors", .dictionary([("routes", .list(errors))]))])
    }
    static func bodyLimit(_ bytes: Int) -> JSONNode { .handler("request_body", [("max_size", .number(bytes))]) }
    static func requestHeaders(_ operations: [(String, JSONNode)]) -> JSONNode {
        .handler("headers", [("request", .dictionary(operations))])
    }

    /// The header operation that replaces the matches of a regular expression.
    static func replacement(of pattern: String, with text: String, in header: String) -> (String, JSONNode) {
        let rule = JSONNode.dictionary([("search_regexp", .text(pattern)), ("replace", .text(text))])
        return ("replace", .dictionary([(header, .list([rule]))]))
    }

    /// An entry of a reverse proxy's `handle_response`. A status of one digit matches its whole class.
    static func onResponse(status: [Int], headers: [String: String] = [:], _ routes: [JSONNode]) -> JSONNode {
        let codes = JSONNode.list(status.map { .number($0) })
        let match = JSONNode.dictionary([("status_code", codes), ("headers", .headers(headers))])
        return .dictionary([("match", match), ("routes", .list(routes))])
    }

    /// A route that passes the requests that satisfy `match`, or all requests, through `handlers`.
    static func route(_ handlers: [JSONNode], match: JSONNode? = nil) -> JSONNode {
        .dictionary((match.map { [("match", .list([$0]))] } ?? []) + [("handle", .list(handlers))])
    }

    static func expression(_ text: String) -> JSONNode { .dictionary([("expression", .text(text))]) }
    static func variable(_ name: String, is values: String...) -> JSONNode {
        .dictionary([("vars", .dictionary([(name, .texts(values))]))])
    }
    static func not(_ matcher: JSONNode) -> JSONNode { .dictionary([("not", .list([matcher]))]) }
    package static func paths(_ patterns: [String]) -> JSONNode { .dictionary([("path", .texts(patterns))]) }
    package static func header(_ name: String, matching pattern: String) -> JSONNode {
        .dictionary([("header_regexp", .dictionary([(name, .dictionary([("pattern", .text(pattern))]))]))])
    }
}
