import ArgumentParser
import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform
import StellarRPC

/// The entry point of `sctl`: parses the arguments, runs one command and reports its errors.
package enum SctlMain {
    /// Runs the command line of this process, then exits with an ``SctlExit`` code.
    package static func main() {
        FileBytes.openStandardDescriptors()
        // With `sctl … | head`, a write to the closed pipe returns an error instead of killing the process.
        signal(SIGPIPE, SIG_IGN)
        MainThread.run {
            let status = await run(arguments: Array(CommandLine.arguments.dropFirst()), console: .standard)
            // `_exit` skips OpenSSL's slow exit handler.
            fflush(nil)
            _exit(status.rawValue)
        }
    }

    static func run(arguments: [String], console: Console) async -> SctlExit {
        if arguments.first == "help", let text = HelpText.topic(Array(arguments.dropFirst())) {
            console.print(text)
            return .ok
        }
        var arguments = arguments
        let leading = LeadingOptions.extract(from: &arguments)
        var console = console
        console.remedies = RemedyRenderer(cluster: leading.cluster, project: leading.project)
        return await LeadingOptions.$current.withValue(leading) { [arguments, console] in
            do throws(Failure) {
                let translated = try ComposeCommandLine.translate(arguments) {
                    Set(ProjectOutline.load(in: ".", options: leading.projectOptions).services)
                }
                return await dispatch(translated, console: console)
            } catch {
                var console = console
                console.remedies.hasShortNames = true
                return report(error, asJSON: asksForJSON(arguments), to: console)
            }
        }
    }

    /// A usage error has no parsed options.
    private static func asksForJSON(_ arguments: [String]) -> Bool {
        let words = arguments.prefix { $0 != "--" }.flatMap { $0.split(separator: "=") }
        return zip(words, words.dropFirst()).contains { ["-o", "--output"].contains($0) && $1 == "json" }
    }

    private static func dispatch(_ arguments: [String], console: Console) async -> SctlExit {
        let asksForJSON = Self.asksForJSON(arguments)
        return await Console.$current.withValue(console) {
            switch CommandTopics.find(arguments) {
            case .unknown(let word, let group):
                let parent = (["sctl"] + group).joined(separator: " ")
                if let option = CommandTopics.unknownOption(before: word, in: arguments) {
                    let failure = Failure("Unknown option '\(option)' (see: \(parent) --help)")
                    return report(failure, asJSON: asksForJSON, to: console)
                }
                var failure = Failure("unknown command \(quoted(word))", status: .unknownCommand)
                let similar = CommandTopics.similar(to: word, in: group)
                failure.notes = [
                    similar.map { "Did you mean: \(Remedy(arguments: $0.split(separator: " ").map(String.init)))" }
                        ?? "To list the commands: \(parent) --help"
                ]
                return report(failure, asJSON: asksForJSON, to: console)
            case .help(let path):
                console.print(HelpText.brief(Sctl.helpMessage(for: CommandTopics.command(at: path))))
                return .ok
            case .parse(let path, let own):
                var style: OutputStyle? = asksForJSON ? .json : nil
                var console = console
                let failure = await NameResolver.explainingUnknownNames {
                    await run(console: &console, path: path, style: &style) {
                        try parse(arguments, path: path, own: own)
                    }
                }
                guard let failure else { return .ok }
                let runsCommand = path == ["exec"] || path == ["run"]
                return report(
                    runsCommand ? failure.besideCommand : failure,
                    asJSON: style == .json || style == .yaml,
                    to: console
                )
            }
        }
    }

    /// Parses the arguments with the named command alone, because ArgumentParser spends a millisecond of reflection on each
    /// level of the command tree. If that fails, the root command parses them again: it handles `--version`, and its error
    /// messages name the full command.
    private static func parse(_ all: [String], path: [String], own: [String]) throws -> any ParsableCommand {
        let command = CommandTopics.command(at: path)
        if command.configuration.subcommands.isEmpty, !all.contains("--"), let parsed = try? command.parseAsRoot(own) {
            return parsed
        }
        return try Sctl.parseAsRoot(all)
    }

    private static func run(
        console: inout Console,
        path: [String],
        style: inout OutputStyle?,
        parse: () throws -> any ParsableCommand
    ) async -> Failure? {
        var endpoint: StellarEndpoint?
        do {
            var command = try parse()
            try LeadingOptions.current.check(path: path)
            let globals = (command as? any Verb)?.globals
            style = globals?.style
            if let globals { console.remedies.cluster = globals.clusterArguments }
            // `cluster init` creates the context that it names, and `context list` must work if that context is missing.
            endpoint = command is ClusterInit || command is ContextList ? nil : try globals?.endpoint()
            try await Console.$current.withValue(
                globals.map { $0.style.printing(to: console, quiet: $0.quiet) } ?? console
            ) {
                if var command = command as? any AsyncParsableCommand {
                    var leading: LeadingOptions = .current
                    if let verb = command as? any Verb, LeadingOptions.actsOnProject(path),
                        ![["config"], ["version"]].contains(path)
                    {
                        leading = try await leading.keepingDeployedName(on: verb)
                    }
                    try await DaemonWarning.$current.withValue(DaemonWarning(console: .current)) {
                        try await LeadingOptions.$current.withValue(leading) { try await command.run() }
                    }
                } else {
                    try command.run()
                }
            }
            return nil
        } catch let failure as Failure {
            return failure
        } catch let error as ValidationError {
            // Some usage errors show only when the command runs, such as a missing name outside a project.
            return Failure("\(error.message) (see: \((["sctl"] + path).joined(separator: " ")) --help)")
        } catch {
            guard Sctl.exitCode(for: error) == .success else {
                return parseFailure(error) ?? Failure(error, endpoint: endpoint)
            }
            console.print(HelpText.brief(Sctl.fullMessage(for: error)))
            return nil
        }
    }

    private static func report(_ failure: Failure, asJSON: Bool, to console: Console) -> SctlExit {
        var console: Console = console
        console.remedies.isLoginRefused = failure.status == .denied
        guard asJSON else {
            console.note(failure.text)
            return failure.status
        }
        var failure = failure
        failure.messages = failure.messages.map(console.remedies.render)
        failure.notes = failure.notes.map(console.remedies.render)
        console.note(JSONNode(failure.json).text(indented: false))
        return failure.status
    }

    /// Returns the failure for a usage error from ArgumentParser or a command's `validate()`, or nil for other errors.
    private static func parseFailure(_ error: any Error) -> Failure? {
        let code = Sctl.exitCode(for: error)
        guard code == .validationFailure else { return nil }
        let message = Sctl.message(for: error)
        // The full message ends with a "See '…'" line that names the right help command.
        let hint = Sctl.fullMessage(for: error).split(separator: "\n").last { $0.contains("See '") }
        guard let hint else { return Failure(message) }
        let command = hint.drop { $0 != "'" }.dropFirst().prefix { $0 != "'" }
        // For a top-level verb, that line also has the name of the command that the verb wraps.
        guard
            case .parse(let path, _) = CommandTopics.find(
                command.split(separator: " ").dropFirst().dropLast().map(String.init)
            )
        else { return Failure("\(message) (see: \(command))") }
        return Failure("\(message) (see: \((["sctl"] + path).joined(separator: " ")) --help)")
    }
}
