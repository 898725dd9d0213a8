import ArgumentParser
import StellarCompose
import StellarCore

/// How results are printed (`--output`).
enum OutputStyle: String, ExpressibleByArgument, CaseIterable {
    case table
    /// A table with extra columns, for commands that have them.
    case wide
    case json
    case yaml
    /// Only names, one per line.
    case name

    /// Wraps `console` so that it converts commands' JSON output to this style. `quiet` discards stderr output.
    func printing(to console: Console, quiet: Bool) -> Console {
        var changed = console
        changed.writeImportant = console.writeError
        if quiet { (changed.writeError, changed.terminalSize, changed.isInteractive) = ({ _ in }, { nil }, false) }
        guard self == .yaml || self == .name else { return changed }
        let convert = { @Sendable (text: String) -> String in
            guard let node = try? JSONReader.read(Array(text.utf8), maximumSize: .max) else { return text }
            return self == .yaml ? "---\n" + YAML.text(node) : Self.lines(node)
        }
        changed.writeOut = { console.writeOut(convert($0)) }
        changed.recordText = convert
        return changed
    }

    /// Returns one name per line, without duplicates. An image, for example, can be listed once for each node.
    private static func lines(_ node: JSONNode) -> String {
        var seen: Set<Substring> = []
        return names(node).split(separator: "\n").filter { seen.insert($0).inserted }.map { "\($0)\n" }.joined()
    }

    /// Extracts each object's `name` member, or its first member if it has no name.
    private static func names(_ node: JSONNode) -> String {
        switch node.value {
        case .array(let elements): elements.map(names).joined()
        case .object(let members): (members.first { $0.name == "name" } ?? members.first).map { names($0.node) } ?? ""
        case .string(let text): text.singleLine + "\n"
        case .number(let text): text + "\n"
        case .bool, .null: ""
        }
    }
}
