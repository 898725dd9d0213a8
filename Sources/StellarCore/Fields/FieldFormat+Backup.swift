extension FieldFormat<BackupPolicy> {
    /// `true`, `false`, or an object with two commands.
    static var backup: Self {
        Self(schema: .anyOf(.boolean, AppSchema.backup), decode: { $0.backup($1.fields, of: $1.service) }) { policy in
            guard let commands = policy.commands else { return .bool(policy == .files) }
            var members = ObjectBuilder()
            members.add("dump", .strings(commands.dump))
            members.add("restore", .strings(commands.restore))
            if let volumes = commands.replaces { members.add("replaces", .strings(volumes)) }
            return members.node.value
        }
    }
}

extension FieldFormat<[String]> {
    /// Absolute paths without wildcards.
    static var literalPaths: Self {
        .list(of: "absolute path without wildcards") {
            PathRule.problem(with: $0) == nil && !$0.utf8.contains { $0 < 0x20 || "*?[\\".utf8.contains($0) }
        }
    }
}

extension AppSchema {
    static let backup = JSONSchema.object(
        required: ["dump", "restore"],
        [
            (
                "dump", .anyOf(.string, .strings),
                "The command that writes a dump to standard output. A string runs in a shell."
            ),
            (
                "restore", .anyOf(.string, .strings),
                "The command that reads the dump from standard input, after the service has started."
            ),
            (
                "replaces", .strings,
                "The service's volumes whose data is all in the dump, by name or mount path. Backups leave them out, and "
                    + "a restore empties them. Without this list, a restore prefers the volumes' files to the dump."
            ),
        ]
    )
}

extension AppDecoder {
    fileprivate mutating func backup(_ fields: DocumentReader.Fields, of service: Service) -> BackupPolicy? {
        guard let node = fields.node("backup") else { return nil }
        if case .bool(let isOn) = node.value { return isOn ? .files : .disabled }
        guard let inner = object("backup", in: fields, of: "a backup setting", schema: AppSchema.backup) else {
            return nil
        }
        guard service.job == nil else {
            report("backup", of: fields, "a job has no running replica to dump; set this on the database's service")
            return nil
        }
        let dump = backupCommand(inner, "dump", purpose: "writes the dump to standard output")
        let restore = backupCommand(inner, "restore", purpose: "reads the dump from standard input")
        guard inner.node("replaces") != nil else { return .dump(.init(dump: dump, restore: restore)) }
        let entries = limitedStrings(inner, "replaces")
        // A path may be that of a volume that the image declares, which is not known yet.
        for (text, place) in entries
        where PathRule.problem(with: text) != nil && service.volume(replacedAs: text) == nil {
            report(place, "the service does not write to a volume \(quoted(text)); use a volume's name or mount path")
        }
        return .dump(.init(dump: dump, restore: restore, replaces: entries.map(\.text)))
    }

    private mutating func backupCommand(_ fields: DocumentReader.Fields, _ name: String, purpose: String) -> [String] {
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
