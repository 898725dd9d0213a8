import StellarCore

/// The responses that the proxy sends itself, as Caddy routes.
enum CaddyPages {
    /// For a host name that no app serves. A load balancer may check `/healthz` with any such name.
    static let unknownHost: [JSONNode] = [
        healthCheck,
        page(404, "No app serves this host name.", error: "destination_not_found"),
    ]

    /// Answers a load balancer's check by IPv4 address, even if an app uses that address as its host.
    static let healthByAddress = JSONNode.route(
        [.subroute([.route([healthy], match: .header("Host", matching: #"^[\d.:]+$"#))])],
        match: .paths(["/healthz"])
    )
    static let healthCheck = JSONNode.route([healthy], match: .paths(["/healthz"]))
    private static let healthy = response(200, body: "ok\n")

    /// Rejects paths with `.` or `..` segments. Caddy chooses a route by the resolved path but forwards the original, so
    /// `/admin/../x` would skip the password of `/admin` and still reach an app's `/admin/*` handler. Likewise, an app
    /// that parses `//x/admin` as a URL reads `x` as the host and `/admin` as the path.
    static let rejectAmbiguousPath = JSONNode.route(
        [.subroute([ambiguousPath])],
        match: .expression(#"{http.request.uri.path}.matches('^/[/\\x5c]|[/\\x5c][.][.]?([/\\x5c;]|$)')"#)
    )
    private static let ambiguousPath = page(
        400,
        "The path must not start with two slashes, or contain . or .. segments.",
        error: "http_request_denied"
    )

    /// Follows the route of a protected path, and rejects what Caddy did not match but an app may read as that path. Tomcat
    /// removes `;parameters` from each segment, and some servers read a backslash as a slash.
    static func rejectOtherSpellings(of path: String) -> JSONNode {
        // Caddy matches the decoded path, in which a parameter can contain slashes.
        let segments: String = path.pathParts.map { #"([/\\]|;.*/)+\Q\#($0)\E"# }.joined()
        let pattern = JSONNode.text(#"(?is)^\#(segments)([/\\;]|$)"#)
        let refusal = page(400, "This path must not contain a semicolon or backslash.", error: "http_request_denied")
        let match = JSONNode.dictionary([("path_regexp", .dictionary([("pattern", pattern)]))])
        return .route([.subroute([refusal])], match: match)
    }

    /// Rejects a request target such as `x:http://host/admin`. Go parses it as an opaque URL with an empty path, and forwards
    /// `http://host/admin` despite any rewrite. That would skip the password of `/admin`, and replace a login gate's path.
    static let rejectOpaqueTarget = JSONNode.route(
        [.subroute([requireLeadingSlash])],
        // Spares ordinary requests the cost of the expression.
        match: .variable("{http.request.uri.path}", is: "", "*")
    )
    private static let requireLeadingSlash = JSONNode.route(
        [.subroute([page(400, "The path must start with a slash.", error: "http_request_denied")])],
        match: .expression("!{http.request.uri}.startsWith('/')")
    )

    static let forbidden = page(403, "This site is not available from your network.", error: "http_request_denied")
    static let unknownPath = page(404, "No app serves this path.", error: "destination_not_found")
    static let unavailable = page(
        503,
        "This site is down for maintenance or is restarting. Please try again shortly.",
        error: unavailableError
    )
    static let misconfigured = page(
        503,
        "The proxy could not load this app's settings.",
        error: "proxy_configuration_error"
    )

    private static let unavailableError = "destination_unavailable"

    /// Turns the ``unavailable`` page into an error, so that a maintenance page can replace it. An app's own 503 is kept.
    static let raiseUnavailable = JSONNode.onResponse(
        status: [503],
        headers: ["Proxy-Status": statusPrefix + unavailableError],
        [.route([unavailableFailure])]
    )
    static let unavailableFailure = JSONNode.handler("error", [("status_code", .number(503))])

    /// The error route that shows an app's own page in place of ``unavailable``.
    static func maintenance(_ html: String) -> JSONNode {
        // Caddy would expand `{file.PATH}`. This compares bytes, because a combining mark hides a brace in a `Character`.
        // Caddy also drops one backslash before a closing brace.
        let escaped = Array(html.utf8).replacing("{".utf8, with: "\\{".utf8).replacing("\\}".utf8, with: "\\\\}".utf8)
        let route = page(503, html: String(decoding: escaped, as: UTF8.self), error: unavailableError)
        return .route([.subroute([route])], match: .expression("{http.error.status_code} == 503"))
    }

    /// The first error route. With sticky sessions, Caddy adds a cookie for each attempt to reach a replica.
    static let removeCookies = JSONNode.route([
        .handler("headers", [("response", .dictionary([("delete", .texts(["Set-Cookie"]))]))])
    ])

    /// Passes an error on from the error routes of a subroute.
    static let rethrow = [keepCause, .handler("error", [("status_code", .text("{http.error.status_code}"))])]
    /// The `error` handler of Caddy 2.6 cannot take its message from a placeholder.
    private static let keepCause = JSONNode.handler("vars", [("cause", .text("{http.vars.cause}{http.error.message}"))])

    /// Explains the errors of the proxy. Other errors, such as a 401 from `basic_auth`, keep their empty body.
    static let errors: [JSONNode] = {
        let status = "{http.error.status_code}"
        let message = "string({http.vars.cause})"
        let pages = [
            (
                "\(status) == 413 || \(status) == 502 && \(message).contains('request body too large')",
                page(413, "The request is larger than this app accepts.", error: "http_request_denied")
            ),
            ("\(status) == 503", unavailable),
            (
                "\(status) in [502, 504] && \(message).startsWith('dial ')",
                page(502, "The proxy could not connect to the app.", error: "connection_refused")
            ),
            (
                "\(status) == 502",
                page(502, "The app closed the connection or sent an invalid response.", error: "connection_terminated")
            ),
            ("\(status) == 504", page(504, "The app did not respond in time.", error: "http_response_timeout")),
        ]
        let other = JSONNode.handler("static_response", [("status_code", .text(status))])
        return [.route([keepCause])] + pages.map { .route([.subroute([$0.1])], match: .expression($0.0)) } + [
            .route([other])
        ]
    }()

    static func redirect(httpsPort: Int) -> JSONNode {
        let port = httpsPort == 443 ? "" : ":\(httpsPort)"
        return .route([response(308, headers: ["Location": "https://{http.request.host}\(port){http.request.uri}"])])
    }

    static func response(_ status: Int, headers: [String: String] = [:], body: String = "") -> JSONNode {
        .handler(
            "static_response",
            [("status_code", .number(status)), ("headers", .headers(headers)), ("body", .text(body))]
        )
    }

    /// The start of the `Proxy-Status` header (RFC 9209), which also carries the cause into the access log.
    static let statusPrefix = "stellar; error="

    /// - Parameter error: a proxy error type from RFC 9209, section 2.3.
    private static func page(_ status: Int, _ text: String, error: String) -> JSONNode {
        let body = "<!doctype html><meta charset=utf-8><title>\(status)</title><h1>\(status)</h1><p>\(text)</p>\n"
        return page(status, html: body, error: error)
    }

    private static func page(_ status: Int, html body: String, error: String) -> JSONNode {
        var headers = ["Content-Type": "text/html; charset=utf-8", "Proxy-Status": statusPrefix + error]
        if status == 503 { headers["Retry-After"] = "5" }
        return .route([response(status, headers: headers, body: body)])
    }
}
