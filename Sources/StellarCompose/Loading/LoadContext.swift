import StellarCore
import StellarYAML

/// A compose file before interpolation.
struct ParsedFile {
    struct Document {
        /// The document without the values that are tagged `!reset`.
        var root: JSONNode
        /// The keys that are tagged `!reset` or `!override`, whose earlier values are discarded.
        var resets: ResetTree
    }

    var path: String
    var documents: [Document]
}

/// The state of one load: the files that were read, the problems that were found, and the size limit.
final class LoadContext {
    static let maximumFileSize = 4 << 20
    /// The limit in bytes for all that is read, substituted or copied, so that a small project cannot exhaust memory.
    static let maximumProjectSize = 32 << 20
    private static let maximumDiagnostics = 200
    static let allowedTags = Set(
        ["!reset", "!override"]
            + ["merge", "map", "seq", "int", "float", "bool", "null"].map { "tag:yaml.org,2002:" + $0 }
    )

    let files: any ProjectFiles
    private let workingDirectory: String
    let environment: ProjectEnvironment?
    /// The file that each variable for interpolation comes from, if any.
    var variableFiles: [String: String] = [:]
    /// The site's variables, which win over all others.
    var siteVariables: [String: String] = [:]
    /// The files that have been read for interpolation.
    private(set) var sharedEnvFiles: Set<String> = []
    var inputs: Set<ProjectInput> = []
    private(set) var sources = SourceMap()
    private(set) var diagnostics: [Diagnostic] = []
    private var counts: [Diagnostic.Severity: Int] = [:]
    private var hasDocuments = false
    private var hasInvalidText: Bool = false
    private var remainingSize = maximumProjectSize
    /// The variables that were used without a value or a default, and the offset of their first use.
    private var unsetVariables: [String: Int] = [:]

    /// False once the project has exceeded its size limit.
    var isUsable: Bool { remainingSize >= 0 }

    init(files: any ProjectFiles, workingDirectory: String, environment: ProjectEnvironment? = nil) {
        self.environment = environment
        self.files = files
        self.workingDirectory = workingDirectory
    }

    // MARK: Diagnostics

    func fail(_ message: String, at place: Located?) {
        report(Diagnostic(.error, place?.path ?? "", at: place?.node.offset, message))
    }

    func failForMissingFile(_ message: String, at place: Located?) {
        var diagnostic = Diagnostic(.error, place?.path ?? "", at: place?.node.offset, message)
        diagnostic.isAboutMissingFile = true
        report(diagnostic)
    }

    func warn(_ message: String, at place: Located?) {
        report(Diagnostic(.warning, place?.path ?? "", at: place?.node.offset, message))
    }

    /// Reports an error, and returns nil in place of the value.
    func reject<Value>(_ place: Located, _ message: String) -> Value? {
        fail(message, at: place)
        return nil
    }

    func reject<Value>(_ place: Located, expected: String) -> Value? {
        reject(place, "expected \(expected), not \(place.node.typeDescription)")
    }

    func text(of place: Located) -> String? {
        place.node.scalarText ?? reject(place, expected: "a string")
    }

    func report(_ diagnostic: Diagnostic) {
        // Aliases and `extends` lead to the same place several times.
        guard counts[diagnostic.severity, default: 0] < Self.maximumDiagnostics,
            !diagnostics.contains(where: { $0.offset == diagnostic.offset && $0.message == diagnostic.message })
        else { return }
        counts[diagnostic.severity, default: 0] += 1
        diagnostics.append(diagnostic)
    }

    func reportUnsetVariables() {
        // The variables may be in the file that could not be read.
        guard let offset = unsetVariables.values.min(), !hasInvalidText else { return }
        let names = unsetVariables.keys.sorted().joined(separator: ", ")
        let file = path(replacing: ".env")
        let message =
            unsetVariables.count == 1
            ? "the variable \(names) is not set, so it is empty; set it in \(file), or write $$ for a literal $"
            : "the variables \(names) are not set, so they are empty; set them in \(file), or write $$ for a literal $"
        var diagnostic = Diagnostic(.warning, "", at: offset, message)
        diagnostic.isAboutUnsetVariable = true
        diagnostics.append(diagnostic)
    }

    /// Counts `size` bytes against the limit, and returns whether they fit.
    func charge(_ size: Int, at offset: Int?) -> Bool {
        guard isUsable else { return false }
        remainingSize -= size
        if !isUsable {
            let message = "the project expands to more than \(Self.maximumProjectSize >> 20) MiB"
            diagnostics.append(Diagnostic(.error, "", at: offset, message))
        }
        return isUsable
    }

    // MARK: Files

    /// A path as the user would type it.
    func displayName(of path: String) -> String {
        guard path != "-" else { return "stdin" }
        let relative = LexicalPath.relative(path, to: workingDirectory)
        if relative.hasPrefix("./") { return relative == "./" ? "." : String(relative.dropFirst(2)) }
        return relative.count < path.count ? relative : path
    }

    /// The path to read for one that the project names. An environment never reads a `.env`.
    func path(replacing path: String) -> String { environment?.path(replacing: path) ?? path }

    /// The file that has a directory's variables by default; nil if it does not exist.
    func defaultEnvFile(in directory: String) -> String? {
        let path = LexicalPath.absolute(path(replacing: ".env"), in: directory)
        // A directory named .env is usually a Python environment.
        return [.file, .other].contains(files.kind(of: path)) ? path : nil
    }

    /// Reads a file that `place` refers to, and returns its text with the offset of the first byte.
    func read(_ path: String, for place: Located?) -> (bytes: [UInt8], start: Int)? {
        guard charge(4096, at: place?.node.offset) else { return nil }
        let text: TextFile
        do {
            text = TextFile(try files.read(path, limit: Self.maximumFileSize))
        } catch {
            (files.kind(of: path) == nil ? failForMissingFile : fail)(
                "cannot read \(displayName(of: path)): \(error)",
                place
            )
            return nil
        }
        guard charge(text.bytes.count, at: place?.node.offset) else { return nil }
        let start: Int = sources.add(displayName(of: path), text.bytes)
        do {
            return (try text.validated(), start)
        } catch {
            hasInvalidText = true
            report(Diagnostic(.error, "", at: start + error.offset, error.message))
            return nil
        }
    }

    func parse(_ path: String, for place: Located?) -> ParsedFile? {
        guard let (bytes, start) = read(path, for: place) else { return nil }
        let stream: YAMLReader.Stream
        do {
            stream = try YAMLReader.readStream(
                bytes,
                maximumSize: Self.maximumFileSize,
                allowedTags: Self.allowedTags,
                firstOffset: start
            )
        } catch {
            report(Diagnostic(.error, "", at: error.offset, error.message))
            return nil
        }
        var file = ParsedFile(path: path, documents: [])
        for var root in stream.documents where root.value != .null {
            guard root.objectMembers != nil else {
                return reject(Located(root, path: ""), expected: "a mapping with the key \"services\"")
            }
            guard charge(root.approximateSize, at: root.offset) else { return nil }
            let resets = stream.tags.isEmpty ? ResetTree() : ResetTree(extractingFrom: &root, tags: stream.tags)
            file.documents.append(ParsedFile.Document(root: root, resets: resets))
        }
        // An empty override file is harmless, but a project needs at least one document.
        if file.documents.isEmpty, !hasDocuments {
            report(Diagnostic(.error, "", at: start, "the file is empty"))
            return nil
        }
        hasDocuments = true
        return file
    }

    // MARK: Variables

    /// Adds the variables of env files that `variables` does not set. A later file overrides an earlier one.
    func variables(
        _ variables: [String: String],
        addingFiles paths: [String],
        orDefaultIn directory: String,
        for place: Located?
    ) -> [String: String] {
        let defaults = defaultEnvFile(in: directory).map { [$0] } ?? []
        var added: [String: String] = [:]
        for path in paths.isEmpty ? defaults : paths {
            sharedEnvFiles.insert(path)
            for member in EnvFile.read(path, for: place, context: self, lookup: { variables[$0] }, earlier: added) {
                added[member.name] = member.node.scalarText
                if variables[member.name] == nil { variableFiles[member.name] = path }
            }
        }
        return variables.merging(added) { first, _ in first }
    }

    /// Looks up a variable, and records that the project uses it.
    func use(_ name: String, from variables: [String: String]) -> String? {
        inputs.insert(ProjectInput(name: name, value: variables[name], file: variableFiles[name]))
        return variables[name]
    }

    /// Substitutes variables in all strings under a node, but not in keys. Strings with errors are left out.
    func interpolate(_ place: Located, variables: [String: String]) -> JSONNode? {
        switch place.node.value {
        case .object: place.mapMembers { interpolate($1, variables: variables) }
        case .array: place.mapItems { interpolate($0, variables: variables) }
        case .string(let text):
            expand(text, at: place) { use($0, from: variables) }.map { place.node.with(.string($0)) }
        default: place.node
        }
    }

    func expand(_ text: String, at place: Located, lookup: (String) -> String?) -> String? {
        guard text.utf8.contains(UInt8(ascii: "$")) else { return text }
        guard isUsable else { return nil }
        var interpolator = Interpolator(limit: remainingSize)
        defer {
            for name in interpolator.unset where unsetVariables[name] == nil {
                unsetVariables[name] = place.node.offset
            }
        }
        do {
            let result = try interpolator.expand(text, lookup: lookup)
            return charge(interpolator.size, at: place.node.offset) ? result : nil
        } catch {
            guard charge(interpolator.size, at: place.node.offset) else { return nil }
            var diagnostic = Diagnostic(.error, place.path, at: place.node.offset, error.description)
            if case .required = error { diagnostic.isAboutUnsetVariable = true }
            report(diagnostic)
            return nil
        }
    }
}

extension JSONNode {
    /// Roughly the number of bytes that the node takes in memory.
    var approximateSize: Int {
        switch value {
        case .array(let elements): elements.reduce(64) { $0 + $1.approximateSize }
        case .object(let members): members.reduce(64) { $0 + $1.name.utf8.count + $1.node.approximateSize }
        default: 64 + (scalarText?.utf8.count ?? 0)
        }
    }
}
