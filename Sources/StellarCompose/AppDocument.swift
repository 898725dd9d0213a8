package import StellarCore
import StellarPlatform
import StellarYAML

/// An app file that has been parsed or translated from a compose project, but not yet validated.
package struct AppDocument: Sendable {
    var root: JSONNode
    /// The absolute path of the directory that relative paths are resolved against.
    package var directory: String
    var sources: SourceMap
    package var reader: ProjectReader
    /// The project that the document was translated from; nil for an app file.
    package var compose: ComposeModel?
    /// Whether the files were chosen with knowledge of those that the app remembers.
    package var knowsRememberedFiles = false
    /// The files that select the app, as the user would type them.
    package var fileNames: [String]
    /// The environment variables that secrets can read their values from.
    package var environment: [String: String]
    package var diagnostics: [Diagnostic] = []
    package var contentMounts: [ContentMount] = []
    /// Warnings about volumes, images and ports that the cluster must provide. In a deploy, the cluster checks them.
    package var requirements: [Diagnostic] = []
    package var fallbacks = DeployFallbacks()
    /// See `App.unscopedVolumes`.
    package var unscopedVolumes: Set<String> = []
    /// The variables and the secrets' files that the app uses.
    package var inputs: [ProjectInput] = []

    /// The project's name as Docker Compose spells it; nil for an app file.
    package var composeName: String? { compose?.name }

    /// Reads a compose project, or each of several app files.
    package static func load(
        in directory: String,
        options: ComposeProject.Options
    ) throws(ComposeError) -> [AppDocument] {
        let directory = LexicalPath.absolute(directory, in: FileManager.default.currentDirectoryPath)
        let environment = options.processVariables
        func absolute(_ path: String) -> String { path.isAbsolutePath ? path : "\(directory)/\(path)" }
        func reader() -> ProjectReader { options.reader(in: directory) }
        // Otherwise a mistyped directory would select the project of a parent.
        guard [.directory, .emptyDirectory].contains(reader().kind(of: directory)) else {
            throw ComposeError("\(directory) is not a directory")
        }
        var documents: [AppDocument] = []
        for path in options.files {
            let text: TextFile
            do {
                text = TextFile(
                    try path == "-"
                        ? options.standardInput
                        : (options.pipes?.read ?? FileBytes.read)(absolute(path), 2 * AppFile.maximumSize)
                )
            } catch {
                throw ComposeError("cannot read \(path): \(error)")
            }
            let document = Result { () throws(ComposeError) in
                try AppDocument(
                    appFile: text,
                    at: path,
                    absolute: absolute(path),
                    reader: reader(),
                    environment: environment
                )
            }
            let isNamedCompose = path.split(separator: "/").last?.contains("compose") == true
            let isCompose =
                (try? Self.isCompose(document.get().root)) ?? (isNamedCompose || Self.isComposeStream(text.bytes))
            if documents.isEmpty, isCompose { break }
            documents.append(try document.get())
        }
        guard documents.isEmpty else {
            if options.name == nil, options.profiles.isEmpty, options.envFiles.isEmpty, options.environment == nil,
                options.site == nil, options.projectDirectory == nil
            {
                return documents
            }
            throw ComposeError(
                "-p, --environment, --site, --profile, --env-file and --project-directory apply only to compose files, and \(options.files[0]) is an app file"
            )
        }
        let files = reader()
        var document = translate(try options.loader(in: directory, files: files).load(), reader: files)
        document.knowsRememberedFiles = options.remembered != nil
        return [document]
    }

    private static func translate(_ model: ComposeModel, reader: ProjectReader) -> AppDocument {
        let translation = ComposeTranslation(model, files: reader)
        return AppDocument(
            root: translation.document,
            directory: model.directory,
            sources: model.sources,
            reader: reader,
            compose: model,
            fileNames: model.fileNames,
            environment: model.environment,
            diagnostics: translation.diagnostics.map(model.sources.locate),
            contentMounts: translation.contentMounts,
            requirements: translation.requirements.map(model.sources.locate),
            fallbacks: translation.fallbacks,
            unscopedVolumes: translation.unscopedVolumes,
            inputs: model.inputs
        )
    }

    /// The lines that tell the user how to fix problems with the ``OverrideFile``; empty if it can fix none of them.
    package func overrideAdvice(for problems: [Diagnostic]) -> [String] {
        let fixable = problems.filter { !$0.fix.isEmpty }
        // A link in an untrusted project could make the command write to any file.
        guard let overrideFile = compose?.overrideFile, !fixable.isEmpty,
            (try? FileManager.default.destinationOfSymbolicLink(atPath: overrideFile)) == nil
        else { return [] }
        // A name with a control character would be printed as that of another file. A shell without here documents, such
        // as fish, would run the lines.
        let lines = OverrideFile.lines(for: fixable.flatMap(\.fix))
        guard
            overrideFile.unicodeScalars.allSatisfy({
                $0.properties.isAlphabetic || "0123456789 ./_-+@".unicodeScalars.contains($0)
            }),
            !lines.contains(where: { $0.utf8.contains(where: "`(".utf8.contains) })
        else { return [] }
        let keys = Merge.unique(fixable.map(\.path)) { $0 }.joined(separator: ", ")
        return [
            "", "An override file can fix \(keys).",
            "Review it, and run this command. sctl then merges the file automatically, and Docker ignores it.", "",
            "cat >> \(overrideFile.shellQuoted) <<'END'", "",
        ] + lines + ["END"]
    }

    package func validated() throws(ComposeError) -> AppSpec {
        var spec: AppSpec
        do { spec = try AppSpec(file: sources.text, parsed: root) } catch { throw Self.failure(error, in: sources) }
        if let site = compose?.site { try spec.app.confine(to: site) }
        for aliases in fallbacks.aliases {
            var joined: App = spec.app
            aliases.join(in: &joined, existing: [])
            // Volumes that cannot be one may exist apart in the cluster, so only a deploy can refuse them.
            if (try? joined.validate()) != nil { spec.app = joined }
        }
        return spec
    }

    /// Recognizes a compose file that uses YAML which an app file may not: several documents, or tags such as `!reset`.
    private static func isComposeStream(_ bytes: [UInt8]) -> Bool {
        let stream = try? YAMLReader.readStream(
            bytes,
            maximumSize: LoadContext.maximumFileSize,
            allowedTags: LoadContext.allowedTags,
            firstOffset: 0
        )
        return stream?.documents.contains(where: isCompose) ?? false
    }

    /// Whether a document is a compose file, whose services are a mapping instead of a list.
    private static func isCompose(_ root: JSONNode) -> Bool {
        (root.objectMembers ?? []).contains { member in
            member.node.objectMembers == nil
                ? member.name == "include" : Normalizer.serviceSections.contains(member.name)
        }
    }

    private static func failure(_ errors: AppFileErrors, in sources: SourceMap) -> ComposeError {
        let diagnostics = errors.errors.map { error in
            let offset = error.line.map { sources.offset(line: $0, column: error.column ?? 1) }
            return Diagnostic(.error, error.path, at: offset, error.message)
        }
        return ComposeError(diagnostics.map(sources.locate))
    }
}

extension AppDocument {
    /// Parses YAML or JSON. The extension decides which; without a known one, text that starts with a bracket is JSON.
    private init(
        appFile text: TextFile,
        at path: String,
        absolute: String,
        reader: ProjectReader,
        environment: [String: String]
    ) throws(ComposeError) {
        var sources = SourceMap()
        _ = sources.add(path == "-" ? "stdin" : path, text.bytes)
        let first = text.bytes.first { !" \t\n".utf8.contains($0) }
        let hasBracket = first == UInt8(ascii: "{") || first == UInt8(ascii: "[")
        let isJSON = path.hasSuffix(".json") || hasBracket && !path.hasSuffix(".yaml") && !path.hasSuffix(".yml")
        do throws(JSONSyntaxError) {
            let (bytes, limit): ([UInt8], Int) = (try text.validated(), AppFile.maximumSize)
            self.init(
                root: try isJSON
                    ? JSONReader.read(bytes, maximumSize: limit) : YAMLReader.read(bytes, maximumSize: limit),
                directory: "/" + absolute.split(separator: "/").dropLast().joined(separator: "/"),
                sources: sources,
                reader: reader,
                fileNames: [path == "-" ? "stdin" : path],
                environment: environment
            )
            reader.enterProject(at: directory)
        } catch {
            throw Self.failure(AppFileErrors(error, in: text.bytes), in: sources)
        }
    }
}
