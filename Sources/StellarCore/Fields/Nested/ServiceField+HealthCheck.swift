extension HealthCheck: FieldOwner {
    static let blank: Self = Self(probe: .none)

    static let table: ObjectTable<Self> = ObjectTable(
        "a health check",
        rows: rows,
        details: details,
        hints: ["test": "use \"command\"", "disable": "use \"type\": \"none\"", "url": "use \"port\" and \"path\""],
        abbreviate: { $0.probe == .none ? .map(["type": "none"]) : nil }
    )

    private static let rows: [Field<Self>] = [
        Field(
            union: \.probe,
            members: probeMembers,
            decode: { $0.probe($1) },
            encode: { $0.encode(to: &$1) },
            visibility: .only { $0.visibleParts($1) }
        ),
        Field(
            "interval",
            \.interval,
            summary: """
                The time between checks, \(AppSchema.text(AppDecoder.healthTimes)). Default: \
                \(AppSchema.text(HealthCheck.defaultInterval)).
                """,
            format: .duration(in: AppDecoder.healthTimes).alwaysWritten,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "timeout",
            \.timeout,
            summary: """
                The timeout of one check, \(AppSchema.text(AppDecoder.healthTimes)). Default: \
                \(AppSchema.text(HealthCheck.defaultTimeout)).
                """,
            format: .duration(in: AppDecoder.healthTimes).alwaysWritten,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "start_period",
            \.startPeriod,
            summary: """
                Extra time for a new replica to become healthy, on top of `retries` times `interval`. Up to \
                \(AppSchema.text(AppDecoder.healthTimes.upperBound)). Default: `0s`.
                """,
            format: .duration(upTo: AppDecoder.healthTimes.upperBound),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "start_interval",
            \.startInterval,
            summary: """
                The time between checks until the first success, if that is shorter than `interval`. Default: \
                \(AppSchema.text(HealthCheck.defaultStartInterval)), and less in the first seconds.
                """,
            format: .duration(in: AppDecoder.healthTimes),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "retries",
            \.retries,
            summary: """
                The number of consecutive failures that make a replica unhealthy. Default: \
                \(HealthCheck.defaultRetries).
                """,
            format: .integer("a number of failures", in: 1...1000).alwaysWritten,
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        [Health checks](../Guides/HealthChecks.md) explains how a check affects traffic and deploys, and what Stellar \
        checks without one.
        """

    private static let probeMembers: [(name: String, schema: JSONSchema, summary: String)] = [
        (
            "type", .words(["exec", "http", "tcp", "grpc", "none"]),
            "The kind of check. Default: `exec` if `command` is set, `http` if `path` is set, otherwise `tcp`."
        ),
        (
            "command", .strings,
            """
            For `exec`: the command to run in the container, as its user. Exit status 0 is healthy. Processes that it \
            leaves running are killed.
            """
        ),
        ("port", AppSchema.portNumber, "For `tcp`, `http` and `grpc`: the port in the container."),
        ("path", AppSchema.absolutePath, "For `http`: the path to request. Default: `/`."),
        (
            "headers", .stringMap,
            """
            For `http`: additional request headers. If an `http` endpoint has the same port, the check also sends its \
            `Host` (unless that is a wildcard), and `X-Forwarded-Proto: https` if it uses TLS. Your headers override \
            these.
            """
        ),
        (
            "status", .anyOf(.integer(100...599), .string),
            """
            For `http`: the healthy status code, or a range. Default: \
            `\(HealthCheck.Request.defaultStatus.lowerBound)-\(HealthCheck.Request.defaultStatus.upperBound)`.
            """
        ),
        ("body", .string, "For `http`: text that the first 64 KiB of the response must contain."),
        (
            "service", .string,
            "For `grpc`: the service name to send to `grpc.health.v1.Health`. Default: the whole server."
        ),
    ]
}

extension HealthCheck.Probe {
    fileprivate func encode(to members: inout ObjectBuilder) {
        switch self {
        case .exec(let command):
            members.add("type", .string("exec"))
            members.add("command", .strings(command))
        case .tcp(let port):
            members.add("type", .string("tcp"))
            members.add("port", .number("\(port)"))
        case .http(let request):
            members.add("type", .string("http"))
            members.add("port", .number("\(request.port)"))
            members.add("path", .string(request.path))
            members.add("headers", map: request.headers)
            if request.status != HealthCheck.Request.defaultStatus {
                members.add("status", .string("\(request.status.lowerBound)-\(request.status.upperBound)"))
            }
            if !request.body.isEmpty { members.add("body", .string(request.body)) }
        case .grpc(let port, let service):
            members.add("type", .string("grpc"))
            members.add("port", .number("\(port)"))
            if !service.isEmpty { members.add("service", .string(service)) }
        case .none:
            members.add("type", .string("none"))
        }
    }

    /// The headers of a request are secret. Its query and the expected body are free text.
    fileprivate func visibleParts(_ redaction: Redaction) -> Self {
        switch self {
        case .tcp, .grpc, .none: self
        case .exec(let command): .exec(command: redaction.visibleWords(of: command))
        case .http(let request) where redaction == .secrets:
            .http(.init(port: request.port, path: request.path, status: request.status, body: request.body))
        case .http(let request):
            .http(.init(port: request.port, path: String(request.path.prefix { $0 != "?" }), status: request.status))
        }
    }
}
