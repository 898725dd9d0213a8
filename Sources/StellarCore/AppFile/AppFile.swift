/// Parses and writes app files in JSON.
///
/// To load YAML or a compose file, use `ComposeProject(file:)` or `ComposeProject(contents:)` from `StellarCompose`.
///
/// `Docs/Reference/AppFile.md` describes every field. ``App/validate()`` and the daemon's API apply the same rules as
/// the parser, and report the same paths and messages.
public enum AppFile {
    /// The maximum size of an app encoded without white space: 1 MiB.
    ///
    /// Every change stores and sends the whole app, in a message of at most 16 MiB.
    public static let maximumAppSize = 1 << 20
    /// The maximum size of an app file: 8 MiB.
    ///
    /// Indentation makes an app at most five times larger, so the output of ``encode(_:)`` for a valid app always fits.
    public static let maximumSize = 8 * maximumAppSize
    /// The maximum number of services in an app. A node's subnet has about this many IP addresses by default.
    public static let maximumServices = 1000
    /// The maximum total number of replicas in an app. The assignment of all replicas must fit in one API message.
    public static let maximumReplicas = 10_000
    /// The maximum number of entries in a list, such as a service's mounts, endpoints or arguments.
    public static let maximumListLength = 1000

    /// Parses and validates an app file.
    ///
    /// This also accepts the output of `sctl apps inspect --format json --show-values`, whose `definition` field is an app file.
    ///
    /// - Parameter bytes: JSON (RFC 8259) of at most ``maximumSize`` bytes, in UTF-8, or in UTF-16 with a byte order mark.
    /// - Returns: The app, with defaults filled in and image references fully qualified.
    /// - Throws: ``AppFileErrors`` with all errors in file order, each with its path, line and column. A JSON syntax
    ///   error is reported as a single error with an empty path.
    public static func parse(_ bytes: some Sequence<UInt8>) throws(AppFileErrors) -> App {
        let knownSize = bytes.underestimatedCount
        let saved: [UInt8] = Array(bytes.prefix(maximumSize + 1))
        guard saved.count <= maximumSize else {
            let message = "the document has at least \(max(knownSize, saved.count)) bytes; the limit is \(maximumSize)"
            throw AppFileErrors(JSONSyntaxError(message: message, offset: 0), in: [])
        }
        let text: TextFile = TextFile(saved)
        let bytes: [UInt8] = text.bytes
        let parsed: JSONNode
        do {
            parsed = try JSONReader.read(text.validated(), maximumSize: maximumSize)
        } catch {
            var error = error
            if let first = bytes.first(where: { !" \t\n".utf8.contains($0) }), !"{[".utf8.contains(first) {
                error.message +=
                    ". To load YAML, use ComposeProject(file:) or ComposeProject(contents:) from StellarCompose"
            }
            throw AppFileErrors(error, in: bytes)
        }
        return try AppSpec(file: bytes, parsed: parsed).app
    }

    /// Parses JSON text, and reports a syntax error with its line and column.
    package static func document(
        _ bytes: [UInt8],
        maximumSize: Int = maximumSize,
        maximumValues: Int = .max
    ) throws(AppFileErrors) -> JSONNode {
        do {
            return try JSONReader.read(bytes, maximumSize: maximumSize, maximumValues: maximumValues)
        } catch {
            throw AppFileErrors(error, in: bytes)
        }
    }

    /// Parses and validates an app file from a string.
    ///
    /// - Parameter text: JSON (RFC 8259) of at most ``maximumSize`` bytes in UTF-8.
    /// - Returns: The app, with defaults filled in and image references fully qualified.
    /// - Throws: ``AppFileErrors`` with all errors in file order, each with its path, line and column. A JSON syntax
    ///   error is reported as a single error with an empty path.
    public static func parse(_ text: String) throws(AppFileErrors) -> App {
        try parse(text.utf8)
    }

    /// Encodes an app as an indented app file in UTF-8.
    ///
    /// The output is deterministic: fields are written in a fixed order, and default values are omitted. The app is not
    /// validated. Parsing the encoding of a validated app returns an equal app.
    public static func encode(_ app: App) -> [UInt8] {
        Array(node(of: app).text(indented: true).utf8)
    }

    /// Decodes and validates an app from a document. Without `bytes`, errors have no line and column.
    package static func decode(_ node: JSONNode, bytes: [UInt8]? = nil) throws(AppFileErrors) -> App {
        try AppSpec(node, bytes: bytes).app
    }
}

extension App {
    /// Validates the app, and returns a copy with its image references fully qualified.
    ///
    /// - Throws: ``AppFileErrors`` with all errors. Each has the path that the field would have in an app file, but no
    ///   line or column.
    public func validated() throws(AppFileErrors) -> App {
        try AppFile.decode(AppFile.node(of: self).numbered())
    }

    /// Validates the app by the same rules as an app file.
    ///
    /// - Throws: ``AppFileErrors`` with all errors. Each has the path that the field would have in an app file, but no
    ///   line or column.
    public func validate() throws(AppFileErrors) {
        _ = try validated()
    }
}
