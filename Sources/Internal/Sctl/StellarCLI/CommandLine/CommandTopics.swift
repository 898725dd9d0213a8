import ArgumentParser
import StellarCore

/// Finds the subcommand that the arguments name, before ArgumentParser sees them.
///
/// This works around three limitations of ArgumentParser: it supports `help` only at the root, it reports an unknown
/// command as an unexpected argument, and it spends time parsing every parent of the command.
enum CommandTopics {
    enum Finding: Equatable {
        /// Run the command at `path` (empty for the root). `arguments` no longer includes the command's path.
        case parse(path: [String], arguments: [String])
        /// Show help for the command at this path (empty for the root).
        case help([String])
        /// An unknown command, and the path of the group that was searched for it.
        case unknown(String, in: [String])
    }

    /// Global options that take a value. The value must not be mistaken for a command.
    private static let valued: Set<String> = ["--addr", "--context", "--output"]
    /// The short forms of those options. They can come last in a group of flags, as in `-Da`.
    private static let valuedLetters: Set<Character> = ["a", "o"]

    static func find(_ arguments: [String], root: any ParsableCommand.Type = Sctl.self) -> Finding {
        var command = root
        var path: [String] = []
        var rest: [String] = []
        var wantsHelp = false
        var index = arguments.startIndex
        while index < arguments.endIndex, !command.configuration.subcommands.isEmpty {
            let argument = arguments[index]
            index += 1
            if argument.hasPrefix("-") {
                rest.append(argument)
                if takesNext(argument), index < arguments.endIndex {
                    rest.append(arguments[index])
                    index += 1
                }
                continue
            }
            if argument == "help" || argument == "h" {
                wantsHelp = true
                continue
            }
            guard let next = child(of: command, named: argument) else { return .unknown(argument, in: path) }
            path.append(name(of: next))
            command = next
        }
        // `exec` and `run` would take this option for the name of a container.
        if ["-h", "--help"].contains(arguments[index...].first) { wantsHelp = true }
        return wantsHelp ? .help(path) : .parse(path: path, arguments: rest + arguments[index...])
    }

    static func command(at path: [String], root: any ParsableCommand.Type = Sctl.self) -> any ParsableCommand.Type {
        path.reduce(root) { child(of: $0, named: $1) ?? $0 }
    }

    /// Returns the full path of the command that is spelled most like `word`, or nil if none is close.
    ///
    /// Only commands under `group` are considered, because a command of the same name in another group is unrelated.
    static func similar(
        to word: String,
        in group: [String] = [],
        root: any ParsableCommand.Type = Sctl.self
    ) -> String? {
        func all(_ command: any ParsableCommand.Type, _ path: [String]) -> [[String]] {
            command.configuration.subcommands.flatMap { [path + [name(of: $0)]] + all($0, path + [name(of: $0)]) }
        }
        // Break ties in favour of the shorter path.
        let found = all(Self.command(at: group, root: root), group).map { path in
            (path: path, distance: distance(Array(path[path.count - 1].utf8), Array(word.utf8)))
        }
        let best = found.min { ($0.distance, $0.path.count) < ($1.distance, $1.path.count) }
        return best.flatMap { $0.distance <= min(2, word.count / 3) ? $0.path.joined(separator: " ") : nil }
    }

    /// Returns the Levenshtein distance, except that any reordering of the same letters counts as one edit.
    private static func distance(_ one: [UInt8], _ other: [UInt8]) -> Int {
        one != other && one.sorted() == other.sorted() ? 1 : Suggestion.distance(one, other)
    }

    /// The long option before `word`, if it is not a global one. `word` is then more likely its value than a command.
    static func unknownOption(before word: String, in arguments: [String]) -> String? {
        guard let option = arguments.prefix(while: { $0 != word }).last, option.hasPrefix("--"), !option.contains("=")
        else { return nil }
        return valued.union(["--", "--quiet", "--debug", "--help", "--version"]).contains(option) ? nil : option
    }

    static func takesNext(_ option: String) -> Bool {
        guard !option.hasPrefix("--") else { return valued.contains(option) }
        return option.last.map(valuedLetters.contains) ?? false
    }

    private static func child(
        of command: any ParsableCommand.Type,
        named name: String
    ) -> (any ParsableCommand.Type)? {
        command.configuration.subcommands.first { candidate in
            self.name(of: candidate) == name || candidate.configuration.aliases.contains(name)
        }
    }

    private static func name(of command: any ParsableCommand.Type) -> String {
        command.configuration.commandName ?? "\(command)".lowercased()
    }
}
