/// The objects of the app file and their members. The decoder accepts exactly these names.
///
/// The members of a service come from the field table, ``ServiceField/all``. The descriptions are Markdown. Editors
/// show them, and `make reference` builds `Docs/Reference/AppFile.md` from them.
enum AppSchema {
    static let name = JSONSchema.string(matching: "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$")
    static let replicas = JSONSchema.integer(0...AppFile.maximumReplicas)
    static let restartCondition = JSONSchema.words(of: RestartPolicy.Condition.self)
    static let portNumber = JSONSchema.integer(1...65_535)
    static let userID = JSONSchema.integer(0...Int(UInt32.max) - 1)
    static let absolutePath = JSONSchema.string(matching: "^/")
    private static let limit = JSONSchema.anyOf(.number, .words(["unlimited"]))

    /// Formats a duration for a description, without trailing zero units: `1h` instead of `1h0m0s`.
    static func text(_ duration: Duration) -> String {
        var text = GoDuration.format(duration)
        if text.hasSuffix("m0s") { text.removeLast(2) }
        if text.hasSuffix("h0m") { text.removeLast(2) }
        return "`\(text)`"
    }

    static func text(_ range: ClosedRange<Duration>) -> String {
        "from \(text(range.lowerBound)) to \(text(range.upperBound))"
    }

    static let app = JSONSchema.object(
        required: ["name", "services"],
        [
            ("name", name, "The app's name: up to \(Name.maximumLength) lowercase letters, digits and inner hyphens."),
            (
                "labels", .strings,
                """
                The app's labels, as `key=value`. Containers do not inherit them. A label can have up to \
                \(Labels.maximumBytes) bytes, and its key cannot contain white space.
                """
            ),
            (
                "services", .list(of: service).with("minItems", .number("1")),
                "The app's services: 1 to \(AppFile.maximumServices), with unique names."
            ),
            ("secrets", .map(of: secretSource), "The secrets whose values are set by a deploy, by name."),
            (
                "inactive_services", .strings,
                "The names of other services that a deploy keeps as they are, if the app has them. For a compose file, "
                    + "these are the services whose profiles are not enabled."
            ),
            ("$schema", .string, "The location of the JSON Schema, for editors. Stellar ignores it."),
        ]
    )
    .described(
        """
        An app can have up to \(AppFile.maximumReplicas) replicas, and its file up to \(AppFile.maximumAppSize >> 20) \
        MiB, not counting white space. A list in a service can have up to \(AppFile.maximumListLength) entries. A \
        replica's ID, `APP.SERVICE.NUMBER`, is also its host name, so it can have up to \(ContainerID.maximumLength) \
        characters.
        """
    )

    static let service = JSONSchema.object(
        required: ["name"],
        properties: ServiceField.all.map { ($0.name, $0.schema) }
    ).requiring(anyOf: "image", "build")

    static let secretSource = source(or: [("generate", .boolean, "If true, the first deploy generates a random value.")]
    )

    private static func source(or others: [(String, JSONSchema, String)] = []) -> JSONSchema {
        .object(
            others + [
                ("file", .string, "The file that `sctl` reads the value from, relative to the app file."),
                ("environment", .string, "The environment variable that `sctl` reads the value from."),
            ]
        )
        .described("Each secret has exactly one of these fields.")
    }

    static let build = JSONSchema.object([
        ("context", .string, "The directory to build in, relative to the app file, or a Git URL. Default: `.`."),
        ("dockerfile", .string, "The Dockerfile, relative to the context. Default: `Dockerfile`."),
        ("target", .string, "The stage to build. Default: the last stage."),
        ("args", .strings, "Build arguments, as `KEY=value`."),
        ("dockerfile_inline", .string, "The text of the Dockerfile. Use this instead of `dockerfile`."),
        (
            "additional_contexts", .stringMap,
            "Contexts by name: a directory, a URL, `docker-image://IMAGE` or `service:NAME`."
        ),
        ("secrets", .map(of: source()), "Build secrets by ID, each with `file` or `environment`."),
        ("ssh", .stringMap, "The paths of SSH keys by ID. An empty path is your SSH agent."),
        ("network", .words(AppDecoder.buildNetworks), "The network of `RUN` instructions."),
        ("extra_hosts", .strings, "Entries for `/etc/hosts` during the build, as `NAME=ADDRESS`."),
        ("pull", .boolean, "If true, base images are pulled even if the builder has them."),
        ("no_cache", .boolean, "If true, the build cache is not used."),
    ])
    .described(
        """
        `sctl deploy` builds the image on your machine and pushes it to the cluster. `build: ./web` is short for \
        `build: {context: ./web}`.
        """
    )

    static let process = JSONSchema.object([
        ("uid", userID, "The user ID. Default: the image's user, or 0 if only `gid` is set."),
        ("gid", userID, "The group ID. Default: the image's group, or 0 if only `uid` is set."),
        (
            "user", .string,
            """
            The user to run as: `NAME`, `NAME:GROUP`, `UID` or `UID:GID`. Names are looked up in the image. Use \
            this instead of `uid` and `gid`.
            """
        ),
        (
            "args", .strings,
            "Replaces both the image's entrypoint and its command. Use this instead of `entrypoint` and `command`."
        ),
        ("entrypoint", .strings, "Replaces the image's entrypoint, and drops its command."),
        ("command", .strings, "Replaces the image's command."),
        (
            "env", .strings,
            """
            Environment variables, as `KEY=value`. They add to or override those of the image. `secret://NAME` in \
            a value is replaced with that secret.
            """
        ),
        ("workdir", .string, "The working directory, as an absolute path. Default: the image's."),
    ])

    static let resources = JSONSchema.object([
        (
            "cpu", .anyOf(.number, .string),
            """
            The CPU limit in cores, such as `0.5` or `500m`, from \(Resources.minimumCPUMillis)m to \
            \(Resources.maximumCPUMillis / 1000). Default: no limit.
            """
        ),
        (
            "memory", .size,
            """
            The memory limit, including swap, in bytes or with a unit such as `256MB` or `256MiB`. At least \
            \(Resources.minimumMemory >> 20) MiB. It reserves nothing; see `reservations`. Default: no limit.
            """
        ),
        (
            "pids", .integer(1...Int(Resources.maximumPids)),
            "The maximum number of processes and threads. Default: 4096."
        ),
        (
            "oom_score_adj", .integer(-1000...1000),
            """
            When the node runs out of memory, the kernel kills containers with higher scores first. A negative \
            score needs the `admin` role. Default: 0.
            """
        ),
    ])

    static let reservations = JSONSchema.object([
        (
            "cpu", .anyOf(.number, .string),
            "Cores, such as `0.5` or `500m`. Nodes with this much unreserved CPU are preferred. Default: none."
        ),
        (
            "memory", .size,
            """
            A replica is placed only on a node with this much unreserved memory. A job must fit when it is \
            placed, but holds no reservation. At most `resources.memory`. Default: none.
            """
        ),
    ])

    static let capabilities = JSONSchema.object([
        (
            "add", .strings,
            "Capabilities to add, such as `NET_ADMIN`. `ALL` adds all that the daemon has. Needs the `admin` role."
        ),
        ("drop", .strings, "Capabilities to drop, or `ALL`. Applied before `add`."),
    ])
    .described(
        """
        Containers start with Docker's default capabilities, but without `CAP_NET_RAW` on the host network. \
        Names are those of capabilities(7), in any case, with or without `CAP_`.
        """
    )

    static let logging = JSONSchema.object([
        (
            "max_size", .size,
            "The size of one log file, from 64 KiB to 1 TiB. Default: `\(LogLimits().maxSize >> 20)MiB`."
        ),
        ("max_files", .integer(1...100), "The number of log files to keep. Default: \(LogLimits().maxFiles)."),
    ])
    .described("A change takes effect the next time a replica starts.")

    static let ulimits = JSONSchema.object(properties: ProcessLimit.knownNames.map { ($0, .anyOf(limit, ulimit)) })
        .described(
            """
            Each value is a number, `unlimited`, or an object with `soft` and `hard`. `nofile` cannot be unlimited; by \
            default, its soft limit is 1024 and its hard limit 524288.
            """
        )

    static let ulimit = JSONSchema.object([
        ("soft", limit, "The enforced limit, which the process may raise. Default: the same as `hard`."),
        ("hard", limit, "The ceiling for the soft limit. Default: the same as `soft`."),
    ])
}

extension AppFile {
    /// The JSON Schema of the app file, as published in `Docs/app.schema.json`.
    ///
    /// It checks names, types and simple ranges. The parser checks more, such as rules that combine several fields.
    public static var schema: String {
        let root = AppSchema.app
            .with("title", .string("Stellar app file"))
            .with("$schema", .string("http://json-schema.org/draft-07/schema#"))
        return JSONNode(root.value).text(indented: true)
    }
}
