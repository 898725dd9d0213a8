extension HealthCheck.Timing: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable("the timing of a check", rows: rows)

    private static let rows: [Field<Self>] = [
        Field(
            "interval",
            \.interval,
            summary: "As in `health_check`. Default: the image's.",
            format: .optional(.duration(in: AppDecoder.healthTimes)),
            role: .deploy,
            visibility: .visible,
            level: 2
        ),
        Field(
            "timeout",
            \.timeout,
            summary: "As in `health_check`. Default: the image's.",
            format: .optional(.duration(in: AppDecoder.healthTimes)),
            role: .deploy,
            visibility: .visible,
            level: 2
        ),
        Field(
            "start_period",
            \.startPeriod,
            summary: "As in `health_check`. Default: the image's.",
            format: .optional(.duration(upTo: AppDecoder.healthTimes.upperBound)),
            role: .deploy,
            visibility: .visible,
            level: 2
        ),
        Field(
            "start_interval",
            \.startInterval,
            summary: "As in `health_check`. Default: the image's.",
            format: .optional(.duration(in: AppDecoder.healthTimes)),
            role: .deploy,
            visibility: .visible,
            level: 2
        ),
        Field(
            "retries",
            \.retries,
            summary: "As in `health_check`. Default: the image's.",
            format: .optional(.integer("a number of failures", in: 1...1000)),
            role: .deploy,
            visibility: .visible,
            level: 2
        ),
    ]
}
