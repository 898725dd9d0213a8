import ArgumentParser

/// Implements `sctl completion SHELL`.
struct CompletionScript: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "completion",
        abstract: "Print a shell completion script.",
        discussion: """
            Save the script in your shell's completion directory, then start a new shell.

            EXAMPLES:
              sctl completion bash > /etc/bash_completion.d/sctl
              sctl completion zsh > "${fpath[1]}/_sctl"
              sctl completion fish > ~/.config/fish/completions/sctl.fish
            """
    )

    enum Shell: String, ExpressibleByArgument, CaseIterable {
        case bash
        case zsh
        case fish

        var completionShell: CompletionShell {
            switch self {
            case .bash: .bash
            case .zsh: .zsh
            case .fish: .fish
            }
        }
    }

    @Argument(help: "The shell to print a script for.")
    var shell: Shell

    func run() throws {
        Console.current.print(CompletedCommands.completionScript(for: shell.completionShell))
    }
}

/// The command tree for generating completion scripts. ArgumentParser's scripts ignore aliases, so this tree adds
/// `apps` as a real command.
private struct CompletedCommands: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "sctl",
        subcommands: Sctl.configuration.subcommands + [Apps.self]
    )

    @OptionGroup var globals: GlobalOptions

    @Flag(name: [.long, .customShort("v")], help: "Print the sctl version and exit.")
    var version = false

    struct Apps: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "apps",
            abstract: ApplicationsGroup.configuration.abstract,
            subcommands: ApplicationsGroup.configuration.subcommands
        )
    }
}
