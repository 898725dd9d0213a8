extension Reservations: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable(
        "reservations",
        rows: rows,
        hints: ["cpus": "use \"cpu\""]
    )

    private static let rows: [Field<Self>] = [
        Field(
            "cpu",
            \.cpuMillis,
            summary: """
                Cores, such as `0.5` or `500m`. Nodes with this much unreserved CPU are preferred. Default: none.
                """,
            format: .optional(.cpus),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "memory",
            \.memory,
            summary: """
                A replica is placed only on a node with this much unreserved memory. A job must fit when it is placed, \
                but holds no reservation. At most `resources.memory`. Default: none.
                """,
            format: .optional(.size),
            role: .deploy,
            visibility: .visible
        ),
    ]
}

extension AppDecoder {
    mutating func reservations(_ source: Field<Service>.Source) -> Reservations? {
        guard let place = source.place else { return nil }
        return Reservations.table.decode(place, with: &self) { decoder, reserved, fields in
            guard let memory = reserved.memory, let limit = source.owner.resources.memory, memory > limit else {
                return
            }
            let message: String = "the reservation exceeds the memory limit; lower it, or raise the limit"
            decoder.report("memory", of: fields, message)
        }
    }
}
