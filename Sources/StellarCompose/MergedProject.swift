import StellarCore
import StellarPlatform

/// A compose project with its files merged and its variables filled in, as `docker compose config` shows it.
///
/// Unlike ``ComposeProject``, it also loads the keys that Stellar cannot run, and needs only the package's trait `Compose`.
public struct MergedProject: Sendable {
    /// The project's name, as Docker Compose spells it.
    public let name: String
    /// The absolute path of the project's directory.
    public let directory: String
    /// The warnings from loading, such as for a variable that is not set.
    public let diagnostics: [Diagnostic]
    private let document: JSONNode

    /// Loads a project. This blocks while it reads the files.
    ///
    /// - Parameters:
    ///   - directory: The directory that `docker compose` would run in.
    ///   - options: The files, profiles and variables to use.
    /// - Throws: ``ComposeError`` if a file is unreadable or invalid.
    public init(
        directory: String = ".",
        options: ComposeProject.Options = ComposeProject.Options()
    ) throws(ComposeError) {
        var options: ComposeProject.Options = options
        options.namesByLink = true
        let start: String = LexicalPath.absolute(directory, in: FileManager.default.currentDirectoryPath)
        let model: ComposeModel = try options.loader(in: start, files: options.reader(in: start)).load()
        let found: [Diagnostic] = model.diagnostics.merged.map(model.sources.locate)
        if let errors = found.filter({ $0.severity == .error }).nonEmpty { throw ComposeError(errors) }
        name = model.name
        self.directory = model.directory
        diagnostics = found
        document = CanonicalForm(model).document
    }

    /// The project in the shape of `docker compose config --format json`.
    ///
    /// It differs in these ways:
    /// - `$` is not doubled, and numbers in `environment` and `labels` stay as they are written.
    /// - `x-` keys, unknown keys, and values such as `false` and `[]` are kept. A missing value is left out, not null.
    /// - The target of a secret or a config is an absolute path, and a config from a variable has its `content`.
    /// - `label_file` is not read.
    public var json: String { document.text(indented: true) }

    /// Decodes ``json`` into a type of your own.
    public func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try JSONDecoder().decode(type, from: Data(document.text(indented: false).utf8))
    }
}
