/// Post-processes the help text that ArgumentParser generates.
enum HelpText {
    /// Puts the most useful sections first: a command's own options above the global options, and in the help of `sctl`
    /// itself, the commands above the options and the exit codes.
    static func arranged(_ text: String) -> String {
        let end = text.hasSuffix("\n") ? "\n" : ""
        var sections = text.dropLast(end.count).split(separator: "\n\n").map(String.init)
        func isCommandGroup(_ section: String) -> Bool { section.prefix { $0 != "\n" }.hasSuffix(" SUBCOMMANDS:") }
        let isRoot = sections.contains(where: isCommandGroup)
        guard let global = sections.firstIndex(where: { $0.hasPrefix("GLOBAL OPTIONS:") }),
            let own = sections.firstIndex(where: { $0.hasPrefix("OPTIONS:") }), global < own
        else { return text }
        // The OPTIONS section always exists, because it lists at least --help.
        sections.insert(sections[global], at: own + 1)
        sections.remove(at: global)
        if isRoot {
            let groups = sections.filter(isCommandGroup).map { $0.replacing(" SUBCOMMANDS:", with: " COMMANDS:") }
            sections.removeAll(where: isCommandGroup)
            sections.insert(contentsOf: groups, at: global)
            sections.insert(SctlExit.table, at: sections.endIndex - 1)
        }
        return sections.joined(separator: "\n\n") + end
    }
}
