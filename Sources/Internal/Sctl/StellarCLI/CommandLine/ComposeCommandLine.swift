import ArgumentParser
import StellarCore

/// Rewrites a command line for Docker Compose into one for `sctl`, with ``ComposeEquivalents``.
struct ComposeCommandLine {
    /// The options with a value that can precede a command's name, or the service of `exec` and `run`. Global ones are not listed.
    static let valued = Set(LeadingOptions.flags).union([
        "--progress", "--parallel",
        "-e", "--env", "-u", "--user", "-w", "--workdir", "--node", "--publish", "--index", "--entrypoint",
        "--allow", "--untracked", "--on-conflict",
    ])

    private var rest: ArraySlice<String>
    private var result: [String] = []
    /// The command as the user typed it, and its main name. Both are empty before the command.
    private var typed = ""
    private var command = ""
    private let loadServices: () -> Set<String>
    /// Few command lines need the services.
    private lazy var services = loadServices()

    /// - Parameter arguments: A command line without its ``LeadingOptions``.
    /// - Parameter loadServices: Returns the project's services.
    /// - Throws: The advice for a command or an option that has no direct equivalent.
    static func translate(
        _ arguments: [String],
        loadServices: @escaping () -> Set<String>
    ) throws(Failure) -> [String] {
        var line = Self(rest: arguments[...], loadServices: loadServices)
        try line.readCommand()
        return line.result + line.rest
    }

    private init(rest: ArraySlice<String>, loadServices: @escaping () -> Set<String>) {
        self.rest = rest
        self.loadServices = loadServices
    }

    private var runsCommand: Bool { command == "exec" || command == "run" }

    private mutating func readCommand() throws(Failure) {
        var moved: [String] = []
        while let word = rest.first, word == "compose" || word.hasPrefix("-") {
            rest.removeFirst()
            if word == "--dry-run" || word.hasPrefix("--progress") {
                moved.append(word)
                if word == "--progress", let value = rest.popFirst() { moved.append(value) }
            } else if word != "compose" {
                try read(option: word)
            }
        }
        guard let name = rest.popFirst() else { return }
        typed = name
        var words = [name]
        // With its volumes, a project goes altogether.
        if name == "down", rest.contains(where: ["-v", "--volumes"].contains) {
            rest = ["rm"] + rest.filter { $0 != "--remove-orphans" } + moved
            return try readCommand()
        }
        // After an option, a word may be its value.
        var operands = Array(rest)
        if case .advice? = ComposeEquivalents.command(name, services: []), rest.contains(where: { $0.hasPrefix("-") }) {
            operands = operands.filter(services.contains)
        }
        switch ComposeEquivalents.command(name, services: operands) {
        case .use(let replacement)?: words = replacement
        case .advice(let text)?: throw refusal("sctl has no command \(quoted(name))", text, status: .unknownCommand)
        default: break
        }
        let wantsHelp = rest.first == "-h" || rest.first == "--help"
        result += wantsHelp ? [words[0]] : words
        guard !wantsHelp, case .parse(let path, _) = CommandTopics.find([words[0]]) else { return }
        command = path.joined()
        if !CommandTopics.command(at: path).configuration.subcommands.isEmpty, !readListing() {
            rest += moved
            return
        }
        rest = moved[...] + rest
        // The words after the service belong to the container's command.
        while let word = rest.first, word != "--", word.hasPrefix("-") || !runsCommand {
            rest.removeFirst()
            if word.hasPrefix("-") { try read(option: word) } else { result.append(word) }
        }
    }

    /// In Compose, `images` and `volumes` are listings and not groups. Returns whether the user means such a listing.
    private mutating func readListing() -> Bool {
        guard command == "images" || command == "volumes" else { return false }
        switch CommandTopics.find([command] + rest) {
        case .parse([command], _): break
        case .unknown(let word, _) where services.contains(word) || rest.contains("--format"): break
        default: return false
        }
        // In a project, the replicas show which images it uses.
        if command == "images", rest.isEmpty ? !services.isEmpty : !services.isDisjoint(with: rest) {
            result.replaceSubrange((result.count - 1)..., with: ["ps", "--output", "wide"])
        } else {
            result.append("list")
        }
        return true
    }

    private mutating func read(option word: String) throws(Failure) {
        let letters = word.dropFirst().map { "-\($0)" }
        if (2...3).contains(letters.count), word.dropFirst().allSatisfy(\.isLetter),
            letters.contains(where: { ComposeEquivalents.option($0, value: nil, of: command) != nil })
        {
            rest = letters[...] + rest
            return
        }
        let name = String(word.prefix { $0 != "=" })
        let isJoined = name != word
        let value = isJoined ? String(word.dropFirst(name.count + 1)) : rest.first
        guard !isGlobal(name, value: value),
            let (equivalent, includesValue) = ComposeEquivalents.option(name, value: value, of: command)
        else {
            // The parser would keep only the last one, because it has no lists of optional values.
            if name == "--pull", result.contains(where: { $0 == name || $0.hasPrefix("--pull=") }) {
                throw refusal("--pull cannot be repeated", "Use commas, as in: --pull web,db", status: .failure)
            }
            result.append(word)
            let takesNext =
                CommandTopics.takesNext(word) || (command.isEmpty || runsCommand) && Self.valued.contains(word)
            if takesNext, !isJoined, let value = rest.popFirst() { result.append(value) }
            return
        }
        switch equivalent {
        case .use where isJoined && !includesValue:
            let failure = refusal("\(name) takes no value", "", status: .failure)
            throw runsCommand ? failure.besideCommand : failure
        case .use(let words):
            result += words
            if includesValue, !isJoined { rest.removeFirst() }
        case .ignoreWithValue: if !isJoined { rest = rest.dropFirst() }
        case .advice(let text):
            let option = includesValue ? "\(name) \(value ?? "")" : name
            let failure = refusal(
                "\(typed.isEmpty ? "sctl" : "sctl \(typed)") does not support \(option)",
                text,
                status: .failure
            )
            throw runsCommand ? failure.besideCommand : failure
        }
    }

    /// Whether an option that both programs have is used as the global option of `sctl`.
    private mutating func isGlobal(_ name: String, value: String?) -> Bool {
        switch name {
        case "-q", "--quiet":
            command != "config" && (result + rest).contains { $0.hasPrefix("-o") || $0.hasPrefix("--output") }
        case "-o", "--output": value.flatMap(OutputStyle.init(rawValue:)) != nil
        case "-a" where command == "cp": rest.count != 2 || result.last != "cp"
        case "-a": value.map { !$0.hasPrefix("-") && !services.contains($0) } ?? false
        default: false
        }
    }

    private func refusal(_ problem: String, _ advice: String, status: SctlExit) -> Failure {
        Failure(problem, status: status, notes: advice.split(separator: "\n").map(String.init))
    }
}
