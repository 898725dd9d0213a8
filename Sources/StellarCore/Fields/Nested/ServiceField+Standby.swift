extension StandbyPolicy: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable("a standby policy", rows: rows)

    private static let rows: [Field<Self>] = [
        Field(
            "copies",
            \.copies,
            summary: "The number of other nodes that keep a copy. Default: \(StandbyPolicy().copies).",
            format: .integer("a number of copies", in: 1...maximumCopies).alwaysWritten,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "every",
            \.every,
            summary: """
                The time between updates of a copy, \(AppSchema.text(AppDecoder.standbyIntervals)). Default: \
                \(AppSchema.text(StandbyPolicy().every)).
                """,
            format: .duration(in: AppDecoder.standbyIntervals).alwaysWritten,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "start_alone_after",
            \.startAloneAfter,
            summary: """
                How long the volume's node waits for another node after a reboot, \
                \(AppSchema.text(AppDecoder.standbyIntervals)). The service then starts, even though a copy may have \
                been promoted. By default, it keeps waiting.
                """,
            format: .optional(.duration(in: AppDecoder.standbyIntervals)),
            role: .deploy,
            visibility: .visible
        ),
    ]
}
