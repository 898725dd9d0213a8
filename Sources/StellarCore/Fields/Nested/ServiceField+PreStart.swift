extension PreStartStep: FieldOwner {
    static let blank: Self = Self(command: [])

    static let table: ObjectTable<Self> = ObjectTable(
        "a step",
        rows: rows,
        details: details,
        hints: [
            "environment": "use \"env\"", "working_dir": "use \"workdir\"",
            "image": "steps run in the service's image; for another image, add a job and depend on it",
            "per_replica": "steps run once per deploy", "privileged": "steps have the privileges of their service",
        ],
        check: { $0.check($1, $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "command",
            \.command,
            summary: "Replaces the service's `args` if it has any, and otherwise its command.",
            format: .anyStrings.required,
            role: .deploy,
            visibility: .command
        ),
        Field(
            "user",
            \.user,
            summary: "The user to run as: `NAME`, `NAME:GROUP`, `UID` or `UID:GID`. Default: the service's.",
            format: .optional(.text { $0.user($1.fields) }),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "workdir",
            \.workdir,
            summary: "The working directory. Default: the service's.",
            format: .optional(.text { $0.workdir($1.fields) }),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "env",
            \.env,
            summary: "Environment variables, as `KEY=value`. They add to or override the service's.",
            format: .strings { $0.environment($1.fields) },
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "timeout",
            \.timeout,
            summary: """
                The step's timeout, \(AppSchema.text(AppDecoder.jobTimeouts)). Default: \
                \(AppSchema.text(JobPolicy.defaultTimeout)).
                """,
            format: .duration(in: AppDecoder.jobTimeouts),
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = "A service can have up to \(PreStartStep.maximumCount) steps."
}

extension AppDecoder {
    mutating func preStart(_ fields: DocumentReader.Fields) -> [PreStartStep] {
        let places: [DocumentReader.Place] = reader.list(fields, "pre_start", of: "steps")
        guard places.count <= PreStartStep.maximumCount else {
            report("pre_start", of: fields, "has \(places.count) steps; the limit is \(PreStartStep.maximumCount)")
            return []
        }
        return places.compactMap { PreStartStep.table.decode($0, with: &self) }
    }

    fileprivate mutating func check(_ step: PreStartStep, _ fields: DocumentReader.Fields) {
        guard step.command.first ?? "" == "" else { return }
        report("command", of: fields, "must be a command, such as [\"./manage.py\", \"migrate\"]")
    }
}
