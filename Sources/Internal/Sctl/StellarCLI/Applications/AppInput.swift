import ArgumentParser
import StellarCompose
import StellarCore
import StellarPlatform

/// The options that say which compose project or app files to read.
struct AppInput: ParsableArguments {
    @Option(
        name: [.long, .customShort("f")],
        help: ArgumentHelp("A compose file, an app file, or - for stdin. Can be repeated.", valueName: "path"),
        completion: .file(extensions: ["yaml", "yml", "json", "conf"])
    )
    var file: [String] = []

    @Option(help: ArgumentHelp("Use compose.NAME.yaml and .env.NAME, for the app PROJECT-NAME.", valueName: "name"))
    var environment: String?

    @OptionGroup private var site: SiteOption

    @Option(
        name: [.long, .customShort("p")],
        help: ArgumentHelp("The project's name. (default: the file's 'name', or its directory's)", valueName: "name")
    )
    var projectName: String?

    @Option(help: ArgumentHelp("Enable a compose profile. Can be repeated.", valueName: "name", visibility: .hidden))
    var profile: [String] = []

    @Option(
        help: ArgumentHelp("Read variables from this file. (default: .env)", valueName: "path"),
        completion: .file()
    )
    var envFile: [String] = []

    /// Declared for the help. ``LeadingOptions`` has the value.
    @Option(
        help: ArgumentHelp(
            "The directory that the project's paths start at. (default: that of the first file)",
            valueName: "path",
            visibility: .hidden
        )
    )
    private var projectDirectory: String?

    @OptionGroup var allow: AllowOption

    /// Adds the options from before the command's name.
    mutating func validate() {
        let leading = LeadingOptions.current
        file = leading.files + file
        envFile = leading.envFiles + envFile
        profile = leading.profiles + profile
        projectName = projectName ?? leading.name
        environment = environment ?? leading.environment
    }

    /// Reads standard input if it is one of the files.
    ///
    /// - Parameter services: The services whose profiles are enabled too.
    func options(enabling services: [String] = [], console: Console) throws -> ComposeProject.Options {
        var options = ComposeProject.Options(
            files: file,
            name: projectName,
            profiles: profile,
            envFiles: envFile,
            environment: environment
        )
        options.site = LeadingOptions.current.projectOptions.site
        options.projectDirectory = LeadingOptions.current.directory
        options.namesByLink = LeadingOptions.current.namesByLink
        options.services = services
        options.pipes = PipeContents()
        // A pipe has no lasting path, so it is allowed only for this command.
        options.allowedPaths = allow.paths.filter { path in
            var status = stat()
            return stat(path, &status) == 0 && ![S_IFREG, S_IFDIR].contains(status.st_mode & S_IFMT)
        }
        let (given, remembered) = (allow.paths.compactMap(\.realPath), AllowedPaths(files: file))
        options.confirm = { path, question in
            if remembered.contains(path) { return true }
            guard
                given.contains(where: path.isPath(atOrBelow:))
                    || console.isInteractive && console.confirm(question.singleLine)
            else { return false }
            remembered.insert(path)
            return true
        }
        do {
            if file.contains("-") { options.standardInput = try console.readIn(2 * AppFile.maximumSize) }
        } catch {
            throw Failure("cannot read stdin: \(error)", status: .badAppFile)
        }
        return options
    }
}

extension ComposeProject.Options {
    /// Reads the compose project, or each app file. It prints the warnings that are not `ComposeProject.advice`.
    func projects(console: Console) throws -> [ComposeProject] {
        try AppDocument.load(in: ".", options: self).map { document in
            let warnings = document.diagnostics.filter { $0.severity == .warning }
            do throws(ComposeError) {
                let project = try ComposeProject(document)
                for warning in warnings where warning.path.isEmpty { console.note("warning: \(warning)".singleLine) }
                return project
            } catch {
                for warning in warnings + document.requirements { console.note("warning: \(warning)".singleLine) }
                let advice = document.overrideAdvice(for: error.diagnostics + document.requirements)
                throw Failure(error.diagnostics, notes: advice)
            }
        }
    }

    /// Reads what it can of the files, without questions or errors.
    var drafts: [AppDocument] {
        var options = self
        options.confirm = { _, _ in false }
        return (try? AppDocument.load(in: ".", options: options)) ?? []
    }

    /// Asks whether an app should start to use the development override. By default, it does not.
    mutating func chooseOverride(_ override: (name: String, files: [String]), console: Console) throws {
        let without = override.files.filter { $0 != override.name }
        let problem = "\(override.name) usually has development settings, such as open ports and a debug server"
        guard console.isInteractive else {
            let commands = [without, override.files].map { Remedy(arguments: ["deploy"] + $0.flatMap { ["-f", $0] }) }
            throw Failure(
                problem.singleLine,
                status: .conflict,
                notes: [
                    "To deploy without it: \(commands[0])", "To deploy it too: \(commands[1])",
                    "The app remembers your choice.",
                ]
            )
        }
        console.warn(problem)
        files = console.confirm("Deploy it too? The app remembers your answer.") ? override.files : without
    }
}

extension Failure {
    /// Adds the override file to a refusal of one of Stellar's own ports; nil for any other error.
    init?(_ error: any Error, offeringFixesOf projects: [ComposeProject]) {
        self.init(error, endpoint: nil)
        let refused: Set<ClusterListener> = listeners
        let advice: [String] = projects.map(\.document).flatMap { document in
            document.overrideAdvice(for: document.requirements.filter { $0.listener.map(refused.contains) == true })
        }
        guard !advice.isEmpty else { return nil }
        notes += advice
    }
}
