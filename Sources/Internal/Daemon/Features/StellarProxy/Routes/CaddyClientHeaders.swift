import StellarCore

/// The Caddy routes that keep a visitor from forging the headers in which proxies report a client's address.
enum CaddyClientHeaders {
    private static let realIP = "X-Real-Ip"
    /// The other headers that common frameworks read. Caddy sets `X-Forwarded-For`, `-Host` and `-Proto` again afterwards.
    private static let others = [
        "Forwarded", "Forwarded-For", "X-Forwarded", "X-Forwarded-*", "X-Original-Forwarded-For", "Client-Ip",
        "X-Client-Ip", "X-Cluster-Client-Ip", "True-Client-Ip", "Cf-Connecting-Ip", "Cf-Connecting-Ipv6",
        "Cf-Pseudo-Ipv4", "Fastly-Client-Ip", "Fly-Client-Ip", "Cloudfront-Viewer-Address", "X-Azure-Clientip",
        "X-Appengine-User-Ip", "X-Envoy-External-Address", "Proxy-Client-Ip", "Wl-Proxy-Client-Ip", "Remote-Addr",
    ]

    /// CGI, WSGI and Rack read `_` in a header's name like `-`, and PHP also reads `.` that way. CDNs pass such headers on,
    /// so they are removed whoever sends them. ``CaddyLoginGate`` relies on this too. Caddy 2.11.4 drops underscores itself.
    private static let lookalikes = ["*_*", "*.*"]

    /// Matches a request that arrived with `X-Forwarded-For`, even after that header has been removed.
    static let isRelayed: JSONNode = .variable("relayed", is: "yes")
    private static let noteRelay: JSONNode = .route(
        [.handler("vars", [("relayed", .text("yes"))])],
        match: .dictionary([("header", .headers(["X-Forwarded-For": "*"]))])
    )

    static func routes(trusting proxies: [String]) -> [JSONNode] {
        let isTrusted = JSONNode.dictionary([("remote_ip", .dictionary([("ranges", .texts(proxies))]))])
        // Caddy would convert each name to lowercase for every request.
        let removed: [String] = lookalikes + others.map { $0.lowercased() }
        let replace = JSONNode.requestHeaders([
            ("set", .headers([realIP: "{http.request.remote.host}"])), ("delete", .texts(removed)), keeping([realIP]),
        ])
        guard !proxies.isEmpty else { return [noteRelay, .route([replace])] }
        return [
            noteRelay,
            .route([.requestHeaders([("delete", .texts(lookalikes))])], match: isTrusted),
            .route([replace], match: JSONNode.not(isTrusted)),
        ]
    }

    /// The header operation that keeps a client from having `names` removed by listing them in `Connection` (RFC 9110,
    /// section 7.6.1).
    static func keeping(_ names: [String]) -> (String, JSONNode) {
        JSONNode.replacement(of: "(?i)\\b(\(names.joined(separator: "|")))\\b", with: "ignored", in: "Connection")
    }
}
