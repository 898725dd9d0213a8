import StellarCompose

/// A file system for tests. A path that ends in a slash is an empty directory.
struct MemoryFiles: ProjectFiles {
    struct Unreadable: Error, CustomStringConvertible {
        var description: String
    }

    var contents: [String: String]

    func kind(of path: String) -> ProjectFileKind? {
        if contents[path] != nil { return .file }
        if contents[path + "/"] != nil { return .emptyDirectory }
        return contents.keys.contains { $0.hasPrefix(path + "/") } ? .directory : nil
    }

    func read(_ path: String, limit: Int) throws -> [UInt8] {
        guard let text = contents[path] else { throw Unreadable(description: "no such file") }
        guard text.utf8.count <= limit else { throw Unreadable(description: "it is larger than \(limit) bytes") }
        return Array(text.utf8)
    }
}
