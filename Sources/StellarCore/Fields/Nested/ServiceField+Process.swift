extension Service.Process: FieldOwner {
    static let blank: Self = Self()

    static let table: ObjectTable<Self> = ObjectTable(
        "a process",
        rows: rows,
        check: { $0.check($1, $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "uid",
            \.uid,
            summary: "The user ID. Default: the image's user, or 0 if only `gid` is set.",
            format: .optional(.userID),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "gid",
            \.gid,
            summary: "The group ID. Default: the image's group, or 0 if only `uid` is set.",
            format: .optional(.groupID),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "user",
            \.user,
            summary: """
                The user to run as: `NAME`, `NAME:GROUP`, `UID` or `UID:GID`. Names are looked up in the image. Use \
                this instead of `uid` and `gid`.
                """,
            format: .optional(.text { $0.user($1.fields) }),
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "args",
            \.args,
            summary: """
                Replaces both the image's entrypoint and its command. Use this instead of `entrypoint` and `command`.
                """,
            format: .anyStrings,
            role: .deploy,
            visibility: .command
        ),
        Field(
            "entrypoint",
            \.entrypoint,
            summary: "Replaces the image's entrypoint, and drops its command.",
            format: .anyStrings,
            role: .deploy,
            visibility: .command
        ),
        Field(
            "skip_entrypoint",
            \.skipsEntrypoint,
            summary: "Runs the command without the image's entrypoint.",
            format: .flag,
            role: .deploy,
            visibility: .visible,
            level: 2
        ),
        Field(
            "command",
            \.command,
            summary: "Replaces the image's command.",
            format: .anyStrings,
            role: .deploy,
            visibility: .command
        ),
        Field(
            "env",
            \.env,
            summary: """
                Environment variables, as `KEY=value`. They add to or override those of the image. `secret://NAME` in \
                a value is replaced with that secret.
                """,
            format: .strings { $0.environment($1.fields) },
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "workdir",
            \.workdir,
            summary: "The working directory, as an absolute path. Default: the image's.",
            format: .optional(.text { $0.workdir($1.fields) }),
            role: .deploy,
            visibility: .visible
        ),
    ]
}

extension AppDecoder {
    fileprivate mutating func check(_ process: Service.Process, _ fields: DocumentReader.Fields) {
        if case .string(let text)? = fields.node("user")?.value, !text.isEmpty,
            let other = ["uid", "gid"].first(where: { fields.node($0) != nil })
        {
            report("user", of: fields, "\"user\" cannot be combined with \"\(other)\"; remove one of them")
        }
        for (name, words) in [("args", process.args), ("entrypoint", process.entrypoint)] where words.first == "" {
            reader.report(fields.path(name) + "[0]", at: fields.offset(name), "is empty; set the command to run")
        }
        if !process.args.isEmpty, let other = ["entrypoint", "command"].first(where: { fields.node($0) != nil }) {
            let message: String =
                "cannot be combined with \"\(other)\", because \"args\" replaces both the entrypoint and the command"
            report("args", of: fields, message)
        }
    }
}
