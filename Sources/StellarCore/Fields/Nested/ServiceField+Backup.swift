extension BackupPolicy.Commands: FieldOwner {
    static let blank: Self = Self(dump: [], restore: [])

    static let table: ObjectTable<Self> = ObjectTable("a backup setting", rows: rows)

    private static let rows: [Field<Self>] = [
        Field(
            "dump",
            \.dump,
            summary: "The command that writes a dump to standard output. A string runs in a shell.",
            format: command(that: "writes the dump to standard output"),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "restore",
            \.restore,
            summary: "The command that reads the dump from standard input, after the service has started.",
            format: command(that: "reads the dump from standard input"),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "replaces",
            \.replaces,
            summary: """
                The service's volumes whose data is all in the dump, by name or mount path. Backups leave them out, \
                and a restore empties them. Without this list, a restore prefers the volumes' files to the dump.
                """,
            format: .optional(.strings { $1.place == nil ? nil : $0.limitedStrings($1.fields, $1.name).map(\.text) }),
            role: .deploy,
            visibility: .secret
        ),
    ]

    private static func command(that purpose: String) -> FieldFormat<Self, [String]> {
        .strings(.anyOf(.string, .strings)) { $0.backupCommand($1.fields, $1.name, purpose: purpose) }.required
    }
}

extension FieldFormat<Service, BackupPolicy> {
    /// `true`, `false`, or an object with two commands.
    static var backup: Self {
        let table: ObjectTable<BackupPolicy.Commands> = BackupPolicy.Commands.table
        return Self(
            schema: .anyOf(.boolean, table.schema),
            decode: { $0.backup($1) },
            encode: { policy in policy.commands.map { table.node(of: $0).value } ?? .bool(policy == .files) },
            members: table.members.inCase({ .dump($0) }, unwrap: { $0.commands })
        )
    }
}

extension AppDecoder {
    fileprivate mutating func backup(_ source: Field<Service>.Source) -> BackupPolicy? {
        guard let place = source.place else { return nil }
        if case .bool(let isOn) = place.node.value { return isOn ? .files : .disabled }
        if source.owner.job != nil, place.node.objectMembers != nil {
            report(place, "a job has no running replica to dump; set this on the database's service")
            return nil
        }
        return BackupPolicy.Commands.table.decode(place, with: &self) { decoder, commands, fields in
            decoder.check(replaced: commands.replaces ?? [], fields, of: source.owner)
        }.map { .dump($0) }
    }

    private mutating func check(replaced: [String], _ fields: DocumentReader.Fields, of service: Service) {
        // A path may be that of a volume that the image declares, which is not known yet.
        let unknown: Set<String> = Set(
            replaced.filter { PathRule.problem(with: $0) != nil && service.volume(replacedAs: $0) == nil }
        )
        for (index, entry) in (fields.node("replaces")?.arrayElements ?? []).enumerated() {
            guard case .string(let text) = entry.value, unknown.contains(text) else { continue }
            let message: String =
                "the service does not write to a volume \(quoted(text)); use a volume's name or mount path"
            reader.report("\(fields.path("replaces"))[\(index)]", at: entry.offset, message)
        }
    }

    fileprivate mutating func backupCommand(
        _ fields: DocumentReader.Fields,
        _ name: String,
        purpose: String
    ) -> [String] {
        if case .string? = fields.node(name)?.value {
            if let text = reader.string(fields, name), !text.allSatisfy(\.isWhitespace) {
                return ["/bin/sh", "-c", text]
            }
        } else {
            let command = limitedStrings(fields, name).map(\.text)
            if command.first?.isEmpty == false { return command }
        }
        report(name, of: fields, "is required; set the command that \(purpose)")
        return []
    }
}
