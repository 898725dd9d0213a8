import ArgumentParser

/// The help screens. By default they show what most users need, and `sctl help all` shows everything.
enum HelpText {
    static let overview = """
        Deploy Compose apps to your own servers.

        USAGE: sctl [global options] <command> ...

        START:
          cluster init USER@HOST  Install Stellar on a server
          deploy                  Deploy compose.yaml from this directory

        EVERY DAY:
          ls, ps                  List apps, or their replicas
          logs                    Show logs
          why                     Explain why something is not running
          exec, run               Run a command in a replica, or in a new container
          restart, stop, start    Restart, stop or start an app or a service
          scale, rm               Change the number of replicas, or remove an app
          history, rollback       List an app's versions, or return to one
          dashboard               Open the web dashboard

        MANAGE:
          Apps       secrets, volumes, backups, jobs, images, proxy, ports, config
          Debugging  events, top, cp, forward
          Cluster    cluster, node, access, alerts
          Client     context, login, version, completion

        OPTIONS:
          --environment <name>    Act on this environment's app, such as staging
          --context <name>        The cluster to use
          -o json                 Print JSON

        MORE:
          sctl COMMAND --help     A command's main options, with examples
          sctl help all [COMMAND] Every command, or every option of one
          sctl help risks         The questions of a deploy, and --allow
          sctl help exit-codes
        """

    /// The text of `sctl help WORD...`, if the words are not just a command.
    static func topic(_ words: [String]) -> String? {
        if words == ["risks"] { return Consent.help }
        if words == ["exit-codes"] { return SctlExit.table }
        guard words.first == "all", case .parse(let path, _) = CommandTopics.find(Array(words.dropFirst())) else {
            return nil
        }
        return complete(for: CommandTopics.command(at: path))
    }

    /// Shortens the help that ArgumentParser generates. It returns any other message as it is.
    static func brief(_ text: String) -> String {
        var sections = sections(of: text)
        guard !sections.contains(where: isCommandGroup) else { return overview }
        guard let global = sections.firstIndex(where: { $0.hasPrefix("GLOBAL OPTIONS:") }) else { return text }
        let usage =
            sections.first { $0.hasPrefix("USAGE:") }?.split(whereSeparator: \.isWhitespace).map(String.init) ?? []
        let path = usage.dropFirst(2).drop { $0.hasPrefix("[") || $0.hasSuffix("]") }.prefix {
            $0.first?.isLetter == true
        }
        sections.remove(at: global)
        return (sections + ["For all options, such as --context and -o: sctl help all \(path.joined(separator: " "))"])
            .joined(separator: "\n\n")
    }

    /// A command's own options come above the global ones, and the root's commands above both.
    private static func complete(for command: any ParsableCommand.Type) -> String {
        var sections = sections(of: Sctl.helpMessage(for: command, includeHidden: true))
        var groups = sections.filter(isCommandGroup).map { $0.replacing(" SUBCOMMANDS:", with: " COMMANDS:") }
        if !groups.isEmpty {
            let unlisted = command.configuration.subcommands.map { $0.configuration }.filter { !$0.shouldDisplay }
            let rows = unlisted.map {
                "\n  \(($0.commandName ?? "") + String(repeating: " ", count: 24 - ($0.commandName ?? "").count))\($0.abstract)"
            }
            groups.append("OTHER COMMANDS:" + rows.joined())
        }
        let options = ["OPTIONS:", "GLOBAL OPTIONS:"].compactMap { title in sections.first { $0.hasPrefix(title) } }
        let listing = sections.filter { $0.hasPrefix("SUBCOMMANDS:") }
        sections.removeAll {
            isCommandGroup($0) || options.contains($0) || listing.contains($0) || $0.hasPrefix("  See '")
        }
        return (sections + groups + listing + options).joined(separator: "\n\n") + "\n"
    }

    private static func sections(of text: String) -> [String] {
        text.dropLast(text.hasSuffix("\n") ? 1 : 0).split(separator: "\n\n").map(String.init)
    }

    private static func isCommandGroup(_ section: String) -> Bool {
        section.prefix { $0 != "\n" }.hasSuffix(" SUBCOMMANDS:")
    }
}
