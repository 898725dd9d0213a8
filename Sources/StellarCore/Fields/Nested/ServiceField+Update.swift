extension UpdatePolicy: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable(
        "an update policy",
        rows: rows,
        hints: [
            "parallelism": "use \"max_parallel\"", "monitor": "use \"min_healthy_time\"",
            "failure_action": "use \"on_failure\"", "delay": "use \"min_healthy_time\"",
        ],
        check: { $0.check($1, $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "max_parallel",
            \.statedMaxParallel,
            summary: """
                The number of replicas to update at a time. By default, a service whose new replicas start first \
                updates one, then half of all, and then the rest, if the nodes have room. Other services update one at \
                a time.
                """,
            format: .optional(.integer("a number of replicas", in: 1...AppFile.maximumReplicas)),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "order",
            \.order,
            summary: """
                With `start_first`, a new replica is ready before the old one stops. With `stop_first`, the old one \
                stops first. Default: `stop_first` if the service writes to volumes or host directories, or if it has \
                one replica, no ports and no dependents; otherwise `start_first`. A service that writes to a volume \
                starts first only if that volume has the scope `app`.
                """,
            format: .optional(.choice("an update order")),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "min_healthy_time",
            \.minHealthyTime,
            summary: """
                How long a new replica must run before it counts as ready, up to \
                \(AppSchema.text(AppDecoder.longestUpdate)). Default: `0s`, or \
                \(AppSchema.text(UpdatePolicy.defaultMinHealthyTime)) if the service has neither a health check nor a \
                TCP port. A value below 5s also turns off the watch period at the end of a deploy.
                """,
            format: .optional(.duration(upTo: AppDecoder.longestUpdate)),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "progress_deadline",
            \.progressDeadline,
            summary: """
                How long to wait for the next replica to become ready, from `1s` to \
                \(AppSchema.text(AppDecoder.longestUpdate)). Default: \
                \(AppSchema.text(UpdatePolicy().progressDeadline)).
                """,
            format: .duration(in: .seconds(1)...AppDecoder.longestUpdate),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "on_failure",
            \.onFailure,
            summary: """
                What a deploy does if a new replica fails: roll back, stop without rolling back (`pause`), or \
                continue. By default, it rolls back, but stops if that would put data or a working service at risk.
                """,
            format: .optional(.choice("a failure action")),
            role: .deploy,
            visibility: .visible
        ),
    ]
}

extension AppDecoder {
    /// The maximum value of `min_healthy_time` and `progress_deadline`.
    fileprivate static let longestUpdate: Duration = .seconds(86_400)

    fileprivate mutating func check(_ policy: UpdatePolicy, _ fields: DocumentReader.Fields) {
        guard reader.appliesLimits, policy.minHealthyTime ?? .zero >= policy.progressDeadline,
            fields.node("progress_deadline") != nil
        else { return }
        let message: String = "must be longer than \"min_healthy_time\", or no replica can become ready in time"
        report("progress_deadline", of: fields, message)
    }
}
