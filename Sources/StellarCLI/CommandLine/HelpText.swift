/// What ArgumentParser writes about a command, in the order in which people read it.
enum HelpText {
    /// Puts the options of the command before those that all commands have.
    static func ownOptionsFirst(_ text: String) -> String {
        let end = text.hasSuffix("\n") ? "\n" : ""
        var sections = text.dropLast(end.count).split(separator: "\n\n", omittingEmptySubsequences: false)
        guard let global = sections.firstIndex(where: { $0.hasPrefix("GLOBAL OPTIONS:") }),
            let own = sections.firstIndex(where: { $0.hasPrefix("OPTIONS:") }), global < own
        else { return text }
        // A command without options of its own has --help there.
        sections.insert(sections[global], at: own + 1)
        sections.remove(at: global)
        return sections.joined(separator: "\n\n") + end
    }
}
