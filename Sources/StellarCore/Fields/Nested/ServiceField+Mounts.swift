extension Mount: FieldOwner {
    static let blank: Self = Self(type: "", destination: "")

    static let table: ObjectTable<Self> = ObjectTable(
        "a mount",
        rows: rows,
        details: details,
        hints: ["target": "use \"destination\"", "read_only": "use \"options\": [\"ro\"]"],
        check: { $0.check($1, $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "type",
            \.type,
            summary: "A file system type, or `content` for files of the project. Default: `bind`.",
            format: .text(.words(knownTypes)) { $0.mountType($1.fields) }.alwaysWritten.essential,
            role: .checkedByService,
            visibility: .visible
        ),
        Field(
            "source",
            \.source,
            summary: """
                The absolute path on the node. Required for a bind mount. If it does not exist, the replica does not \
                start, unless `create` is true. With the type `content`, a path in the project such as `./site` is \
                pushed as an image and mounted read-only.
                """,
            format: .text { $0.mountSource($1.fields, type: $1.owner.type) }.essential,
            role: .checkedByService,
            visibility: .visible
        ),
        Field(
            "destination",
            \.destination,
            summary: "The absolute path in the container. It cannot be `/`, or the destination of another mount.",
            format: .destination,
            role: .checkedByService,
            visibility: .visible
        ),
        Field(
            "options",
            \.options,
            summary: """
                Options of mount(8), one per entry, such as `ro`, `rbind` or `size=64m`. `ro` also applies to mounts \
                below the source. For a bind mount, an unknown option is an error.
                """,
            format: .strings { $0.mountOptions($1.fields, isBind: $1.owner.type == "bind") },
            role: .checkedByService,
            visibility: .visible
        ),
        Field(
            "create",
            \.createsSource,
            summary: "If true, a bind mount's source directory is created at its first use.",
            format: .flag,
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        A bind mount pins each replica to the node where it first starts. The replica stays there during updates, and \
        does not move if the node fails or is drained. Stellar chooses a node that has the path, and remembers it \
        after the app is removed. Services run together if one writes to a path that another mounts, and so do the \
        replicas of a service with a writable `create` mount. Set `node` to choose the node yourself.

        Paths that every node has do not pin a replica. These are `/etc/localtime` and `/etc/timezone`, and read-only \
        mounts in `/proc`, `/sys`, `/dev`, `/run`, `/var/run`, `/lib/modules`, `/usr/lib/modules`, \
        `/usr/share/zoneinfo`, `/etc/machine-id` and `/etc/os-release`.

        The `deploy` role can mount `tmpfs`, `mqueue` and the directories in the daemon's `AllowedMounts`. Other \
        mounts need the `admin` role. So does a mount, volume, file or secret in `/proc`, `/sys` or `/dev` (except \
        `/dev/shm`).

        Paths can have up to \(PathRule.maximumLength) bytes, and cannot contain `..`.
        """
}

extension AppDecoder {
    fileprivate mutating func check(_ mount: Mount, _ fields: DocumentReader.Fields) {
        if mount.createsSource, !mount.type.isEmpty, mount.type != "bind" {
            report("create", of: fields, "applies only to bind mounts, not to \(mount.type)")
        }
        guard mount.type == Mount.contentType, !mount.source.isEmpty, !mount.destination.isEmpty else { return }
        if mount.contentPath == nil, mount.contentImage == nil {
            let message: String = "must be a path in the project, such as \"./site\", or a pushed image with its digest"
            report("source", of: fields, message)
        }
        if !mount.options.isEmpty {
            report("options", of: fields, "does not apply to content mounts, which are always read-only")
        }
    }
}
