import ArgumentParser
import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform

/// The options that say which compose project or app files to read.
struct AppInput: ParsableArguments {
    @Option(
        name: [.long, .customShort("f")],
        help: ArgumentHelp(
            "A compose file or an app file, or - for stdin. Repeat it to merge compose files, or to process "
                + "app files in order. (default: compose.yaml and compose.override.yaml)",
            valueName: "path"
        ),
        completion: .file(extensions: ["yaml", "yml", "json", "conf"])
    )
    var file: [String] = []

    @Option(
        name: [.long, .customShort("p")],
        help: ArgumentHelp(
            "The app's name, for a compose file. (default: the file's 'name' key, or the name of its directory)",
            valueName: "name"
        )
    )
    var projectName: String?

    @Option(help: ArgumentHelp("Enable a compose profile. Can be repeated.", valueName: "name"))
    var profile: [String] = []

    @Option(
        help: ArgumentHelp(
            "Read compose variables from this file. Can be repeated. (default: .env)",
            valueName: "path"
        ),
        completion: .file()
    )
    var envFile: [String] = []

    @Option(
        help: ArgumentHelp(
            "Let the project use this file or directory outside its own directory or Git repository. Can be repeated.",
            valueName: "path"
        ),
        completion: .file()
    )
    var allowPath: [String] = []

    /// Reads the compose project, or each app file. Warnings go to `console`.
    ///
    /// - Parameter volumes: returns the names of the volumes that an app has in the cluster.
    /// - Throws: `Failure` with one message for each error.
    func documents(console: Console, volumes: (String) async throws -> Set<String>) async throws -> [AppDocument] {
        let standardInput = file.contains("-") ? try read("-", console: console) : []
        func reader() -> ProjectReader {
            ProjectReader(allowing: file.filter { $0 != "-" } + envFile + allowPath, standardInput: standardInput) {
                console.isInteractive && console.confirm($0)
            }
        }
        var documents: [AppDocument] = []
        for path in file {
            let bytes = try path == "-" ? standardInput : read(path, console: console)
            let document = Result { try AppDocument(appFile: bytes, at: path, reader: reader()) }
            let isNamedCompose = path.split(separator: "/").last?.contains("compose") == true
            if documents.isEmpty, (try? document.get().isCompose) ?? isNamedCompose { break }
            documents.append(try document.get())
        }
        guard !documents.isEmpty else { return [try await project(reader(), console: console, volumes: volumes)] }
        guard projectName == nil, profile.isEmpty, envFile.isEmpty else {
            throw Failure("-p, --profile and --env-file apply only to compose files, and \(file[0]) is an app file")
        }
        return documents
    }

    private func read(_ path: String, console: Console) throws -> [UInt8] {
        let limit = 2 * AppFile.maximumSize
        do {
            return try path == "-" ? console.readIn(limit) : FileBytes.read(path, limit: limit)
        } catch {
            throw Failure("cannot read \(path == "-" ? "stdin" : path): \(error)", status: .badAppFile)
        }
    }

    private func project(
        _ files: ProjectReader,
        console: Console,
        volumes: (String) async throws -> Set<String>
    ) async throws -> AppDocument {
        var loader = ComposeLoader(
            workingDirectory: FileManager.default.currentDirectoryPath,
            environment: ProcessInfo.processInfo.environment,
            files: files
        )
        loader.paths = file
        loader.projectName = projectName
        loader.profiles = profile
        loader.envFiles = envFile
        let project = loader.load()
        var translation = ComposeTranslation(project, files: files)
        if translation.shipsDirectories, Name.problem(with: translation.name) == nil {
            translation = ComposeTranslation(
                project,
                files: files,
                existingVolumes: try await volumes(translation.name)
            )
        }
        let messages = Dictionary(grouping: translation.diagnostics, by: \.severity)
        if let errors = messages[.error] { throw Failure(errors.map(project.sources.describe), status: .badAppFile) }
        for warning in messages[.warning] ?? [] {
            console.note("warning: \(project.sources.describe(warning))".singleLine)
        }
        for note in messages[.note] ?? [] { console.note(note.message.singleLine) }
        if let ignored = messages[.ignored] {
            console.note(
                "Ignored, no action needed: \(Set(ignored.map(\.message)).sorted().joined(separator: ", "))".singleLine
            )
        }
        return AppDocument(
            root: translation.document,
            directory: project.directory,
            sources: project.sources,
            reader: files,
            options: project.options,
            environment: project.environment
        )
    }
}

/// An app file that has been parsed or translated from a compose project, but not yet validated.
struct AppDocument {
    var root: JSONNode
    /// The absolute path of the directory that relative paths are resolved against.
    var directory: String
    var sources: SourceMap
    var reader: ProjectReader
    /// The options that select these files and profiles from ``directory``.
    var options: [String]
    /// The environment variables that secrets can read their values from.
    var environment = ProcessInfo.processInfo.environment

    /// Converts the document to a deploy request, and to the builds that must come before it.
    ///
    /// - Parameter buildsImages: if false, a service with `build` uses the image that exists already.
    /// - Throws: `Failure` with one message for each error.
    func request(
        console: Console,
        buildsImages: Bool = true,
        recordsOptions: Bool = false
    ) throws -> (request: ApplicationCreateRequest, builds: [ServiceBuilds.Build]) {
        var resolved = self
        let files = FileUploads(resolving: &resolved.root, in: directory, reader: reader)
        let secrets = SecretUploads(resolving: &resolved.root, in: directory, reader: reader, variables: environment)
        var spec = try resolved.validated()
        let errors = describe(files.errors + secrets.errors)
        guard errors.isEmpty else { throw Failure(errors, status: .badAppFile) }
        let builds = try ServiceBuilds(resolving: &spec.app, in: directory, reader: reader, isEnabled: buildsImages)
        // An exported app keeps the options of the version that it came from.
        if recordsOptions, spec.app.labels[DeployWarnings.optionsLabel] == nil {
            spec.app.labels[DeployWarnings.optionsLabel] = options.map {
                $0.contains(where: \.isWhitespace) ? $0.shellQuoted : $0
            }.joined(separator: " ")
        }
        var request = ApplicationCreateRequest(spec)
        request.files = files.uploads
        request.secrets = secrets.uploads
        return (request, builds.builds)
    }

    /// Checks the files and secrets that a deploy would upload. A missing secret is only a warning, because it often exists
    /// only where the deploy runs.
    func checkUploads(console: Console) throws {
        var root = root
        let errors = describe(FileUploads(resolving: &root, in: directory, reader: reader).errors)
        guard errors.isEmpty else { throw Failure(errors, status: .badAppFile) }
        for problem in describe(
            SecretUploads(resolving: &root, in: directory, reader: reader, variables: environment).errors
        ) {
            console.note("warning: \(problem)".singleLine)
        }
    }

    /// Formats upload errors. They have no field path, because a compose file does not have the app file's fields.
    private func describe(_ problems: [FileUploads.Problem]) -> [String] {
        problems.map { sources.describe(Diagnostic(.error, "", at: $0.offset, $0.message)) }
    }

    func validated() throws -> AppSpec {
        do {
            return try AppSpec(file: sources.text, parsed: root)
        } catch {
            throw Self.failure(error, in: sources)
        }
    }

    /// Whether the document is a compose file, whose services are a mapping instead of a list.
    fileprivate var isCompose: Bool {
        guard case .object(let members) = root.value else { return false }
        return members.contains { member in
            if case .object = member.node.value { member.name == "services" } else { member.name == "include" }
        }
    }

    private static func failure(_ errors: AppFileErrors, in sources: SourceMap) -> Failure {
        let diagnostics = errors.errors.map { error in
            let offset = error.line.map { sources.offset(line: $0, column: error.column ?? 1) }
            return Diagnostic(.error, error.path, at: offset, error.message)
        }
        return Failure(diagnostics.map(sources.describe), status: .badAppFile)
    }
}

extension AppDocument {
    /// Parses YAML or JSON. The extension decides which; without a known one, text that starts with a bracket is JSON.
    fileprivate init(appFile bytes: [UInt8], at path: String, reader: ProjectReader) throws {
        var sources = SourceMap()
        _ = sources.add(path == "-" ? "stdin" : path, bytes)
        let first = bytes.first { !"\u{FEFF} \t\r\n".utf8.contains($0) }
        let hasBracket = first == UInt8(ascii: "{") || first == UInt8(ascii: "[")
        let isJSON = path.hasSuffix(".json") || hasBracket && !path.hasSuffix(".yaml") && !path.hasSuffix(".yml")
        let absolute = path.hasPrefix("/") ? path : "\(FileManager.default.currentDirectoryPath)/\(path)"
        do throws(JSONSyntaxError) {
            let limit = AppFile.maximumSize
            self.init(
                root: try isJSON
                    ? JSONReader.read(bytes, maximumSize: limit) : YAMLReader.read(bytes, maximumSize: limit),
                directory: "/" + absolute.split(separator: "/").dropLast().joined(separator: "/"),
                sources: sources,
                reader: reader,
                options: ["-f", path.pathParts.last ?? path]
            )
            reader.enterProject(at: directory)
        } catch {
            throw Self.failure(AppFileErrors(error, in: bytes), in: sources)
        }
    }
}
