extension ServiceFile: FieldOwner {
    static let blank: Self = Self(.text(""), destination: "")

    static let table: ObjectTable<Self> = ObjectTable(
        "a file",
        rows: rows,
        details: details,
        hints: ["target": "use \"destination\""],
        shortForm: .text { $0.file(short: $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            union: \.content,
            members: contentMembers,
            decode: { $0.fileContent($1) },
            encode: { content, members in
                switch content {
                case .source(let path): members.add("source", .string(path))
                case .text(let text): members.add("content", .string(text))
                case .digest(let digest): members.add("digest", .string(digest))
                }
            },
            visibility: .secret
        ),
        Field(
            "destination",
            \.destination,
            summary: """
                The absolute path in the container, other than `/`. It can be inside a volume or another entry, or \
                contain them.
                """,
            format: .destination,
            role: .adminIf { path, _ in Mount.privileges(ofDestination: path) },
            visibility: .secret
        ),
        Field(
            "read_only",
            \.readOnly,
            summary: "If true, the container cannot change its copy.",
            format: .flag,
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "mode",
            \.mode,
            summary: """
                The permissions in octal, up to `0777`. For a directory, they apply to every file in it. Default: \
                those of the source, or `0644` for `content`.
                """,
            format: .optional(.octal(.string(matching: "^0*[0-7]{1,3}$")) { $0.fileMode($1.fields) }),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "uid",
            \.uid,
            summary: "The owner. Default: the user of the container's process.",
            format: .optional(.userID),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "gid",
            \.gid,
            summary: "The group. Default: the group of the container's process.",
            format: .optional(.groupID),
            role: .deploy,
            visibility: .secret
        ),
    ]

    private static let details: String = """
        The short form is `SOURCE:DESTINATION`, such as `./nginx.conf:/etc/nginx/nginx.conf`. Append `:ro` to make it \
        read-only. An object has exactly one of `source`, `content` and `digest`.

        Each container gets its own copy, and changes to it are lost when the container is replaced. Files do not pin \
        a service to a node. A file or directory can have up to \(FileTree.maximumSize / 1_000_000) MB and \
        \(FileTree.maximumEntries) entries, and an app up to \(FileTree.maximumSizePerApp / 1_000_000) MB. The `view` \
        role cannot see `files`.

        The project directory is the directory of the app file, or the working directory if the file comes from stdin. \
        A source outside the project needs [your consent](../Concepts/Security.md#project-files). A symbolic link is \
        replaced with a copy of its target. A link that points outside both the project directory and the source is an \
        error. Permissions and empty directories are kept; owners, times and setuid bits are not.

        `sctl` replaces each `source` with a `digest`, which is what `sctl apps inspect --format file` prints. You can \
        deploy that output again while the app still has the content, but not to another app or cluster. Every node \
        stores the content while the app or its history uses it. Unused content is deleted after one to two hours, but \
        not while a node is unreachable.
        """

    private static let contentMembers: [(name: String, schema: JSONSchema, summary: String)] = [
        ("source", .string, "A file or directory on the machine that runs `sctl`, relative to the project directory."),
        ("content", .string, "The text of the file. It counts toward the app file's size limit."),
        ("digest", .string, "The hash of content that was uploaded for this app earlier."),
    ]
}
