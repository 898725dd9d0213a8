extension JobPolicy: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable(
        "a job",
        rows: rows,
        details: details,
        hints: ["cron": "use \"schedule\"", "triggers": "use \"schedule\" or \"manual\""],
        check: { $0.check($1, $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "schedule",
            \.schedule,
            summary: """
                When to run, in crontab(5) syntax, such as `0 3 * * *`. With `@addresses`, the job runs whenever the \
                healthy public addresses change.
                """,
            format: .optional(
                FieldFormat(
                    schema: .string,
                    decode: { $0.schedule($1.fields, $1.name) },
                    encode: { .string($0.description) }
                )
            ),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "timezone",
            \.timeZone,
            summary: "The schedule's IANA time zone, such as `Europe/Berlin`. Default: UTC.",
            format: .optional(.anyText),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "manual",
            \.isManual,
            summary: "If true, the job runs only with `sctl jobs run`.",
            format: .flag,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "retries",
            \.retries,
            summary: "The number of times to retry a failed run. Default: 0.",
            format: .integer("a number of retries", in: 0...maximumRetries),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "timeout",
            \.timeout,
            summary: """
                The timeout of each attempt, \(AppSchema.text(AppDecoder.jobTimeouts)). Default: \
                \(AppSchema.text(JobPolicy.defaultTimeout)).
                """,
            format: .duration(in: AppDecoder.jobTimeouts),
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        A job without `schedule` or `manual` runs in each deploy that adds or changes it or a service that depends on \
        it.
        """
}

extension AppDecoder {
    static let jobTimeouts: ClosedRange<Duration> = .seconds(1) ... .seconds(7 * 86_400)

    mutating func job(_ source: Field<Service>.Source) -> JobPolicy? {
        if source.fields.isNull(source.name) {
            report(source.name, of: source.fields, "has no value; for a job that runs in each deploy, write {}")
        }
        return source.place.flatMap { JobPolicy.table.decode($0, with: &self) }
    }

    fileprivate mutating func schedule(_ fields: DocumentReader.Fields, _ name: String) -> CronSchedule? {
        guard let text = reader.string(fields, name) else { return nil }
        do {
            return try CronSchedule(text)
        } catch {
            report(name, of: fields, error.description)
            return nil
        }
    }

    fileprivate mutating func check(_ job: JobPolicy, _ fields: DocumentReader.Fields) {
        if let zone = job.timeZone, !TimeZoneRules.isValidName(zone) {
            report("timezone", of: fields, "invalid time zone \(quoted(zone)): use a name such as \"Europe/Berlin\"")
        } else if job.timeZone != nil, fields.node("schedule") == nil {
            report("timezone", of: fields, "has no effect without a \"schedule\"")
        }
        if job.isManual, job.schedule != nil {
            let message: String =
                "cannot be combined with \"schedule\"; \(Remedy("jobs", "run")) can start a scheduled job too"
            report("manual", of: fields, message)
        }
        guard job.followsAddresses else { return }
        if job.timeZone != nil { report("timezone", of: fields, "has no effect with @addresses") }
        if job.retries > 0 {
            report("retries", of: fields, "remove it: a job with @addresses runs again until it succeeds")
        }
    }
}
