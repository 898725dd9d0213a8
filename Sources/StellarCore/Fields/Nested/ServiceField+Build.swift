extension ImageBuild: FieldOwner {
    static let blank: Self = Self(context: ".")

    static let table: ObjectTable<Self> = ObjectTable(
        "a build",
        rows: rows,
        details: details,
        shortForm: .text { _, context, _ in Self(context: context) },
        check: { $0.check($1, $2) }
    )

    private static let rows: [Field<Self>] = [
        Field(
            "context",
            \.context,
            summary: "The directory to build in, relative to the app file, or a Git URL. Default: `.`.",
            format: .anyText.alwaysWritten,
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "dockerfile",
            \.dockerfile,
            summary: "The Dockerfile, relative to the context. Default: `Dockerfile`.",
            format: .optional(.anyText),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "target",
            \.target,
            summary: "The stage to build. Default: the last stage.",
            format: .optional(.anyText),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "args",
            \.args,
            summary: "Build arguments, as `KEY=value`.",
            format: .strings { $0.buildArguments($1.fields, $1.name) },
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "dockerfile_inline",
            \.inlineDockerfile,
            summary: "The text of the Dockerfile. Use this instead of `dockerfile`.",
            format: .optional(.anyText),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "additional_contexts",
            \.additionalContexts,
            summary: "Contexts by name: a directory, a URL, `docker-image://IMAGE` or `service:NAME`.",
            format: .map { $0.buildInputs($1.fields, $1.name) },
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "secrets",
            \.secrets,
            summary: "Build secrets by ID, each with `file` or `environment`.",
            format: FieldFormat(
                schema: .map(of: AppSchema.source()),
                decode: { $0.secretSources($1.fields) },
                encode: { AppFile.node(of: $0).value }
            ),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "ssh",
            \.ssh,
            summary: "The paths of SSH keys by ID. An empty path is your SSH agent.",
            format: .map { $0.buildInputs($1.fields, $1.name) },
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "network",
            \.network,
            summary: "The network of `RUN` instructions.",
            format: .optional(
                .text(.words(networks)) { $0.choice($1.fields, $1.name, "a build network", among: networks) }
            ),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "extra_hosts",
            \.extraHosts,
            summary: "Entries for `/etc/hosts` during the build, as `NAME=ADDRESS`.",
            format: .hosts,
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "pull",
            \.pullsBaseImages,
            summary: "If true, base images are pulled even if the builder has them.",
            format: .flag,
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "no_cache",
            \.ignoresCache,
            summary: "If true, the build cache is not used.",
            format: .flag,
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "cache_from",
            \.cacheImages,
            summary: "Images in a registry that Docker may take cached layers from. Podman and Buildah ignore them.",
            format: .strings { $0.cacheImages($1.fields, $1.name) },
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "shm_size",
            \.sharedMemory,
            summary: "The size of `/dev/shm` in `RUN` instructions, in bytes or with a unit.",
            format: .optional(.size),
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "ulimits",
            \.ulimits,
            summary: "The resource limits of `RUN` instructions.",
            format: .ulimits,
            role: .deploy,
            visibility: .secret
        ),
    ]

    private static let details: String = """
        `sctl deploy` builds the image on your machine and pushes it to the cluster. `build: ./web` is short for \
        `build: {context: ./web}`.
        """

    /// The networks that BuildKit supports. Buildah's other values would join any namespace on the user's machine.
    private static let networks: [String] = ["default", "host", "none"]
}

extension AppDecoder {
    fileprivate mutating func check(_ build: ImageBuild, _ fields: DocumentReader.Fields) {
        if build.dockerfile != nil, build.inlineDockerfile != nil {
            let message: String = "\"dockerfile\" cannot be combined with \"dockerfile_inline\"; remove one of them"
            report("dockerfile", of: fields, message)
        }
        if withinLimit(Array(build.secrets), fields, "secrets"), build.secrets.values.contains(.generate) {
            report("secrets", of: fields, "a build secret needs \"file\" or \"environment\"")
        }
    }

    fileprivate mutating func buildArguments(_ fields: DocumentReader.Fields, _ name: String) -> [String] {
        limitedStrings(fields, name).compactMap { text, place in
            if text.dropFirst().contains("=") { return text }
            report(place, "invalid build argument \(quoted(text)): use KEY=value")
            return nil
        }
    }

    /// Accepts only images, because the builder's other kinds of cache can read any path, or send credentials to any host.
    fileprivate mutating func cacheImages(_ fields: DocumentReader.Fields, _ name: String) -> [String] {
        limitedStrings(fields, name).compactMap { text, place in
            if ImageReference(text) != nil { return text }
            report(place, "invalid cache \(quoted(text)): use the name of an image")
            return nil
        }
    }

    /// Decodes a map that becomes `NAME=VALUE` options of the builder. A name with `=` or `,` could carry an unchecked path.
    fileprivate mutating func buildInputs(_ fields: DocumentReader.Fields, _ field: String) -> [String: String] {
        let entries = reader.stringMap(fields, field)
        guard withinLimit(entries, fields, field) else { return [:] }
        for (name, _, place) in entries where !Name.isWord(name, marks: "_-.:/@") {
            report(place, "invalid name \(quoted(name)): use letters, digits and _-.:/@")
        }
        return Dictionary(entries.map { ($0.key, $0.value) }) { $1 }
    }
}
