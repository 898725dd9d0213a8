/// The schemas of the app itself, and of the values in a service that have no field table.
///
/// The others come from ``ServiceField/all`` and each ``ObjectTable``. The descriptions are Markdown. Editors show them,
/// and `make reference` builds `Docs/Reference/AppFile.md` from them.
enum AppSchema {
    static let name = JSONSchema.string(matching: "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$")
    static let replicas = JSONSchema.integer(0...AppFile.maximumReplicas)
    static let portNumber = JSONSchema.integer(1...65_535)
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

    static func source(or others: [(String, JSONSchema, String)] = []) -> JSONSchema {
        .object(
            others + [
                ("file", .string, "The file that `sctl` reads the value from, relative to the app file."),
                ("environment", .string, "The environment variable that `sctl` reads the value from."),
            ]
        )
        .described("Each secret has exactly one of these fields.")
    }

    static let dependencyCondition = JSONSchema.words(of: DependencyCondition.self)

    static let dependency = JSONSchema.object([
        ("condition", dependencyCondition, "The state to wait for.")
    ])
    .described(
        """
        Write a list of service names, such as `[db]`, or map each name to a condition, such as `{db: \
        service_healthy}`, or to an object.
        """
    )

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
