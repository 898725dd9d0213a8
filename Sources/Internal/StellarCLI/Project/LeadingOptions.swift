import StellarCompose
import StellarPlatform

/// The options that select a project before the command's name, as in `sctl -f prod.yaml logs -f`.
///
/// They are parsed separately, because `-f` and `-p` have other meanings after some commands.
struct LeadingOptions: Equatable {
    /// The options of the running command.
    @TaskLocal static var current = LeadingOptions()

    var name: String?
    var files: [String] = []
    var envFiles: [String] = []
    var profiles: [String] = []
    /// The same options after the command, as text for ``repeated(in:hasShortNames:)``. The command parses them itself.
    var trailing = ""
    /// The value of `--context`, which the command also parses itself.
    var context: String?

    var projectOptions: ComposeProject.Options {
        ComposeProject.Options(files: files, name: name, profiles: profiles, envFiles: envFiles)
    }

    /// Adds the options to the commands that a message recommends. Without them, the advice would act on the default project or
    /// cluster, which may be production. This edits text, because the daemon gives advice too and cannot know them.
    ///
    /// - Parameter hasShortNames: Whether the commands depend on the project. If not, only a deploy gets the project's options.
    func repeated(in message: String, hasShortNames: Bool = false) -> String {
        let options = [
            ("-p", name.map { [$0] } ?? []), ("-f", files), ("--env-file", envFiles), ("--profile", profiles),
        ]
        let project =
            options.flatMap { flag, values in values.map { "\(flag) \($0.shellQuoted) " } }.joined() + trailing
        let cluster = context.map { "--context \($0.shellQuoted) " } ?? ""
        guard !project.isEmpty || !cluster.isEmpty else { return message }
        let parts = message.split(separator: "sctl ", omittingEmptySubsequences: false)
        return parts.dropFirst().reduce(String(parts[0])) { text, part in
            let command = String(part.prefix(while: \.isLetter))
            let isHelp = part.prefix { !",;\n".contains($0) }.split(separator: " ").prefix(3).contains {
                $0.hasPrefix("--help")
            }
            guard Self.usesCluster(command), !isHelp else { return "\(text)sctl \(part)" }
            let usesProject = hasShortNames || Self.deployCommands.contains(command)
            return "\(text)sctl \(cluster)\(usesProject ? project : "")\(part)"
        }
    }

    /// Whether the word after `sctl` is a command, and not one of those that choose the cluster.
    private static func usesCluster(_ word: String) -> Bool {
        guard case .parse(let path, _) = CommandTopics.find([word]) else { return word == "up" || word == "down" }
        return path != ["context"] && path != ["login"]
    }

    /// After these commands, the options mean the same as before them.
    private static let deployCommands = ["up", "deploy"]

    private enum Kind: Sendable { case name, file, envFile, profile }

    private static let kinds: [String: Kind] = [
        "-p": .name, "--project-name": .name, "-f": .file, "--file": .file,
        "--env-file": .envFile, "--profile": .profile,
    ]

    /// The spellings of the options, each of which takes a value.
    static var flags: [String] { Array(kinds.keys) }

    /// Removes the options from a command line, and returns them.
    static func extract(from arguments: inout [String]) -> LeadingOptions {
        var options = LeadingOptions()
        var index = 0
        var command: String?
        while index < arguments.count, arguments[index] != "--" {
            let word = arguments[index]
            guard word.hasPrefix("-") else {
                // The words after the service belong to the container's command.
                if command == "exec" || command == "run" { break }
                if command == nil, word != "compose" { command = word }
                index += 1
                continue
            }
            let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            let next = arguments.dropFirst(index + 1).prefix(1).first { $0 == "-" || !$0.hasPrefix("-") }
            // The parser reports a missing value.
            guard let value = parts.count == 2 ? parts[1] : next else {
                index += 1
                continue
            }
            let flag = parts[0]
            if command == nil, let kind = kinds[flag] {
                options.add(value, as: kind)
                arguments.removeSubrange(index..<index + (parts.count == 2 ? 1 : 2))
                continue
            }
            // Removing these could turn a service into the optional value of an option, as in `--pull -f FILE web`.
            if selectsProject(flag, after: command ?? "") { options.trailing += "\(flag) \(value.shellQuoted) " }
            if flag == "--context" { options.context = value }
            index += CommandTopics.takesNext(word) || ComposeCommandLine.valued.contains(word) ? 2 : 1
        }
        return options
    }

    /// After other commands than a deploy, `-f` means `--follow` or `--force`. After `run`, `-p` is a port.
    private static func selectsProject(_ flag: String, after command: String) -> Bool {
        guard let kind = kinds[flag] else { return false }
        return deployCommands.contains(command) || kind == .name && command != "run"
    }

    private mutating func add(_ value: String, as kind: Kind) {
        switch kind {
        case .name: name = value
        case .file: files.append(value)
        case .envFile: envFiles.append(value)
        case .profile: profiles.append(value)
        }
    }
}
