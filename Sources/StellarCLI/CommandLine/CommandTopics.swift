import ArgumentParser

/// Finds which command the arguments name, before they are parsed: ArgumentParser knows `help` at the root alone, calls an
/// unknown command an unexpected argument, and reads every command above the one that is meant.
enum CommandTopics {
    enum Finding: Equatable {
        /// To be parsed by the command at that path, empty for the root, whose words are no longer among the arguments.
        case parse(path: [String], arguments: [String])
        /// The command path whose help is wanted; empty is the root.
        case help([String])
        /// The word that is no command, and the group in which it was looked for.
        case unknown(String, in: [String])
    }

    /// Global options that take the next argument, so that it is not mistaken for a command.
    private static let valued: Set<String> = ["--addr", "--context", "--cert", "--key", "--ca", "--output"]
    /// Their short forms, which may stand behind flags: `-Da`.
    private static let valuedLetters: Set<Character> = ["a", "c", "k", "o"]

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
        return wantsHelp ? .help(path) : .parse(path: path, arguments: rest + arguments[index...])
    }

    static func command(at path: [String], root: any ParsableCommand.Type = Sctl.self) -> any ParsableCommand.Type {
        path.reduce(root) { child(of: $0, named: $1) ?? $0 }
    }

    /// The command that someone likely meant, with the words before it. Of a group, only its own commands: one of another group
    /// with the same word is about other things.
    static func similar(
        to word: String,
        in group: [String] = [],
        root: any ParsableCommand.Type = Sctl.self
    ) -> String? {
        func all(_ command: any ParsableCommand.Type, _ path: [String]) -> [[String]] {
            command.configuration.subcommands.flatMap { [path + [name(of: $0)]] + all($0, path + [name(of: $0)]) }
        }
        // Of two that are alike, the shorter path: most people leave out a group.
        let found = all(Self.command(at: group, root: root), group).map { path in
            (path: path, distance: distance(Array(path[path.count - 1]), Array(word)))
        }
        let best = found.min { ($0.distance, $0.path.count) < ($1.distance, $1.path.count) }
        return best.flatMap { $0.distance <= min(2, word.count / 3) ? $0.path.joined(separator: " ") : nil }
    }

    /// The number of letters to insert, remove or replace (Levenshtein); letters in a wrong order are one mistake.
    private static func distance(_ one: [Character], _ other: [Character]) -> Int {
        if one != other, one.sorted() == other.sorted() { return 1 }
        var row = Array(0...other.count)
        for (index, letter) in one.enumerated() {
            var diagonal = row[0]
            row[0] = index + 1
            for (column, second) in other.enumerated() {
                let next = min(row[column] + 1, row[column + 1] + 1, diagonal + (letter == second ? 0 : 1))
                (diagonal, row[column + 1]) = (row[column + 1], next)
            }
        }
        return row[other.count]
    }

    private static func takesNext(_ option: String) -> Bool {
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
