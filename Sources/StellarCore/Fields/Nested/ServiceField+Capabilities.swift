extension Capabilities: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable(
        "capabilities",
        rows: rows,
        details: details,
        check: { $0.check($1, $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "add",
            \.add,
            summary: """
                Capabilities to add, such as `NET_ADMIN`. `ALL` adds all that the daemon has. Needs the `admin` role.
                """,
            format: .strings { $0.capabilityNames($1.fields, $1.name) },
            role: .adminIf { names, _ in names.isEmpty ? [] : ["added capabilities"] },
            visibility: .visible
        ),
        Field(
            "drop",
            \.drop,
            summary: "Capabilities to drop, or `ALL`. Applied before `add`.",
            format: .strings { $0.capabilityNames($1.fields, $1.name) },
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        Containers start with Docker's default capabilities, but without `CAP_NET_RAW` on the host network. Names are \
        those of capabilities(7), in any case, with or without `CAP_`.
        """
}

extension AppDecoder {
    fileprivate mutating func check(_ capabilities: Capabilities, _ fields: DocumentReader.Fields) {
        for name in capabilities.add where name != Capabilities.all && capabilities.drop.contains(name) {
            report("add", of: fields, "\(name) is both added and dropped; keep one")
        }
    }
}
