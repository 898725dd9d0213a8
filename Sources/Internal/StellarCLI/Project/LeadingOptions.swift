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
    /// The same options after `up` or `deploy`, as text for ``repeated(in:)``. The command parses them itself.
    var trailing = ""

    var projectOptions: ComposeProject.Options {
        ComposeProject.Options(files: files, name: name, profiles: profiles, envFiles: envFiles)
    }

    /// Adds the options to each `sctl up` and `sctl deploy` in a message. Without them, the advice would deploy the directory's
    /// default project, which may be production. This edits text, because the daemon gives advice too and cannot know them.
    func repeated(in message: String) -> String {
        let options = [
            ("-p", name.map { [$0] } ?? []), ("-f", files), ("--env-file", envFiles), ("--profile", profiles),
        ]
        let words = options.flatMap { flag, values in values.map { "\(flag) \($0.shellQuoted) " } }.joined() + trailing
        guard !words.isEmpty else { return message }
        let parts = message.split(separator: "sctl ", omittingEmptySubsequences: false)
        return parts.dropFirst().reduce(String(parts[0])) { text, part in
            let command = String(part.prefix(while: \.isLetter))
            let deploys = Self.deployCommands.contains(command) && !part.hasPrefix("\(command) --help")
            return "\(text)sctl \(deploys ? words : "")\(part)"
        }
    }

    /// After these commands, the options mean the same as before them.
    private static let deployCommands = ["up", "deploy"]
    private static let flags: [Substring] = ["-p", "--project-name", "-f", "--file", "--env-file", "--profile"]

    /// Removes the options from a command line, and returns them.
    static func extract(from arguments: inout [String]) -> LeadingOptions {
        var options = LeadingOptions()
        var index = 0
        var isDeploy = false
        while index < arguments.count, arguments[index] != "--" {
            let word = arguments[index]
            isDeploy = isDeploy || deployCommands.contains(word)
            guard isDeploy || word == "compose" || word.hasPrefix("-") else { break }
            let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let next = arguments.dropFirst(index + 1).prefix(1).first { $0 == "-" || !$0.hasPrefix("-") }
            // The parser reports a missing value.
            guard let value = parts.count == 2 ? String(parts[1]) : next else {
                index += 1
                continue
            }
            let length = parts.count == 2 ? 1 : 2
            switch parts[0] {
            // Removing these could turn a service into the optional value of an option, as in `--pull -f FILE web`.
            case let flag where isDeploy && flags.contains(flag):
                options.trailing += "\(flag) \(value.shellQuoted) "
                index += length
                continue
            case "-p", "--project-name": options.name = value
            case "-f", "--file": options.files.append(value)
            case "--env-file": options.envFiles.append(value)
            case "--profile": options.profiles.append(value)
            default:
                index += CommandTopics.takesNext(word) || ["--progress", "--parallel"].contains(word) ? 2 : 1
                continue
            }
            arguments.removeSubrange(index..<index + length)
        }
        return options
    }
}
