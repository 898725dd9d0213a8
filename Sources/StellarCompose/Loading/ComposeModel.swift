package import StellarCore

/// A compose project after loading: its files are interpolated and merged, and short syntaxes are expanded.
///
/// See the Compose Specification, https://compose-spec.io.
package struct ComposeModel: Sendable {
    /// The project name, normalized as Compose does it. It may contain underscores.
    package var name: String
    /// ``name`` without the environment and the site.
    package var baseName = ""
    /// The absolute path of the project directory.
    package var directory: String
    /// The merged document, in the shape of `docker compose config --format json`. Its offsets point into ``sources``.
    ///
    /// Unlike in that output, unknown keys and extensions are kept, `$` is not escaped, no default network is added, and
    /// relative paths stay relative to ``directory`` and start with `./` or `../`. Booleans and numbers may be strings.
    package var root: JSONNode
    /// The `services` mapping before profiles are applied and environments are resolved.
    var declaredServices = JSONNode(.null)
    /// The variables for interpolation: those of the process, over those of `.env` or the `--env-file` options.
    package var environment: [String: String] = [:]
    /// What the app remembers of its files.
    package var selection = FileSelection()
    /// The compose files and the files of variables, as the user would type them.
    package var fileNames: [String] = []
    /// The development override, if it was merged only because it exists, and the values of `-f` that merge it too.
    package var impliedOverride: (name: String, files: [String])?
    /// The environments that the project has files for.
    package var environments: [ProjectEnvironment] = []
    package var sites: SiteFiles?
    /// The site that the project was loaded for. It is the end of ``name``.
    package var site: String?
    package var inputs: [ProjectInput] = []
    /// The file that each of the variables in ``environment`` comes from, if any.
    var variableFiles: [String: String] = [:]
    /// The default file of variables, if it is wanted but does not exist.
    package var missingEnvFile: String?
    /// The services that are left out of ``root``, because none of their profiles is enabled.
    package var inactiveServices: [String] = []
    /// The path of the ``OverrideFile`` as the user would type it, whether or not the file exists.
    var overrideFile: String?
    package var sources = SourceMap()
    /// Errors and warnings from loading. A value that has an error is left out of ``root``.
    package var diagnostics: [Diagnostic] = []
}

/// The files of a project, laid end to end, so that a single offset identifies a file, a line and a column.
package struct SourceMap: Sendable {
    private var files: [(name: String, start: Int, bytes: [UInt8])] = []

    package init() {}

    /// Adds a file, and returns the offset of its first byte.
    package mutating func add(_ name: String, _ bytes: [UInt8]) -> Int {
        let start = files.last.map { $0.start + $0.bytes.count + 1 } ?? 0
        files.append((name, start, bytes))
        return start
    }

    /// All files as one text, separated by line breaks.
    package var text: [UInt8] { Array(files.map(\.bytes).joined(separator: [UInt8(ascii: "\n")])) }

    /// The offset of a line and column of ``text``.
    package func offset(line: Int, column: Int) -> Int {
        let lines = text.split(
            separator: UInt8(ascii: "\n"),
            maxSplits: max(line - 1, 0),
            omittingEmptySubsequences: false
        )
        guard let rest = lines.last else { return 0 }
        return rest.indices.lazy.filter { rest[$0] & 0xC0 != 0x80 }.dropFirst(max(column - 1, 0)).first ?? rest.endIndex
    }

    /// Fills in the file, line and column of a diagnostic. One without an offset names the first file.
    package func locate(_ diagnostic: Diagnostic) -> Diagnostic {
        var located = diagnostic
        guard let file = files.last(where: { $0.start <= diagnostic.offset ?? 0 }) else { return located }
        located.file = file.name
        guard let offset = diagnostic.offset else { return located }
        let before = file.bytes.prefix(offset - file.start)
        let lineStart = before.lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
        located.line = before.count { $0 == UInt8(ascii: "\n") } + 1
        located.column = before[lineStart...].count { $0 & 0xC0 != 0x80 } + 1
        return located
    }

    package func describe(_ diagnostic: Diagnostic) -> String { locate(diagnostic).description }

    /// The position of an offset, as `file:line:column`.
    package func position(of offset: Int) -> String { describe(Diagnostic(.note, "", at: offset, "")) }
}

/// The file system, as the loader and the translator see it. All paths are absolute.
package protocol ProjectFiles: Sendable {
    /// The kind of file at `path`, following symbolic links; nil if nothing is there.
    func kind(of path: String) -> ProjectFileKind?
    /// Reads a file. Throws an error whose description says why it is unreadable, or that it has more than `limit` bytes.
    func read(_ path: String, limit: Int) throws -> [UInt8]
    /// Announces a directory that the user chose as the project's. One that a file chose, with `COMPOSE_FILE`, is not announced.
    func enterProject(at directory: String)
    /// The path without symbolic links; nil if nothing is there.
    func realPath(of path: String) -> String?
    /// The names of the entries in a directory.
    func names(in directory: String) -> [String]
    /// The top of the Git repository that contains a directory, if any.
    func repository(containing directory: String) -> String?
    /// Whether a file or directory is too large for an app's `files`.
    func exceedsUploadLimit(_ path: String) -> Bool
}

extension ProjectFiles {
    package func enterProject(at directory: String) {}
    package func realPath(of path: String) -> String? { path }
    package func exceedsUploadLimit(_ path: String) -> Bool { false }
    package func names(in directory: String) -> [String] { [] }
    package func repository(containing directory: String) -> String? { nil }
}

package enum ProjectFileKind: Sendable {
    case file, emptyDirectory, directory
    /// A socket, device or pipe.
    case other
}
