extension Endpoint: FieldOwner {
    static let blank: Self = Self(service: "", port: 0)

    static let table: ObjectTable<Self> = ObjectTable(
        "an endpoint",
        rows: rows,
        details: details,
        hints: hints,
        shortForm: .text(AppSchema.shortEndpoint) { $0.endpoint(short: $1, at: $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "service",
            \.service,
            summary: "The first label of the SRV name: a DNS label of up to \(Name.maximumLength - 1) characters.",
            format: .text(AppSchema.name) { $0.endpointName($1.fields) }.required,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "protocol",
            \.protocol,
            summary: """
                The protocol. The numbers are those of the API: 1 is `tcp`, 2 is `udp` and 3 is `http`. Files of the \
                original Stellar numbered them from 0. Default: `http` if `host` is set, otherwise `tcp`.
                """,
            format: .choice(schema: .anyOf(.words(of: Kind.self), .integer(1...3))) { $0.endpointKind($1.fields) }
                .alwaysWritten.essential,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "host",
            \.host,
            summary: """
                The host name that the proxy serves. Required for `http`. It can start with `*.` and contain non-ASCII \
                letters. A host name belongs to one app.
                """,
            format: .optional(.text { $0.host($1.fields, kind: $1.owner.protocol) }),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "port",
            \.port,
            summary: "The port in the container.",
            format: .port,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "config",
            \.http,
            summary: "The proxy's settings, for `http` endpoints.",
            format: .optional(.object(HTTP.table).decoding { $0.http($1) }),
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        Each endpoint is announced as the SRV record `_NAME._PROTOCOL.APP.SERVICE.stellar`, in which `NAME` is its \
        `service` field.
        """

    private static var hints: [String: String] {
        let settings: [String] = [
            "tls", "timeouts", "limits", "proxy_upstream_headers", "proxy_try_duration", "proxy_fail_timeout", "path",
            "headers", "basic_auth", "redirect", "forward_auth", "maintenance_page",
        ]
        return settings.reduce(into: ["name": "use \"service\""]) { $0[$1] = "put it in \"config\"" }
    }
}
