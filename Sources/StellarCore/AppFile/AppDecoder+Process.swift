extension AppDecoder {
    mutating func workdir(_ fields: DocumentReader.Fields) -> String? {
        guard let text = reader.string(fields, "workdir"), !text.isEmpty else { return nil }
        guard let problem = PathRule.problem(with: text) else { return text }
        report("workdir", of: fields, problem)
        return nil
    }

    /// The user as `NAME`, `NAME:GROUP`, `UID` or `UID:GID`; nil if it is missing or empty.
    mutating func user(_ fields: DocumentReader.Fields) -> String? {
        guard let text = reader.string(fields, "user"), !text.isEmpty else { return nil }
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        // This is more permissive than useradd(8), because images are built with many different tools.
        let fits =
            parts.count <= 2
            && parts.allSatisfy { part in
                !part.isEmpty && part.utf8.count <= 256
                    && part.unicodeScalars.allSatisfy { !$0.properties.isWhitespace && $0.value >= 0x20 && $0 != "/" }
            }
        guard fits else {
            report("user", of: fields, "invalid user \(quoted(text)): use NAME, NAME:GROUP, UID or UID:GID")
            return nil
        }
        return text
    }

    mutating func environment(_ fields: DocumentReader.Fields) -> [String] {
        var entries: [String] = []
        var seen: Set<String> = []
        for (text, place) in limitedStrings(fields, "env", of: "strings such as \"KEY=value\"") {
            let key = String(text.prefix { $0 != "=" })
            if key.isEmpty || !text.contains("=") || key.contains(where: { $0.isWhitespace && $0 != " " }) {
                report(place, "invalid environment variable \(quoted(text)): use \"KEY=value\"")
            } else if !seen.insert(key).inserted {
                report(place, "the variable \(quoted(key)) is given twice; keep one")
            } else {
                entries.append(text)
            }
        }
        return entries
    }

    mutating func capabilityNames(_ fields: DocumentReader.Fields, _ field: String) -> [String] {
        var names: [String] = []
        for (text, place) in limitedStrings(fields, field) {
            guard let name = Capabilities.canonicalName(text) else {
                let near =
                    Suggestion.nearest(to: "cap_" + text.lowercased(), in: Capabilities.known)
                    ?? Suggestion.nearest(to: text.lowercased(), in: Capabilities.known)
                let fix =
                    near.map { "; did you mean \(quoted($0))?" }
                    ?? ": use a name such as \"NET_ADMIN\", or \"ALL\""
                report(place, "invalid capability \(quoted(text))\(fix)")
                continue
            }
            if !names.contains(name) { names.append(name) }
        }
        return names
    }
}

/// Validates and normalizes host and container paths.
enum PathRule {
    /// The maximum length of a path in bytes: `PATH_MAX`, minus the terminating NUL.
    static let maximumLength = 4095

    /// Returns an error message, or `nil` if the path is absolute, is not too long and has no `..` component.
    static func problem(with path: String) -> String? {
        if !path.isAbsolutePath { return "invalid path \(quoted(path)): use an absolute path, starting with \"/\"" }
        if path.utf8.count > maximumLength {
            return "\(quoted(path)) has \(path.utf8.count) bytes; the limit is \(maximumLength)"
        }
        if path.pathParts.contains("..") {
            return "invalid path \(quoted(path)): it must not contain \"..\""
        }
        return nil
    }

    /// Returns the path without repeated slashes, trailing slashes or `.` components.
    static func normal(_ path: String) -> String {
        "/" + path.pathParts.joined(separator: "/")
    }
}
