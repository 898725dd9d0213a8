extension LogLimits: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable(
        "logging",
        rows: rows,
        details: details,
        hints: [
            "driver":
                "logs are stored on the replica's node, so remove it. For none, set \"keep_logs\": false on the service",
            "options": "use \"max_size\" and \"max_files\"",
        ]
    )

    private static let rows: [Field<Self>] = [
        Field(
            "max_size",
            \.maxSize,
            summary: "The size of one log file, from 64 KiB to 1 TiB. Default: `\(LogLimits().maxSize >> 20)MiB`.",
            format: .size.decoding { $0.logSize($1.fields, $1.name) },
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "max_files",
            \.maxFiles,
            summary: "The number of log files to keep. Default: \(LogLimits().maxFiles).",
            format: .integer("a number of files", in: 1...100),
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = "A change takes effect the next time a replica starts."
}

extension AppDecoder {
    fileprivate mutating func logSize(_ fields: DocumentReader.Fields, _ name: String) -> UInt64? {
        guard let size = bytes(fields, name) else { return nil }
        let range: ClosedRange<UInt64> = (64 << 10)...(1 << 40)
        if !range.contains(size) { report(name, of: fields, "invalid log size of \(size) bytes: use 64KiB to 1TiB") }
        return size
    }
}
