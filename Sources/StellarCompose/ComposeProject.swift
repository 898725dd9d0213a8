public import StellarCore
package import StellarPlatform

/// A compose project, translated into an app and ready to deploy.
///
/// Loading follows the [Compose Specification](https://compose-spec.io). A project also holds the content of the files and
/// secrets that its services use, so deploy the project itself instead of only its ``app``.
public struct ComposeProject: Sendable {
    /// Selects a project's files and variables. Diagnostics name these options by their flags in `sctl deploy`.
    ///
    /// Relative paths start at the directory that the project is loaded from.
    public struct Options: Sendable {
        /// The compose files to merge, in order, or a single Stellar app file in YAML or JSON (`-f`).
        ///
        /// If this is empty, `compose.yaml` and its override file are looked for in the directory and then in its parents.
        public var files: [String]
        /// The project's name (`-p`). The default is the file's `name` key, or the name of its directory.
        public var name: String?
        /// The profiles to enable (`--profile`).
        public var profiles: [String]
        /// The files to read variables from (`--env-file`). The default is those in `COMPOSE_ENV_FILES`, or else `.env`.
        public var envFiles: [String]
        /// The environment, such as `staging` (`--environment`).
        ///
        /// It merges `compose.NAME.yaml` instead of the override file, and reads `.env.NAME` wherever the project names `.env`.
        /// The app is named `PROJECT-NAME`, except in `production`.
        public var environment: String?
        /// The variables that the project can read. They override those of ``envFiles``. nil means those of this process.
        public var variables: [String: String]?
        /// The files and directories that the project may read outside its own directory or Git repository (`--allow path=PATH`).
        public var allowedPaths: [String]
        /// The directory that the project's relative paths start at (`--project-directory`). The default is that of the first file.
        public var projectDirectory: String?
        /// Whether a project that `$PWD` reaches through a symbolic link is named after that link, as in Docker Compose.
        package var namesByLink: Bool = false
        /// The site whose variables win, and whose app the project becomes.
        package var site: String?
        /// The services that the user has named, whose profiles are enabled too.
        package var services: [String] = []
        /// The content of the file `-`.
        package var standardInput: [UInt8] = []
        /// Asks the user whether the project may read a path that is not allowed.
        package var confirm: @Sendable (_ path: String, _ question: String) -> Bool = { _, _ in false }
        /// The files that the app was deployed from, and its project's name. The files must not lead to another app.
        package var remembered: (selection: FileSelection, name: String)?
        package var pipes: PipeContents?

        /// Creates options. The defaults are those of `docker compose`.
        public init(
            files: [String] = [],
            name: String? = nil,
            profiles: [String] = [],
            envFiles: [String] = [],
            environment: String? = nil,
            variables: [String: String]? = nil,
            allowedPaths: [String] = []
        ) {
            self.files = files
            self.name = name
            self.profiles = profiles
            self.envFiles = envFiles
            self.environment = environment
            self.variables = variables
            self.allowedPaths = allowedPaths
        }

        var processVariables: [String: String] { variables ?? ProcessInfo.processInfo.environment }

        /// A reader that may use the paths in these options.
        func reader(in directory: String) -> ProjectReader {
            let named: [String] = (files.filter { $0 != "-" } + chosenEnvFiles + allowedPaths).filter { !$0.isEmpty }
            return ProjectReader(
                allowing: named.map { $0.isAbsolutePath ? $0 : "\(directory)/\($0)" },
                standardInput: standardInput,
                pipes: pipes,
                confirm: confirm
            )
        }

        /// The loader for these options.
        func loader(in directory: String, files: any ProjectFiles) throws(ComposeError) -> ComposeLoader {
            var loader = ComposeLoader(workingDirectory: directory, environment: processVariables, files: files)
            loader.paths = self.files
            loader.projectName = remembered?.name ?? name
            loader.projectDirectory = projectDirectory
            loader.shellDirectory = namesByLink ? processVariables["PWD"] : nil
            loader.profiles = profiles
            loader.services = services
            loader.site = site
            loader.envFiles = chosenEnvFiles
            loader.projectEnvironment = remembered?.selection.environment
            if let environment { loader.projectEnvironment = try ProjectEnvironment(environment) }
            // The files of an app without an environment do not carry over to one.
            if loader.projectEnvironment == remembered?.selection.environment {
                loader.remembered = remembered?.selection
            }
            return loader
        }

        /// The files that the user chose, with the option or with its variable.
        package var chosenEnvFiles: [String] {
            envFiles.nonEmpty
                ?? processVariables["COMPOSE_ENV_FILES", default: ""].split(separator: ",").map(String.init)
        }
    }

    /// The validated app. You can change it before you deploy the project.
    ///
    /// If you give a service another number of replicas than the file does, that number replaces any earlier scaling.
    public var app: App
    /// The warnings and notes from loading.
    ///
    /// A secret that cannot be read is only a warning, because it often exists only where the deploy runs.
    public var diagnostics: [Diagnostic] { document.diagnostics + unreadableSecrets }
    /// The absolute path of the directory that the project's relative paths start at.
    public var directory: String { document.directory }

    package private(set) var document: AppDocument
    /// The encoded trees that the app's `files` refer to.
    package let files: [Data]
    package private(set) var secrets: [String: Data]
    package let unreadableSecrets: [Diagnostic]
    private let loaded: AppSpec

    // The uploads need OpenSSL.
    #if Libraries
    /// Loads a project. This blocks while it reads the files, and needs no network or cluster.
    ///
    /// - Parameters:
    ///   - directory: The directory that `docker compose` would run in.
    ///   - options: The files, profiles and variables to use.
    /// - Throws: ``ComposeError`` if a file is unreadable or invalid, or uses a feature that Stellar does not support.
    public init(directory: String = ".", options: Options = Options()) throws(ComposeError) {
        let documents = try AppDocument.load(in: directory, options: options)
        guard documents.count == 1 else { throw ComposeError("app files cannot be merged; load each one separately") }
        try self.init(documents[0])
    }

    /// Loads an app file or a compose file, in YAML or JSON, as `sctl deploy -f` does. This blocks while it reads the files.
    ///
    /// - Parameters:
    ///   - file: The file's path, absolute or relative to the current directory. Paths in the file start at its directory.
    ///   - options: The profiles and variables to use. Its ``Options/files`` are merged after a compose file.
    /// - Throws: ``ComposeError`` if a file is unreadable or invalid, or uses a feature that Stellar does not support.
    public init(file: String, options: Options = Options()) throws(ComposeError) {
        var options = options
        options.files.insert(file == "-" ? "./-" : file, at: 0)
        try self.init(options: options)
    }

    /// Loads an app file or a compose file, in YAML or JSON, from memory, as `sctl deploy -f -` does.
    ///
    /// Diagnostics call the file `stdin`. This blocks while it reads `.env` and the files that the text refers to.
    ///
    /// - Parameters:
    ///   - contents: Text of at most `AppFile.maximumSize` bytes. A compose file has a lower limit.
    ///   - directory: The directory that paths in the text start at. The text can read any file in it or in its Git
    ///     repository, so pass an empty directory if you do not trust the text.
    ///   - options: The name, profiles and variables to use. Its ``Options/files`` are merged after a compose file.
    /// - Throws: ``ComposeError`` if a file is unreadable or invalid, or uses a feature that Stellar does not support.
    public init(contents: [UInt8], directory: String = ".", options: Options = Options()) throws(ComposeError) {
        var options = options
        options.files.insert("-", at: 0)
        options.standardInput = contents
        try self.init(directory: directory, options: options)
    }

    /// Validates a document, and reads its files and secrets.
    package init(_ document: AppDocument) throws(ComposeError) {
        var resolved = document
        let files: FileUploads = FileUploads(
            resolving: &resolved.root,
            in: document.directory,
            reader: document.reader,
            keepsLinks: document.compose != nil
        )
        let secrets = SecretUploads(
            resolving: &resolved.root,
            in: document.directory,
            reader: document.reader,
            variables: document.environment
        )
        let errors = document.diagnostics.filter { $0.severity == .error }
        let unreadable = (files.errors + secrets.errors).map(document.sources.locate)
        guard errors.isEmpty else { throw ComposeError(errors + unreadable) }
        loaded = try resolved.validated()
        guard files.errors.isEmpty else { throw ComposeError(unreadable) }
        app = loaded.app
        self.document = document
        self.files = files.uploads
        self.secrets = secrets.uploads
        self.document.inputs += secrets.inputs.map { input in
            var input = input
            input.file = input.file ?? document.compose?.variableFiles[input.name]
            return input
        }
        unreadableSecrets = secrets.errors.map {
            document.sources.locate(Diagnostic(.warning, "", at: $0.offset, $0.message))
        }
        for volume in app.services.flatMap(\.volumes) where !volume.source.isEmpty && volume.seed.isEmpty {
            _ = try localPath(of: volume)
        }
        for source in app.services.flatMap(\.mounts).compactMap(\.contentPath) { _ = try localPath(of: source) }
    }
    #endif

    /// The app as it is submitted.
    package var spec: AppSpec {
        var spec = loaded
        spec.app = app
        return spec
    }

    /// The services whose number of replicas in ``app`` is not the file's.
    package var servicesWithEditedReplicas: [Service] {
        app.services.filter { $0.replicas != loaded.app.service(named: $0.name)?.replicas }
    }

    /// Leaves out the read-only mounts and the secrets that only other services use.
    package mutating func limitUploads(to services: Set<String>) {
        let used = Set(app.services.filter { services.contains($0.name) }.flatMap(\.secretNames))
        secrets = secrets.filter { used.contains($0.key) }
        document.contentMounts.removeAll { !services.contains($0.service) }
    }

    /// Throws if a secret could not be read, which a deploy cannot do without.
    package func checkSecrets() throws(ComposeError) {
        guard unreadableSecrets.isEmpty else { throw ComposeError(unreadableSecrets) }
    }

    /// The path on this machine of a volume's ``Volume/source``, without links if it exists.
    package func localPath(of volume: Volume) throws(ComposeError) -> String {
        let (path, isFile) = try localPath(of: volume.source)
        guard volume.isFile == isFile || document.reader.kind(of: path) == nil else {
            throw ComposeError("\(volume.source) must be a directory, or a file whose name is the volume's \"subpath\"")
        }
        return path
    }

    /// The path on this machine of a mount's source, without links if it exists.
    package func localPath(of source: String) throws(ComposeError) -> (path: String, isFile: Bool) {
        let path = LexicalPath.absolute(source, in: directory)
        let kind = document.reader.kind(of: path)
        guard kind != .other else { throw ComposeError("\(source) must be a directory or a regular file") }
        do { return (kind == nil ? path : try document.reader.resolve(path), kind == .file) } catch {
            throw ComposeError("cannot read \(source): \(error)")
        }
    }
}
