import StellarCore
import StellarNet

/// The Caddy handlers that send a request to a replica.
///
/// A request is retried only if no connection could be made, because only then is it certain that the app has not seen it. The
/// exception is a missing asset; see ``retryingAssets(otherwise:)``.
struct CaddyReverseProxy {
    /// How long Caddy caches the list of a host's replicas.
    static let refresh = "100ms"
    /// How long a request waits for a replica that accepts a connection.
    static let defaultTryDuration = Duration.seconds(5)
    /// Shorter than the keep-alive timeout of common servers (2 s in Gunicorn, 5 s in Node.js, Uvicorn and Apache). If the app closes
    /// a connection just as Caddy reuses it, the request fails.
    private static let idleTimeout = "1s"
    /// The number of idle connections that are kept to each replica, for at most ``idleTimeout``. With Caddy's default of 32,
    /// most of the requests of 256 concurrent clients would open a new connection.
    private static let maximumIdleConnections: Int = 1024
    /// How long websockets stay open after a reload.
    private static let streamCloseDelay = "24h"

    var configuration: CaddyConfiguration
    /// The name whose SRV records are the replicas. See ``ProxyNames``.
    var name: String
    var options = Endpoint.HTTP()
    /// The host name to verify if the replicas use HTTPS.
    var host = ""
    /// The name of the cookie for sticky sessions.
    var cookie = ""
    var responseHandlers: [JSONNode] = []
    var reusesConnections = true
    var removedHeaders: [String] = []
    /// If set, replicas get a GET request for this URI, without the body.
    var fixedURI: String?

    private var tryDuration: Duration { options.proxyTryDuration ?? Self.defaultTryDuration }

    /// The handler for requests without a body. Others need ``handlers``.
    var handler: JSONNode { reverseProxy(to: name, retryingFor: tryDuration) }

    /// The handler for a server at a fixed address.
    func handler(dialing address: String) -> JSONNode {
        reverseProxy(source: [upstream(at: address)], retryingFor: tryDuration)
    }

    var handlers: [JSONNode] {
        let reset: [JSONNode] = [.subroute([CaddyPages.removeCookies]), .handler("vars", [("cause", .text(""))])]
        // The wait always ends with an error, because Caddy counts a request as held until that handler has returned.
        let released = JSONNode.route(reset + attempt, match: .variable("released", is: "yes"))
        let wait = JSONNode.subroute(
            [.route([waitForReplacement])],
            errors: [released, .route([CaddyPages.unavailableFailure])]
        )
        return [.subroute([.route(attempt)], errors: [.route([wait], match: Self.isHeld), .route(CaddyPages.rethrow)])]
    }

    private var attempt: [JSONNode] {
        // Go's HTTP/2 client leaves the body open after a failed dial.
        if configuration.version.retriesRequestBodies || options.upstream == .h2c { return [handler] }
        return [.subroute([.route([connectFirst(retryingFor: tryDuration)], match: Self.hasStreamedBody)]), handler]
    }

    /// Prevents truncated responses. Go's HTTP/1 server closes a request's body when the response starts, and Go's client reads
    /// once more after the last byte. If that read comes second, it fails, and the client drops the connection to the replica.
    /// A size limit wraps the body in a reader that remembers the end, so this route sets one that no request reaches.
    ///
    /// `enable_full_duplex` also works, but it resets connections after Caddy has refused an upload.
    static let rememberEndOfBody = JSONNode.route(
        [.bodyLimit(1 << 50)],
        match: .header("Content-Length", matching: "^[0-9]{6,}$")
    )

    // MARK: Holding requests during a replacement

    // A request whose attempts have ended at `ProxyNames.hold` waits for an internal server, and is then tried again. That server
    // answers when the hold ends. The detour lets Caddy count the waiting requests, which it cannot do for retries.

    /// With ``defaultTryDuration``, a request waits for 30 seconds in all.
    private static let holdDuration = Duration.seconds(25)
    /// The limit for all apps of a node.
    private static let maximumHeldRequests = 1000
    private static let heldNameHeader = "Stellar-Route"
    private static let isHeld = JSONNode.variable(
        "{http.reverse_proxy.upstream.host}",
        is: ProxyNames.target(for: ProxyNames.hold.address) + "."
    )

    /// The route of the internal server. It answers with 502 if the hold has not ended in time.
    static func waitingRoom(in configuration: CaddyConfiguration) -> JSONNode {
        let name = ProxyNames.name(waitingFor: "{http.request.header.\(heldNameHeader)}")
        return .route([Self(configuration: configuration, name: name).reverseProxy(to: name, retryingFor: holdDuration)]
        )
    }

    private var waitForReplacement: JSONNode {
        let room: JSONNode = .dictionary([
            ("dial", .text(ProxyLoopback.waitingRoom.target(port: configuration.pagesPort).description)),
            ("max_requests", .number(Self.maximumHeldRequests)),
        ])
        let request: JSONNode = .dictionary([
            ("set", .headers([Self.heldNameHeader: name])), ("delete", .texts(["Connection", "Upgrade", "Expect"])),
        ])
        let timeout = JSONNode.onResponse(status: [502], [.route([.handler("error")])])
        let proceed = JSONNode.onResponse(
            status: [503],
            [.route([.handler("vars", [("released", .text("yes"))]), .handler("error")])]
        )
        // See `CaddyLoginGate` for why the connections are not reused.
        let transport: JSONNode = .dictionary([
            ("protocol", .text("http")), ("keep_alive", .dictionary([("enabled", .flag(false))])),
        ])
        return .handler(
            "reverse_proxy",
            [
                ("upstreams", .list([room])), ("transport", transport),
                ("headers", .dictionary([("request", request)])),
                ("rewrite", .dictionary([("method", .text("HEAD")), ("uri", .text("/?"))])),
                ("handle_response", .list([timeout, proceed])),
            ]
        )
    }

    // MARK: Assets during a rollout

    private static let assetPattern =
        #"(?i)\.(m?js|css|map|json|webmanifest|wasm|woff2?|[ot]tf|eot|svg|png|jpe?g|gif|webp|avif|ico)$"#

    /// A copy that asks the other version for a static file that one version lacks. A page and its fingerprinted script often
    /// go to different replicas.
    ///
    /// - Parameter respond: The handlers that send any other 404 to the client.
    func retryingAssets(otherwise respond: [JSONNode] = [.handler("copy_response")]) -> Self {
        var other = self
        other.options.policy = Endpoint.HTTP().policy
        other.options.proxyFailTimeout = nil
        let otherName = ProxyNames.name(name, otherThan: "{http.reverse_proxy.upstream.host}")
        let retry = JSONNode.subroute(
            [.route([other.reverseProxy(to: otherName, retryingFor: .zero)])],
            errors: [.route(respond)]
        )
        let isAsset = JSONNode.dictionary([
            ("method", .texts(["GET", "HEAD"])), ("path_regexp", .dictionary([("pattern", .text(Self.assetPattern))])),
        ])
        let anyRollout = JSONNode.dictionary([
            ("root", .text("\(CaddyUser.statePath)/versions")), ("try_files", .texts(["/*"])),
        ])
        let duringRollout = JSONNode.subroute([.route([retry], match: .dictionary([("file", anyRollout)]))])
        var proxy = self
        let routes: [JSONNode] = [.route([duringRollout], match: isAsset), .route(respond)]
        proxy.responseHandlers.insert(.onResponse(status: [404], routes), at: 0)
        return proxy
    }

    // MARK: Retrying request bodies before Caddy 2.11.2

    // These versions close a request's body when a connection attempt fails, so the retry fails too. Small bodies are read into
    // memory, where closing does no harm. Other requests first wait for a replica that accepts a connection, and then stream to it.

    private static let bufferedBytes = 99_999
    private static let hasSmallBody = JSONNode.header("Content-Length", matching: "^[0-9]{1,5}$")
    private static let hasStreamedBody: JSONNode = .dictionary([
        ("not", .list([hasSmallBody, .dictionary([("method", .texts(["GET", "HEAD", "OPTIONS", "CONNECT"]))])]))
    ])

    /// Reads a small body into memory, as a side effect of evaluating the placeholder. Caddy replaces the body only in the original
    /// request, so this route must come before any handler that copies the request.
    ///
    /// Newer versions use this too, in place of ``rememberEndOfBody``.
    static let bufferSmallBody = JSONNode.route(
        [
            .bodyLimit(bufferedBytes), .handler("vars", [("body", .text("{http.request.body}"))]),
            .subroute([rejectTruncatedBody]),
        ],
        match: hasSmallBody
    )

    /// The placeholder ignores read errors. When a flood's connections close, proxying and logging its thousands of unfinished
    /// requests would stall all sites for seconds. Caddy 2.8 renamed `skip_log`.
    private static let rejectTruncatedBody = JSONNode.route(
        [.handler("vars", [("log_skip", .flag(true)), ("skip_log", .flag(true))]), CaddyPages.response(400)],
        match: .expression("size(bytes({http.vars.body})) < int({http.request.header.Content-Length})")
    )

    /// Connects to a replica without sending anything: the write deadline has passed before the first byte. The resulting error
    /// leads to a second handler, which sends the real request to the same replica.
    private func connectFirst(retryingFor duration: Duration) -> JSONNode {
        let probe = JSONNode.handler(
            "reverse_proxy",
            upstreams(name) + [
                ("load_balancing", loadBalancing(retryingFor: duration)),
                ("transport", .dictionary(baseTransport + [("write_timeout", .text("1ns"))])),
                // This method makes Caddy leave the body alone.
                ("rewrite", .dictionary([("method", .text("HEAD")), ("uri", .text("/"))])),
                // With a very coarse clock the probe could be sent. Its response must not reach the client.
                ("handle_response", .list([.dictionary([("routes", .list([.route([.handler("error")])]))])])),
            ]
        )
        let sameReplica = ProxyNames.name(
            ofTarget: "{http.reverse_proxy.upstream.host}",
            port: "{http.reverse_proxy.upstream.port}"
        )
        let send = JSONNode.route([reverseProxy(to: sameReplica, retryingFor: .zero)])
        return .subroute([.route([probe])], errors: [.route(CaddyPages.rethrow, match: Self.isHeld), send])
    }

    // MARK: The handler

    private func reverseProxy(to name: String, retryingFor duration: Duration) -> JSONNode {
        reverseProxy(source: upstreams(name), retryingFor: duration)
    }

    private func reverseProxy(source: [(String, JSONNode)], retryingFor duration: Duration) -> JSONNode {
        var members: [(String, JSONNode)] =
            source + [
                ("load_balancing", loadBalancing(retryingFor: duration)),
                ("transport", transport),
            ]
        if let limit = options.proxyFailTimeout {
            let passive: JSONNode = .dictionary([("fail_duration", .text(GoDuration.format(limit)))])
            members.append(("health_checks", .dictionary([("passive", passive)])))
        }
        var headers = options.proxyUpstreamHeaders
        // Caddy 2.11 would send the replica's address to an HTTPS upstream.
        if options.upstream == .https, !headers.keys.contains(where: { $0.lowercased() == "host" }) {
            headers["Host"] = "{http.request.hostport}"
        }
        if !headers.isEmpty || !removedHeaders.isEmpty {
            let request = JSONNode.dictionary([("set", .headers(headers)), ("delete", .texts(removedHeaders))])
            members.append(("headers", .dictionary([("request", request)])))
        }
        if let fixedURI {
            members.append(("rewrite", .dictionary([("method", .text("GET")), ("uri", .text(fixedURI))])))
        }
        if !responseHandlers.isEmpty { members.append(("handle_response", .list(responseHandlers))) }
        if !configuration.trustedProxies.isEmpty {
            members.append(("trusted_proxies", .texts(configuration.trustedProxies)))
        }
        if configuration.version.keepsWebsocketsOnReload {
            members.append(("stream_close_delay", .text(Self.streamCloseDelay)))
        }
        return .handler("reverse_proxy", members)
    }

    private var resolver: JSONNode {
        .dictionary([("addresses", .texts([CaddyUser.namesAddress]))])
    }

    private func upstream(at address: String) -> (String, JSONNode) {
        ("upstreams", .list([.dictionary([("dial", .text(address))])]))
    }

    /// The lookup fails if the client has left. With `srv` alone, Caddy would keep retrying that request, and each retry would
    /// clear the cache under a lock that all sites share. `multi` never clears the cache, and fails only for such a request.
    /// Caddy then picks the static upstream, notices that the request is cancelled, and ends it.
    private func upstreams(_ name: String) -> [(String, JSONNode)] {
        let lookup: JSONNode = .dictionary([
            ("source", .text("srv")), ("name", .text(name)), ("refresh", .text(Self.refresh)),
            ("dial_timeout", .text("1s")), ("resolver", resolver),
        ])
        return [
            ("dynamic_upstreams", .dictionary([("source", .text("multi")), ("sources", .list([lookup]))])),
            upstream(at: ProxyLoopback.retry.target(port: configuration.pagesPort).description),
        ]
    }

    private func loadBalancing(retryingFor duration: Duration) -> JSONNode {
        let usesClientAddress = options.policy == .clientHash && configuration.version.resolvesClientAddress
        let policy = usesClientAddress ? "client_ip_hash" : options.policy.rawValue
        // Caddy always retries a failed dial. By default it also repeats any failed GET; this limits it to requests for which no
        // replica was found, as when the nameserver restarts. Caddy 2.6 formats the missing address as `<nil>`.
        let foundNoReplica = JSONNode.variable("{http.reverse_proxy.upstream.address}", is: "", "<nil>")
        var selection: [(String, JSONNode)] = [("policy", .text(policy))]
        if options.policy == .cookie { selection.append(("name", .text(cookie))) }
        return .dictionary([
            ("selection_policy", .dictionary(selection)),
            ("try_duration", .text(GoDuration.format(duration))), ("try_interval", .text("100ms")),
            ("retry_match", .list([foundNoReplica])),
        ])
    }

    private var baseTransport: [(String, JSONNode)] {
        [("protocol", .text("http")), ("resolver", resolver), ("dial_timeout", .text("2s"))]
    }

    private var transport: JSONNode {
        let keepAlive: JSONNode = .dictionary([
            ("idle_timeout", .text(Self.idleTimeout)),
            ("max_idle_conns_per_host", .number(Self.maximumIdleConnections)),
            ("probe_interval", .text("30s")), ("enabled", .flag(reusesConnections)),
        ])
        // With compression, Caddy would request gzip for a client that did not, and then decompress the response.
        var members = baseTransport + [("keep_alive", keepAlive), ("compression", .flag(false))]
        if let limit = options.timeouts { members.append(("response_header_timeout", .text(GoDuration.format(limit)))) }
        switch options.upstream {
        case .http: break
        case .h2c: members.append(("versions", .texts(["h2c"])))
        case .https:
            let name = host.hasPrefix("*.") ? String(host.dropFirst(2)) : host
            let skips: [(String, JSONNode)] = options.skipsVerification ? [("insecure_skip_verify", .flag(true))] : []
            members.append(("tls", .dictionary([("server_name", .text(name))] + skips)))
        }
        return .dictionary(members)
    }
}
