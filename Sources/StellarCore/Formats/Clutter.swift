/// The names of the files in a project that mean nothing to its app.
package enum Clutter {
    /// The files that Git users leave in a directory that is otherwise empty.
    package static let placeholders: [[UInt8]] = [".gitkeep", ".keep", ".gitignore"].map { Array($0.utf8) }

    /// What the macOS Finder, Windows Explorer and WSL leave among a user's files, as shell patterns with at most one `*`.
    package static let patterns: [String] = [".DS_Store", "._*", "Thumbs.db", "desktop.ini", "*:Zone.Identifier"]

    private static let patternBytes: [[UInt8]] = patterns.map { Array($0.utf8) }

    package static func contains(_ name: some Collection<UInt8>) -> Bool {
        patternBytes.contains { pattern in
            if pattern.last == UInt8(ascii: "*") { return name.starts(with: pattern.dropLast()) }
            guard pattern.first == UInt8(ascii: "*") else { return name.elementsEqual(pattern) }
            return name.suffix(pattern.count - 1).elementsEqual(pattern.dropFirst())
        }
    }
}
