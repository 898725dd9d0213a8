/// Placement, restarts, updates, health checks and jobs.
extension AppSchema {
    static let placementPreference = JSONSchema.object([
        ("node_ids", .strings, "The names of the nodes that may run the service."),
        (
            "labels", .stringMap,
            "The labels of the nodes that may run the service. A node label with an empty value matches any value."
        ),
        ("replicas", replicas, "The number of replicas, if the service does not set it."),
        (
            "spread", .anyOf(.string, .strings),
            """
            Node label keys, such as `zone`. Replicas are spread evenly over the values of the first key, then of \
            the second.
            """
        ),
        (
            "max_replicas_per_node", .integer(1...AppFile.maximumReplicas),
            "The maximum number of replicas on one node. Default: no limit."
        ),
    ])
    .described(
        """
        A node may run the service if it is in `node_ids` or has all of the `labels`. If neither is set, any node may. \
        If the service sets `node`, only `max_replicas_per_node` applies.

        A replica stays on its node for as long as that node may run it. A new replica also needs a node that accepts \
        replicas, supports the image's platform, and has enough unreserved memory. If there is none, nothing is \
        created. Among those nodes, the scheduler prefers, in order:

        1. Nodes with enough unreserved CPU.
        2. Nodes with the fewest replicas of the service, counted by each `spread` label and then by node.
        3. Nodes with the fewest containers.
        4. The node that received the command.
        """
    )

    static let restart = JSONSchema.object([
        (
            "condition", restartCondition,
            """
            `always` restarts a replica after any exit, and `on-failure` after a non-zero exit status. Default: \
            `always`.
            """
        ),
        (
            "max_retries", .integer(0...Int(AppDecoder.maximumRetries)),
            "The maximum number of consecutive restarts. Default: 0, which means no limit."
        ),
        (
            "delay", .duration,
            """
            The delay before the first restart, \(text(AppDecoder.restartDelays)). It doubles with each restart. \
            Default: \(text(RestartPolicy.defaultDelay)).
            """
        ),
        (
            "max_delay", .duration,
            """
            The maximum delay, from `delay` to \(text(AppDecoder.restartDelays.upperBound)). Default: \
            \(text(RestartPolicy.defaultMaxDelay)).
            """
        ),
    ])
    .described(
        """
        The short form is the condition, such as `restart: on-failure`. `true` means `always`, and `false` means \
        `never`. The delay and the retry count are reset once a replica has run for ten seconds, or for the last delay \
        if that is longer.
        """
    )

    static let update = JSONSchema.object([
        (
            "max_parallel", .integer(1...AppFile.maximumReplicas),
            "The number of replicas to update at a time. Default: \(UpdatePolicy().maxParallel)."
        ),
        (
            "order", .words(of: UpdatePolicy.Order.self),
            """
            With `start_first`, a new replica is ready before the old one stops. With `stop_first`, the old one \
            stops first. Default: `stop_first` if the service writes to volumes or host directories, or if it has \
            one replica, no ports and no dependents; otherwise `start_first`. A service that writes to a volume \
            starts first only if that volume has the scope `app`.
            """
        ),
        (
            "min_healthy_time", .duration,
            """
            How long a new replica must run before it counts as ready, up to \(text(AppDecoder.longestUpdate)). \
            Default: `0s`, or \(text(UpdatePolicy.defaultMinHealthyTime)) if the service has neither a health \
            check nor a TCP port. A value below 5s also turns off the watch period at the end of a deploy.
            """
        ),
        (
            "progress_deadline", .duration,
            """
            How long to wait for the next replica to become ready, from `1s` to \(text(AppDecoder.longestUpdate)). \
            Default: \(text(UpdatePolicy().progressDeadline)).
            """
        ),
        (
            "on_failure", .words(of: UpdatePolicy.FailureAction.self),
            """
            What a deploy does if a new replica fails: roll back, stop without rolling back (`pause`), or continue. \
            By default, it rolls back, but stops if that would put data or a working service at risk.
            """
        ),
    ])

    static let healthCheck = JSONSchema.object([
        (
            "type", .words(["exec", "http", "tcp", "grpc", "none"]),
            "The kind of check. Default: `exec` if `command` is set, `http` if `path` is set, otherwise `tcp`."
        ),
        (
            "command", .strings,
            """
            For `exec`: the command to run in the container, as its user. Exit status 0 is healthy. Processes that \
            it leaves running are killed.
            """
        ),
        ("port", portNumber, "For `tcp`, `http` and `grpc`: the port in the container."),
        ("path", absolutePath, "For `http`: the path to request. Default: `/`."),
        (
            "headers", .stringMap,
            """
            For `http`: additional request headers. If an `http` endpoint has the same port, the check also sends \
            its `Host` (unless that is a wildcard), and `X-Forwarded-Proto: https` if it uses TLS. Your headers \
            override these.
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
        (
            "interval", .duration,
            """
            The time between checks, \(text(AppDecoder.healthTimes)). Default: \
            \(text(HealthCheck.defaultInterval)).
            """
        ),
        (
            "timeout", .duration,
            """
            The timeout of one check, \(text(AppDecoder.healthTimes)). Default: \
            \(text(HealthCheck.defaultTimeout)).
            """
        ),
        (
            "start_period", .duration,
            """
            Extra time for a new replica to become healthy, on top of `retries` times `interval`. Up to \
            \(text(AppDecoder.healthTimes.upperBound)). Default: `0s`.
            """
        ),
        (
            "start_interval", .duration,
            """
            The time between checks until the first success, if that is shorter than `interval`. Default: \
            \(text(HealthCheck.defaultStartInterval)), and less in the first seconds.
            """
        ),
        (
            "retries", .integer(1...1000),
            """
            The number of consecutive failures that make a replica unhealthy. Default: \
            \(HealthCheck.defaultRetries).
            """
        ),
    ])
    .described(
        """
        Traffic goes to the healthy replicas. While there are none, it goes to those that accept connections, although \
        the proxy first gives a new replica 20 seconds. An unhealthy replica keeps running, unless you set \
        `restart_unhealthy`. `sctl why` shows the check's output.

        Without `health_check`, Stellar uses the image's `HEALTHCHECK`. If there is none, a replica is ready once its \
        port accepts a TCP connection. Stellar checks the first `http` endpoint, or else the first `tcp` endpoint, or \
        else the first published TCP port. Without an `http` endpoint, another of these ports is enough after it has \
        been open for five seconds, unless another replica serves the first one. This readiness check stops at its \
        first success, and never restarts a replica. `type: none` turns both off.

        A deploy waits up to `update.progress_deadline` for the port to open. It fails sooner if the process listens \
        only on 127.0.0.1, or only on other ports, for 30 seconds. If your app opens another port long before its main \
        port, give it a `health_check` with a `start_period`.
        """
    )

    static let dependencyCondition = JSONSchema.words(of: DependencyCondition.self)

    static let dependency = JSONSchema.object([
        ("condition", dependencyCondition, "The state to wait for.")
    ])
    .described(
        """
        Write a list of service names, such as `[db]`, or map each name to a condition, such as `{db: \
        service_healthy}`, or to an object.
        """
    )

    static let step = JSONSchema.object(
        required: ["command"],
        [
            ("command", .strings, "Replaces the service's `args` if it has any, and otherwise its command."),
            ("user", .string, "The user to run as: `NAME`, `NAME:GROUP`, `UID` or `UID:GID`. Default: the service's."),
            ("workdir", .string, "The working directory. Default: the service's."),
            ("env", .strings, "Environment variables, as `KEY=value`. They add to or override the service's."),
            (
                "timeout", .duration,
                "The step's timeout, \(text(AppDecoder.jobTimeouts)). Default: \(text(JobPolicy.defaultTimeout))."
            ),
        ]
    )
    .described("A service can have up to \(PreStartStep.maximumCount) steps.")

    static let job = JSONSchema.object([
        (
            "schedule", .string,
            "When to run, in crontab(5) syntax, such as `0 3 * * *`. With `@addresses`, "
                + "the job runs whenever the healthy public addresses change."
        ),
        ("timezone", .string, "The schedule's IANA time zone, such as `Europe/Berlin`. Default: UTC."),
        ("manual", .boolean, "If true, the job runs only with `sctl jobs run`."),
        ("retries", .integer(0...JobPolicy.maximumRetries), "The number of times to retry a failed run. Default: 0."),
        (
            "timeout", .duration,
            """
            The timeout of each attempt, \(text(AppDecoder.jobTimeouts)). Default: \
            \(text(JobPolicy.defaultTimeout)).
            """
        ),
    ])
    .described(
        "A job without `schedule` or `manual` runs in each deploy that adds or changes it or a service that depends on it."
    )
}
