extension Resources: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable(
        "resources",
        rows: rows,
        hints: ["cpus": "use \"cpu\"", "mem": "use \"memory\""]
    )

    private static let rows: [Field<Self>] = [
        Field(
            "cpu",
            \.cpuMillis,
            summary: """
                The CPU limit in cores, such as `0.5` or `500m`, from \(Resources.minimumCPUMillis)m to \
                \(Resources.maximumCPUMillis / 1000). Default: no limit.
                """,
            format: .optional(.cpus),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "memory",
            \.memory,
            summary: """
                The memory limit, including swap, in bytes or with a unit such as `256MB` or `256MiB`. At least \
                \(Resources.minimumMemory >> 20) MiB. It reserves nothing; see `reservations`. Default: no limit.
                """,
            format: .optional(.size.decoding { $0.memory($1.fields) }),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "pids",
            \.pids,
            summary: "The maximum number of processes and threads. Default: 4096.",
            format: .optional(.integer("a number of processes", in: 1...maximumPids)),
            role: .checkedByService,
            visibility: .visible
        ),
        Field(
            "oom_score_adj",
            \.outOfMemoryScore,
            summary: """
                When the node runs out of memory, the kernel kills containers with higher scores first. A negative \
                score needs the `admin` role. Default: 0.
                """,
            format: .optional(.number(.integer(-1000...1000)) { $0.outOfMemoryScore($1.fields) }),
            role: .checkedByService,
            visibility: .visible
        ),
    ]
}
