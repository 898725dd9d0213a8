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

    var projectOptions: ComposeProject.Options {
        ComposeProject.Options(files: files, name: name, profiles: profiles, envFiles: envFiles)
    }

    /// Adds the options to each `sctl up` that an error advises. Without them, it would deploy the directory's default project,
    /// which may be production.
    func repeated(in advice: String) -> String {
        let options = [
            ("-p", name.map { [$0] } ?? []), ("-f", files), ("--env-file", envFiles), ("--profile", profiles),
        ]
        let words = options.flatMap { flag, values in values.map { "\(flag) \($0.shellQuoted) " } }.joined()
        return advice.split(separator: "sctl up ", omittingEmptySubsequences: false).joined(
            separator: "sctl \(words)up "
        )
    }

    /// Removes the options from a command line, and returns them.
    static func extract(from arguments: inout [String]) -> LeadingOptions {
        var options = LeadingOptions()
        var index = 0
        while index + 1 < arguments.count, arguments[index].hasPrefix("-") {
            let parts = arguments[index].split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let value = parts.count == 2 ? String(parts[1]) : arguments[index + 1]
            switch parts[0] {
            case "-p", "--project-name": options.name = value
            case "-f", "--file": options.files.append(value)
            case "--env-file": options.envFiles.append(value)
            case "--profile": options.profiles.append(value)
            default:
                index += CommandTopics.takesNext(arguments[index]) ? 2 : 1
                continue
            }
            arguments.removeSubrange(index..<index + (parts.count == 2 ? 1 : 2))
        }
        return options
    }
}
