import ArgumentParser

/// Offers a command of the `apps` group at the top level, such as `sctl ls` for `sctl apps list`.
struct TopLevelVerb<Command: Verb>: Verb {
    static var configuration: CommandConfiguration {
        let original = Command.configuration
        let longName = original.commandName ?? ""
        let name = ["list": "ls", "delete": "rm"][longName] ?? longName
        return CommandConfiguration(
            commandName: name,
            _superCommandName: "sctl",
            abstract: original.abstract,
            usage: original.usage?.replacing("applications \(longName)", with: name),
            discussion: original.discussion,
            aliases: ([longName] + original.aliases).filter { $0 != name } + (name == "stop" ? ["down"] : [])
        )
    }

    @OptionGroup var command: Command

    var globals: GlobalOptions { command.globals }

    mutating func run() async throws { try await command.run() }
}
