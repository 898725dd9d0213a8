extension SecretFile: FieldOwner {
    static let blank: Self = Self(name: "")

    static let table: ObjectTable<Self> = ObjectTable(
        "a secret",
        rows: rows,
        details: details,
        hints: ["source": "use \"name\"", "target": "use \"destination\""],
        shortForm: .text { $0.check(secretName: $1, $2.path, at: $2.node.offset) ? Self(name: $1) : nil },
        abbreviate: { $0 == Self(name: $0.name) ? .string($0.name) : nil }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "name",
            \.name,
            summary: "The secret's name.",
            format: .text { $0.secretName($1.fields, $1.name) }.required,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "destination",
            \.statedDestination,
            summary: "The absolute path in the container. Default: `/run/secrets/NAME`.",
            format: .optional(.text { $0.secretDestination($1.fields, $1.name) }),
            role: .adminIf { path, _ in path.map(Mount.privileges(ofDestination:)) ?? [] },
            visibility: .visible
        ),
        Field(
            "mode",
            \.mode,
            summary: "The file's permissions in octal. Default: `0444`.",
            format: .octal(.string) { $0.secretMode($1.fields, $1.name) },
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "uid",
            \.uid,
            summary: "The file's owner. Default: 0 if everyone may read it, otherwise the process's user.",
            format: .optional(.userID),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "gid",
            \.gid,
            summary: "The file's group. Default: 0.",
            format: .groupID,
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        The short form is the secret's name. The file is read-only, and is stored on a tmpfs.
        """

    /// The destination, unless it is the default for the secret's name.
    private var statedDestination: String? {
        get { destination == Self(name: name).destination ? nil : destination }
        set { destination = newValue ?? Self(name: name).destination }
    }
}

extension AppDecoder {
    fileprivate mutating func secretName(_ fields: DocumentReader.Fields, _ field: String) -> String? {
        let name: String = reader.string(fields, field) ?? ""
        return check(secretName: name, fields.path(field), at: fields.offset(field)) ? name : nil
    }

    fileprivate mutating func secretDestination(_ fields: DocumentReader.Fields, _ name: String) -> String? {
        guard let path = reader.string(fields, name) else { return nil }
        if let problem = PathRule.problem(with: path) ?? (path.pathParts.isEmpty ? "must name a file" : nil) {
            report(name, of: fields, problem)
        }
        return path
    }

    fileprivate mutating func secretMode(_ fields: DocumentReader.Fields, _ name: String) -> UInt32? {
        guard let text = reader.string(fields, name) else { return nil }
        if let mode = UInt32(text, radix: 8), mode <= 0o777 { return mode }
        report(name, of: fields, "invalid mode \(quoted(text)): use an octal file mode such as \"0400\"")
        return nil
    }
}
