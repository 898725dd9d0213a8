extension RestartPolicy: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable(
        "a restart policy",
        rows: rows,
        details: details,
        shortForm: .init(schemas: [.boolean, .words(of: Condition.self)], decode: { $0.shortRestart($1) }),
        abbreviate: { policy in
            if policy == .never { return .bool(false) }
            return policy == Self(condition: policy.condition) ? .string(policy.condition.rawValue) : nil
        }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "condition",
            \.condition,
            summary: """
                `always` restarts a replica after any exit, and `on-failure` after a non-zero exit status. Default: \
                `always`.
                """,
            format: .choice { decoder, source in source.place.flatMap { decoder.condition($0) } }.alwaysWritten,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "max_retries",
            \.maxRetries,
            summary: "The maximum number of consecutive restarts. Default: 0, which means no limit.",
            format: retries,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "delay",
            \.delay,
            summary: """
                The delay before the first restart, \(AppSchema.text(AppDecoder.restartDelays)). It doubles with each \
                restart. Default: \(AppSchema.text(RestartPolicy.defaultDelay)).
                """,
            format: .duration(in: AppDecoder.restartDelays).alwaysWritten,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "max_delay",
            \.maxDelay,
            summary: """
                The maximum delay, from `delay` to \(AppSchema.text(AppDecoder.restartDelays.upperBound)). Default: \
                \(AppSchema.text(RestartPolicy.defaultMaxDelay)).
                """,
            format: .duration(in: AppDecoder.restartDelays).decoding { $0.maxDelay($1) }.alwaysWritten,
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        The short form is the condition, such as `restart: on-failure`. `true` means `always`, and `false` means \
        `never`. The delay and the retry count are reset once a replica has run for ten seconds, or for the last delay \
        if that is longer.
        """

    /// The app file's 0, which means no limit, is stored as nil.
    private static var retries: FieldFormat<Self, Int?> {
        let count: FieldFormat<Self, Int> = .integer("a number of restarts", in: 0...1_000_000)
        return .optional(count.decoding { count.decode(&$0, $1).flatMap { $0 == 0 ? nil : $0 } })
    }
}

extension AppDecoder {
    /// The valid range of restart delays. The lower bound stops a crash loop from keeping a CPU busy.
    fileprivate static let restartDelays: ClosedRange<Duration> = .milliseconds(100) ... .seconds(86_400)

    /// Decodes a Boolean, or the name of a condition.
    fileprivate mutating func shortRestart(_ place: DocumentReader.Place) -> RestartPolicy? {
        switch place.node.value {
        case .bool(let isOn): return isOn ? .always : .never
        case .string: return condition(place).map { RestartPolicy(condition: $0) }
        default:
            reader.expected("true, false, \"always\", \"on-failure\", \"never\" or an object", place.node, place.path)
            return nil
        }
    }

    fileprivate mutating func condition(_ place: DocumentReader.Place) -> RestartPolicy.Condition? {
        guard let text = reader.string(place.node, place.path) else { return nil }
        if let condition = RestartPolicy.Condition(rawValue: text.lowercased().replacing("_", with: "-")) {
            return condition
        }
        report(place, "invalid restart condition \(quoted(text)): use \"always\", \"on-failure\" or \"never\"")
        return nil
    }

    /// The default grows with `delay`.
    fileprivate mutating func maxDelay(_ source: Field<RestartPolicy>.Source) -> Duration {
        let delay: Duration = source.owner.delay
        guard let maxDelay = reader.duration(source.fields, source.name, in: Self.restartDelays) else {
            return max(RestartPolicy.defaultMaxDelay, delay)
        }
        if maxDelay < delay {
            let message: String =
                "is shorter than \"delay\" (\(GoDuration.format(delay))); raise it, or lower \"delay\""
            report(source.name, of: source.fields, message)
        }
        return maxDelay
    }
}
