extension Endpoint.HTTP: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable(
        "an endpoint's config",
        rows: rows,
        details: details,
        hints: [
            "max_body": "use \"limits\"", "compression": "use \"compress\"", "strip_prefix": "use \"strip_path\"",
            "upstream_protocol": "use \"upstream\"", "sticky": "use \"policy\": \"cookie\"",
        ],
        check: { $0.check($1, $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "path",
            \.path,
            summary: """
                The path prefix to serve, such as `/api`. Other endpoints can serve the rest of the host. Default: all \
                paths.
                """,
            format: .text { $0.pathPrefix($1.fields) },
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "strip_path",
            \.stripsPath,
            summary: "If true, `path` is removed from requests before they reach a replica.",
            format: .flag,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "tls",
            \.servedCertificate,
            summary: """
                If true, the proxy obtains a certificate, serves HTTPS and redirects HTTP. `internal` uses the \
                cluster's own CA, and an object names your own certificate files. Default: `false`.
                """,
            format: .tls,
            role: .checkedByService,
            visibility: .visible
        ),
        Field(
            "policy",
            \.policy,
            summary: """
                The load balancing policy. `least_conn` picks the replica with the fewest requests. `ip_hash` and \
                `uri_hash` pick the same replica for each client or path. `cookie` keeps each browser on one replica \
                (sticky sessions). Those three and `round_robin` work only with up to 24 replicas. Default: `random`.
                """,
            format: .choice("a policy"),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "upstream",
            \.upstream,
            summary: """
                The protocol that the replicas speak. `h2c` is HTTP/2 without TLS, as used by gRPC. Default: `http`.
                """,
            format: .choice("an upstream protocol"),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "insecure_skip_verify",
            \.skipsVerification,
            summary: "If true, the certificates of `https` replicas are not verified.",
            format: .flag,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "timeouts",
            \.timeouts,
            summary: """
                How long to wait for a replica's response headers before responding with 504, \
                \(AppSchema.text(AppDecoder.proxyTimeouts)). Default: no timeout.
                """,
            format: .optional(.duration(in: AppDecoder.proxyTimeouts)),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "proxy_try_duration",
            \.proxyTryDuration,
            summary: """
                How long to keep trying to connect to a replica for one request, up to \
                \(AppSchema.text(AppDecoder.proxyTimeouts.upperBound)). Default: `5s`.
                """,
            format: .optional(.duration(upTo: AppDecoder.proxyTimeouts.upperBound)),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "proxy_fail_timeout",
            \.proxyFailTimeout,
            summary: """
                How long to avoid a replica after it fails, up to \
                \(AppSchema.text(AppDecoder.proxyTimeouts.upperBound)). Caddy 2.6 remembers failures only while \
                requests to the host overlap, so prefer a `health_check`.
                """,
            format: .optional(.duration(upTo: AppDecoder.proxyTimeouts.upperBound)),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "limits",
            \.limits,
            summary: "The maximum size of a request body, such as `10MB`. Larger requests get 413. Default: no limit.",
            format: .text { $0.bodyLimit($1.fields) },
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "proxy_upstream_headers",
            \.proxyUpstreamHeaders,
            summary: "Headers to set in requests to replicas.",
            format: .map { $0.headers($1.fields, $1.name) },
            role: .checkedByService,
            visibility: .secret
        ),
        Field(
            "headers",
            \.headers,
            summary: "Headers to set in responses.",
            format: .map { $0.headers($1.fields, $1.name) },
            role: .checkedByService,
            visibility: .secret
        ),
        Field(
            "allow",
            \.allowedNetworks,
            summary: """
                The client addresses and networks to serve, such as `203.0.113.0/24`. Others get status 403. Default: \
                private networks for a private name such as `admin.internal`, and otherwise everyone.
                """,
            format: .strings { $0.allowedNetworks($1.fields) },
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "basic_auth",
            \.users,
            summary: """
                Requires HTTP basic authentication. Maps each user name to a bcrypt hash from `caddy hash-password`.
                """,
            format: .map { $0.users($1.fields) },
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "forward_auth",
            \.forwardAuth,
            summary: "A login gate: a service that must approve each request.",
            format: .optional(.object(ForwardAuth.table)),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "redirect",
            \.redirect,
            summary: """
                Redirects all requests to another site, such as `https://example.com`, with status 308. The path and \
                query are kept.
                """,
            format: .optional(.text { $0.redirect($1.fields) }),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "maintenance_page",
            \.maintenancePage,
            summary: """
                The HTML to send with status 503 while the service is stopped or has no ready replica, up to \
                \(AppDecoder.maximumPageBytes >> 10) KiB. Default: a built-in page.
                """,
            format: .optional(.text { $0.maintenancePage($1.fields) }),
            role: .deploy,
            visibility: .freeText
        ),
        Field(
            "compress",
            \.compresses,
            summary: "If true, responses other than event streams are compressed with zstd or gzip.",
            format: .flag,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "caddy",
            \.directives,
            summary: "Caddyfile directives that run before a request reaches a replica, such as `redir /old /new`.",
            format: .strings { $0.directives($1.fields) },
            role: .checkedByService,
            visibility: .secret
        ),
    ]

    private static let details: String = """
        Endpoints with the same host and path must have the same settings. `caddy`, certificate files, and headers \
        with other than [the safe placeholders](../Guides/HTTPS.md#placeholders) need the `admin` role.
        """

    /// ``tls`` and ``certificate`` as the one value that the app file has for them.
    private var servedCertificate: Certificate? {
        get { tls ? certificate : nil }
        set { (tls, certificate) = (newValue != nil, newValue ?? .automatic) }
    }
}

extension FieldFormat<Endpoint.HTTP, Endpoint.HTTP.Certificate?> {
    /// A Boolean, `"internal"`, or the paths of certificate files.
    fileprivate static var tls: Self {
        Self(
            schema: .anyOf(.boolean, .words(["internal"]), AppSchema.certificate),
            decode: { .some($0.certificate($1.fields)) },
            encode: { source in
                switch source {
                case nil, .automatic: .bool(source != nil)
                case .internalCA: .string("internal")
                case .files(let certificate, let key): .map(["certificate": certificate, "key": key])
                }
            }
        ).alwaysWritten
    }
}

extension AppDecoder {
    mutating func http(_ source: Field<Endpoint>.Source) -> Endpoint.HTTP? {
        guard let place = source.place else { return nil }
        // A separate decoder, because the row of the protocol has already reported an invalid one.
        var silent: AppDecoder = AppDecoder()
        let kind: Endpoint.Kind = silent.endpointKind(source.fields) ?? .http
        return Endpoint.HTTP.table.decode(place, with: &self) { decoder, http, fields in
            if kind != .http {
                decoder.report(place, "applies only to http endpoints; remove it, or set \"protocol\": \"http\"")
            }
            if let origin = http.redirect, !decoder.check(redirect: origin, from: source.owner.host, fields) {
                http.redirect = nil
            }
        }
    }

    fileprivate mutating func check(_ http: Endpoint.HTTP, _ fields: DocumentReader.Fields) {
        if http.stripsPath, http.path.isEmpty {
            report("strip_path", of: fields, "has no effect without \"path\"")
        }
        if http.stripsPath, http.redirect != nil {
            let message: String = "cannot be combined with \"redirect\", which keeps the path; remove one of them"
            report("strip_path", of: fields, message)
        }
        if http.skipsVerification, http.upstream != .https {
            let message: String = "applies only to replicas that serve HTTPS; set \"upstream\": \"https\", or remove it"
            report("insecure_skip_verify", of: fields, message)
        }
    }
}
