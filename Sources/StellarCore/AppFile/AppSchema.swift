/// The objects of the app file and their members. The decoder accepts exactly these names.
///
/// The members of a service come from the field table, ``ServiceField/all``.
enum AppSchema {
    static let name = JSONSchema.string(matching: "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$")
    static let replicas = JSONSchema.integer(0...AppFile.maximumReplicas)
    static let restartCondition = JSONSchema.words(of: RestartPolicy.Condition.self)
    private static let portNumber = JSONSchema.integer(1...65_535)
    private static let userID = JSONSchema.integer(0...Int(UInt32.max) - 1)
    private static let absolutePath = JSONSchema.string(matching: "^/")
    private static let limit = JSONSchema.anyOf(.number, .words(["unlimited"]))

    static let app = JSONSchema.object(
        required: ["name", "services"],
        [
            ("name", name.described("The name of the app: a DNS label.")),
            ("labels", .strings.described("Labels of the app, as key=value.")),
            ("services", .list(of: service).with("minItems", .number("1")).described("The services of the app.")),
            ("secrets", .map(of: secretSource).described("The secrets that get their values in a deploy, by name.")),
            ("$schema", .string.described("The location of this schema, for editors. Stellar ignores it.")),
        ]
    )

    static let service = JSONSchema.object(
        required: ["name"],
        ServiceField.all.map { ($0.name, $0.schema) }
    ).requiring(anyOf: "image", "build")

    static let build = JSONSchema.object([
        ("context", .string.described("The directory to build in, relative to the app file, or a Git URL.")),
        ("dockerfile", .string.described("The path of the Dockerfile, relative to the context.")),
        ("target", .string.described("The stage to build.")),
        ("args", .strings.described("Build arguments, as KEY=value.")),
    ])

    static let process = JSONSchema.object([
        ("uid", userID.described("The numeric user.")),
        ("gid", userID.described("The numeric group.")),
        ("user", .string.described("NAME, NAME:GROUP, UID or UID:GID, instead of uid and gid.")),
        ("args", .strings.described("Replaces the image's entrypoint and command.")),
        ("entrypoint", .strings.described("Replaces the image's entrypoint, and drops its command.")),
        ("command", .strings.described("Replaces the image's command.")),
        ("env", .strings.described("Environment variables, as KEY=value.")),
        ("workdir", .string.described("The working directory.")),
    ])

    static let mount = JSONSchema.object(
        required: ["destination"],
        [
            ("type", .words(Mount.knownTypes).described("The file system type. The default is bind.")),
            ("source", .string.described("The path on the node, for a bind mount.")),
            ("destination", absolutePath.described("The path in the container.")),
            ("options", .strings.described("Options of mount(8), such as ro.")),
            ("create", .boolean.described("If true, a missing source directory is created.")),
        ]
    )

    static let volume = JSONSchema.object(
        required: ["name", "destination"],
        [
            ("name", name.described("The name of the volume: a DNS label.")),
            ("destination", absolutePath.described("The path in the container.")),
            ("read_only", .boolean.described("If true, the container cannot write to the volume.")),
            ("subpath", .string.described("The directory in the volume to mount.")),
            (
                "scope",
                .words(of: Volume.Scope.self).described(
                    "Whether the app shares the volume, or each replica has its own."
                )
            ),
        ]
    )

    static let file = JSONSchema.object(
        required: ["destination"],
        [
            ("source", .string.described("The file or directory to upload, relative to the app file.")),
            ("content", .string.described("The text of the file, instead of a source.")),
            ("digest", .string.described("The hash of content that was uploaded earlier, instead of a source.")),
            ("destination", absolutePath.described("The path in the container.")),
            ("read_only", .boolean.described("If true, the container cannot change its copy.")),
            ("mode", .string(matching: "^0*[0-7]{1,3}$").described("The permissions in octal, such as 0440.")),
            ("uid", userID.described("The owner. The default is the user of the container's process.")),
            ("gid", userID.described("The group. The default is the group of the container's process.")),
        ]
    )

    static let standby = JSONSchema.object([
        ("copies", .integer(1...StandbyPolicy.maximumCopies).described("How many other nodes keep a copy.")),
        ("every", .duration.described("How often the copies are updated.")),
    ])

    static let endpoint = JSONSchema.object(
        required: ["service", "port"],
        [
            ("service", name.described("The first label of the SRV name.")),
            (
                "protocol",
                .anyOf(.words(of: Endpoint.Kind.self), .integer(1...3)).described("http with a host, else tcp.")
            ),
            ("host", .string.described("The host name that the proxy serves, for http.")),
            ("port", portNumber.described("The port in the container.")),
            ("config", http.described("Settings of the proxy, for http.")),
        ]
    )

    static let shortEndpoint = JSONSchema.string(matching: "^[^:/]+(/[^:]*)?:[0-9]+/https?$")
        .described("A web endpoint, such as shop.example.com:8080/https. The port is the one in the container.")

    static let http = JSONSchema.object([
        ("path", .string.described("The path prefix to serve, such as /api.")),
        ("strip_path", .boolean.described("If true, the prefix is removed from requests.")),
        ("tls", .anyOf(.boolean, .words(["internal"]), certificate).described("Whether to serve HTTPS.")),
        ("policy", .words(of: Endpoint.HTTP.Policy.self).described("The load balancing policy.")),
        ("upstream", .words(of: Endpoint.HTTP.Upstream.self).described("The protocol of the replicas.")),
        ("insecure_skip_verify", .boolean.described("If true, a replica's certificate is not verified.")),
        ("timeouts", .duration.described("How long to wait for a replica's response headers.")),
        ("proxy_try_duration", .duration.described("How long to try replicas for one request.")),
        ("proxy_fail_timeout", .duration.described("How long to avoid a replica that failed.")),
        ("limits", .string.described("The largest request body, such as 10MB.")),
        ("proxy_upstream_headers", .stringMap.described("Headers to set in requests.")),
        ("headers", .stringMap.described("Headers to set in responses.")),
        ("basic_auth", .stringMap.described("Users, with the bcrypt hashes of their passwords.")),
        ("compress", .boolean.described("If true, responses are compressed.")),
        ("caddy", .strings.described("Additional Caddyfile directives.")),
    ])

    static let certificate = JSONSchema.object(
        required: ["certificate", "key"],
        [
            ("certificate", absolutePath.described("The certificate chain on the nodes, in PEM format.")),
            ("key", absolutePath.described("The private key on the nodes.")),
        ]
    )

    static let port = JSONSchema.object(
        required: ["port"],
        [
            ("port", .string.described("[PLACE:]PORTS:CONTAINER-PORTS[/PROTOCOL]")),
            ("mode", .words(of: PublishedPort.Mode.self).described("mesh: all nodes. host: nodes with a replica.")),
        ]
    )

    static let placementPreference = JSONSchema.object([
        ("node_ids", .strings.described("The ids of nodes that may run the service.")),
        ("labels", .stringMap.described("The labels of nodes that may run the service.")),
        ("replicas", replicas.described("The number of replicas, if the service does not set it.")),
        ("spread", .anyOf(.string, .strings).described("Node label keys to spread the replicas over.")),
        ("max_replicas_per_node", .integer(1...AppFile.maximumReplicas).described("The limit per node.")),
    ])

    static let restart = JSONSchema.object([
        ("condition", restartCondition.described("Which exits cause a restart.")),
        ("max_retries", .integer(0...Int(AppDecoder.maximumRetries)).described("The most restarts in a row.")),
        ("delay", .duration.described("The wait before the first restart. It doubles each time.")),
        ("max_delay", .duration.described("The longest wait.")),
    ])

    static let update = JSONSchema.object([
        ("max_parallel", .integer(1...AppFile.maximumReplicas).described("How many replicas change at once.")),
        ("order", .words(of: UpdatePolicy.Order.self).described("Whether the new replica starts first.")),
        ("min_healthy_time", .duration.described("How long a new replica must run in a rollout.")),
        ("progress_deadline", .duration.described("How long the update may go without progress.")),
        ("on_failure", .words(of: UpdatePolicy.FailureAction.self).described("What to do if a replica fails.")),
    ])

    static let job = JSONSchema.object([
        ("schedule", .string.described("When to run, in cron syntax: 0 3 * * *.")),
        ("timezone", .string.described("The time zone of the schedule, such as Europe/Berlin. The default is UTC.")),
        ("manual", .boolean.described("If true, the job runs only with sctl jobs run.")),
        ("retries", .integer(0...JobPolicy.maximumRetries).described("How often to try a failed run again.")),
        ("timeout", .duration.described("The time limit of each attempt. The default is 1h.")),
    ])

    static let step = JSONSchema.object(
        required: ["command"],
        [
            ("command", .strings.described("Replaces the service's args or command.")),
            ("user", .string.described("NAME, NAME:GROUP, UID or UID:GID.")),
            ("workdir", .string.described("The working directory.")),
            ("env", .strings.described("Additional environment variables, as KEY=value.")),
            ("timeout", .duration.described("The time limit. The default is 1h.")),
        ]
    )

    static let dependencyCondition = JSONSchema.words(of: DependencyCondition.self)
    static let dependency = JSONSchema.object([("condition", dependencyCondition.described("What to wait for."))])

    static let resources = JSONSchema.object([
        ("cpu", .anyOf(.number, .string).described("CPUs, such as 0.5 or 500m.")),
        ("memory", .size.described("Memory including swap, such as 256MiB.")),
        ("pids", .integer(1...Int(Resources.maximumPids)).described("Processes and threads.")),
        ("oom_score_adj", .integer(-1000...1000).described("Higher scores are killed first when memory runs out.")),
    ])

    static let healthCheck = JSONSchema.object([
        ("type", .words(["exec", "http", "tcp", "grpc", "none"]).described("By default, the other fields decide.")),
        ("command", .strings.described("exec: the command to run in the container.")),
        ("port", portNumber.described("tcp, http and grpc: the port in the container.")),
        ("path", absolutePath.described("http: the path to request.")),
        ("headers", .stringMap.described("http: additional request headers.")),
        ("status", .anyOf(.integer(100...599), .string).described("http: healthy statuses, such as 200-299.")),
        ("body", .string.described("http: text that the response must contain.")),
        ("service", .string.described("grpc: the service to ask about.")),
        ("interval", .duration.described("The time between checks.")),
        ("timeout", .duration.described("The time limit of one check.")),
        ("start_period", .duration.described("Extra time for a new replica to become healthy.")),
        ("start_interval", .duration.described("The time between checks until the first success.")),
        ("retries", .integer(1...1000).described("Failures in a row that make a replica unhealthy.")),
    ])

    static let capabilities = JSONSchema.object([
        ("add", .strings.described("Capabilities to add, such as NET_ADMIN.")),
        ("drop", .strings.described("Capabilities to drop, or ALL.")),
    ])

    static let logging = JSONSchema.object([
        ("max_size", .size.described("The size of one log file, such as 10MiB.")),
        ("max_files", .integer(1...100).described("The number of log files.")),
    ])

    static let ulimits = JSONSchema.object(ProcessLimit.knownNames.map { ($0, .anyOf(limit, ulimit)) })
    static let ulimit = JSONSchema.object([("soft", limit), ("hard", limit)])
}

extension AppFile {
    /// The JSON Schema of the app file, as published in `Docs/app.schema.json`.
    ///
    /// It checks names, types and simple ranges. The parser checks more, such as rules that combine several fields.
    public static var schema: String {
        let root = AppSchema.app
            .with("title", .string("Stellar app file"))
            .with("$schema", .string("http://json-schema.org/draft-07/schema#"))
        return JSONNode(root.value).text(indented: true)
    }
}
