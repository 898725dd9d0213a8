extension Volume: FieldOwner {
    static let blank: Self = Self(name: "", destination: "")

    static let table: ObjectTable<Self> = ObjectTable(
        "a volume",
        rows: rows,
        details: details,
        hints: ["target": "use \"destination\""],
        shortForm: .text { $0.volume(short: $1, at: $2) },
        check: { $0.check($1, $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "name",
            \.name,
            summary: "The volume's name: a DNS label.",
            format: .text(AppSchema.name) { $0.volumeName($1.fields, $1.name) }.required,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "destination",
            \.destination,
            summary: "The absolute path in the container. It cannot be `/`, or the destination of a mount.",
            format: .destination,
            role: .adminIf { path, _ in Mount.privileges(ofDestination: path) },
            visibility: .visible
        ),
        Field(
            "read_only",
            \.readOnly,
            summary: "If true, the container cannot write to the volume.",
            format: .flag,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "subpath",
            \.subpath,
            summary: """
                A directory in the volume to mount, which is created if it is missing. One subpath of a volume cannot \
                be inside another. Default: the whole volume.
                """,
            format: .text { $0.subpath($1.fields, $1.name) },
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "source",
            \.source,
            summary: """
                A directory in the project, such as `./config`, whose files each deploy merges into the volume. For a \
                single file, also set `subpath` to its name.
                """,
            format: .anyText,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "seed",
            \.seed,
            summary: "The version of `source` that was uploaded. `sctl deploy` sets it.",
            format: .anyText,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "external",
            \.isExternal,
            summary: "If true, the volume must exist before the deploy.",
            format: .flag,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "nocopy",
            \.copiesImage,
            summary: "If true, a new volume does not start with the image's files.",
            format: .negatedFlag,
            role: .deploy,
            visibility: .visible
        ),
        Field(
            "scope",
            \.scope,
            summary: """
                With `app`, all services that use this name share one volume and run on its node. With `replica`, each \
                replica has its own volume. Required if several replicas of a service write to the volume; a global \
                service needs `replica`. Default: `app`.
                """,
            format: .optional(.choice("a scope")),
            role: .deploy,
            visibility: .visible
        ),
    ]

    private static let details: String = """
        The short form is `NAME:DESTINATION`, such as `data:/data`. Append `:ro` for a read-only mount.
        """
}

extension AppDecoder {
    /// A deployed app also lists the volumes of its images, and can be deployed again as it is.
    fileprivate mutating func volumeName(_ fields: DocumentReader.Fields, _ name: String) -> String? {
        let isOwn: Bool = fields.node("scope")?.scalar?.lowercased() == Volume.Scope.replica.rawValue
        if isOwn, case .string(let text)? = fields.node(name)?.value, Volume.isImageName(text) { return text }
        return requiredName(fields, name, of: "the volume")
    }

    fileprivate mutating func subpath(_ fields: DocumentReader.Fields, _ name: String) -> String? {
        guard let subpath = reader.string(fields, name), !subpath.isEmpty else { return nil }
        if subpath.isAbsolutePath || PathRule.problem(with: "/" + subpath) != nil {
            let message: String =
                "invalid subpath \(quoted(subpath)): use a relative path inside the volume, such as \"mysql/data\""
            report(name, of: fields, message)
        }
        return subpath.pathParts.joined(separator: "/")
    }

    fileprivate mutating func check(_ volume: Volume, _ fields: DocumentReader.Fields) {
        if !volume.seed.isEmpty, volume.source.isEmpty || !volume.seed.isSHA256Digest {
            report("seed", of: fields, "is invalid; remove it, and \(Remedy("deploy")) sets it")
        }
        guard !volume.source.isEmpty else { return }
        let problem: String
        if !volume.source.hasPrefix(".") || volume.source.utf8.contains(0) || volume.source.utf8.count > 4095 {
            problem = "must be a path in the project, such as \"./config\"; for a host directory, use \"mounts\""
        } else if volume.scope == .replica {
            problem = "needs \"scope\": \"app\"; to give each replica a copy, use \"files\""
        } else {
            return
        }
        report("source", of: fields, problem)
    }
}
