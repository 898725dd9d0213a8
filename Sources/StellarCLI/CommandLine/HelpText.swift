/// Post-processes the help text that ArgumentParser generates.
enum HelpText {
    /// Moves the command's own options above the global options.
    static func ownOptionsFirst(_ text: String) -> String {
        let end = text.hasSuffix("\n") ? "\n" : ""
        var sections = text.dropLast(end.count).split(separator: "\n\n", omittingEmptySubsequences: false)
        guard let global = sections.firstIndex(where: { $0.hasPrefix("GLOBAL OPTIONS:") }),
            let own = sections.firstIndex(where: { $0.hasPrefix("OPTIONS:") }), global < own
        else { return text }
        // The OPTIONS section always exists, because it lists at least --help.
        sections.insert(sections[global], at: own + 1)
        sections.remove(at: global)
        return sections.joined(separator: "\n\n") + end
    }
}
