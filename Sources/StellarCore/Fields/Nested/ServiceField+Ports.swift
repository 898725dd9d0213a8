extension PublishedPort: FieldOwner {
    static let blank: Self = Self(0...0, to: 0)

    static let table: ObjectTable<Self> = ObjectTable(
        "a port",
        rows: rows,
        details: details,
        shortForm: .init(schemas: [.string], decode: { $0.portMapping($1) }),
        abbreviate: { $0.mode == nil ? .string($0.description) : nil }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "port",
            \.self,
            summary: "The port mapping, in the short form.",
            format: FieldFormat(schema: .string, decode: { $0.portMapping($1) }, encode: { .string($0.description) })
                .required,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "mode",
            \.mode,
            summary: """
                With `mesh`, every node opens the port and forwards to all replicas. With `host`, each node that runs \
                a replica forwards to its own replicas. Default: `host` if the service is global or sets `node`. \
                Otherwise the port works as with `mesh`, but only on the nodes where the service may run.
                """,
            format: .optional(.choice { $0.portMode($1.fields, $1.name) }),
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        The short form is `[ADDRESS:]NODE-PORTS:CONTAINER-PORTS[/PROTOCOL]`:

        - `8080:80` forwards port 8080 on the nodes to port 80 of the replicas.
        - `127.0.0.1:5432:5432` listens on one IP address, `10.0.0.0/8:80:80` on the addresses in a subnet, and \
        `eth1:80:80` on one network interface. `0.0.0.0:80:80` listens on IPv4 only.
        - `53:53/udp` uses UDP instead of TCP.
        - `9000-9100:9000-9100` publishes a range. If the container's port numbers differ, the range can have up to \
        \(PublishedPort.maximumMoved) ports.
        - `3000`, `53/udp` and `7000-7005` publish nothing. They create an endpoint for each port, named like \
        `tcp-3000` or `udp-53`.

        On each node, a port belongs to one service. You can publish TCP ports 80 and 443 only while no app has an \
        HTTP endpoint, because the proxy then needs them on every node. A deploy that would cause this conflict is \
        refused.
        """
}

extension AppDecoder {
    fileprivate mutating func portMapping(_ source: Field<PublishedPort>.Source) -> PublishedPort? {
        if let place = source.place { return portMapping(place) }
        report(source.name, of: source.fields, "is missing; set a port mapping such as \"8080:80\"")
        return nil
    }

    fileprivate mutating func portMapping(_ place: DocumentReader.Place) -> PublishedPort? {
        guard let text = reader.string(place.node, place.path) else { return nil }
        do {
            return try PublishedPort.parse(text)
        } catch {
            report(place, error.description)
            return nil
        }
    }

    fileprivate mutating func portMode(_ fields: DocumentReader.Fields, _ name: String) -> PublishedPort.Mode? {
        guard let word = reader.string(fields, name), !word.isEmpty else { return nil }
        if let mode = PublishedPort.Mode(rawValue: word.lowercased()) { return mode }
        report(name, of: fields, "invalid port mode \(quoted(word)): use \"host\" or \"mesh\"")
        return nil
    }
}
