import ArgumentParser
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

    /// Adds the options from before the command's name.
    mutating func validate() {
        let leading = LeadingOptions.current
        file = leading.files + file
        envFile = leading.envFiles + envFile
        profile = leading.profiles + profile
        projectName = projectName ?? leading.name
    }

    /// Reads the compose project, or each app file. Warnings go to `console`.
    ///
    /// - Parameter services: The services whose profiles are enabled too.
    func projects(enabling services: [String] = [], console: Console) throws -> [ComposeProject] {
        var options = ComposeProject.Options(
            files: file,
            name: projectName,
            profiles: profile,
            envFiles: envFile,
            allowedPaths: allowPath
        )
        options.services = services
        options.confirm = { console.isInteractive && console.confirm($0.singleLine) }
        do {
            if file.contains("-") { options.standardInput = try console.readIn(2 * AppFile.maximumSize) }
        } catch {
            throw Failure("cannot read stdin: \(error)", status: .badAppFile)
        }
        var projects: [ComposeProject] = []
        for document in try AppDocument.load(in: ".", options: options) {
            let messages = Dictionary(grouping: document.diagnostics, by: \.severity)
            for warning in messages[.warning] ?? [] { console.note("warning: \(warning)".singleLine) }
            do { projects.append(try ComposeProject(document)) } catch {
                for warning in document.requirements { console.note("warning: \(warning)".singleLine) }
                let advice = document.overrideAdvice(for: error.diagnostics + document.requirements)
                throw Failure(error.diagnostics.map(\.description), status: .badAppFile, notes: advice)
            }
            for note in messages[.note] ?? [] { console.note(note.message.singleLine) }
            if let ignored = messages[.ignored] {
                console.note(
                    "Ignored, no action needed: \(Set(ignored.map(\.message)).sorted().joined(separator: ", "))"
                        .singleLine
                )
            }
        }
        return projects
    }
}

extension Failure {
    /// Adds the override file to a refusal that names one of Stellar's own ports; nil for any other error.
    init?(_ error: any Error, offeringFixesOf projects: [ComposeProject]) {
        self.init(error, endpoint: nil)
        let holders = ClusterListener.allCases.map(\.rawValue).filter(messages.joined().contains)
        let advice = projects.map(\.document).flatMap { document in
            // why: it starts with a listener's name
            document.overrideAdvice(for: document.requirements.filter { holders.contains(where: $0.message.hasPrefix) })
        }
        guard !advice.isEmpty else { return nil }
        notes += advice
    }
}
