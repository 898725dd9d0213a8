import StellarCore

/// The paths in a project that its services mount. A lookup takes no longer in a project with many other paths.
struct MountedPaths {
    struct Entry {
        /// The absolute path, without `.` or `..`.
        var path: String
        var service: String
        var mount: ComposeValue
    }

    /// Paths are compared as bytes, as the node does.
    private typealias Key = [UInt8]

    private let files: any ProjectFiles
    private var exact: [Key: [Entry]] = [:]
    /// The entries that are inside each directory, at any depth.
    private var inside: [Key: [Entry]] = [:]
    /// The mounted paths that lead to each real path.
    private var spellings: [Key: [String]] = [:]

    init(files: any ProjectFiles) { self.files = files }

    mutating func add(_ entries: [Entry]) {
        for entry in entries {
            if exact[Key(entry.path.utf8)] == nil, let real = files.realPath(of: entry.path) {
                spellings[Key(real.utf8), default: []].append(entry.path)
            }
            exact[Key(entry.path.utf8), default: []].append(entry)
            for parent in Self.parents(of: entry.path) { inside[parent, default: []].append(entry) }
        }
    }

    func at(_ path: String) -> [Entry] { exact[Key(path.utf8)] ?? [] }

    /// The mounts of a path, and of the directories that contain it.
    func containing(_ path: String) -> [Entry] { at(path) + Self.parents(of: path).flatMap { exact[$0] ?? [] } }

    /// The mounts that share any file with a path.
    func overlapping(_ path: String) -> [Entry] { containing(path) + (inside[Key(path.utf8)] ?? []) }

    /// Another mounted path that leads to the same files, through a symbolic link.
    func twin(of path: String) -> String? {
        files.realPath(of: path).flatMap { spellings[Key($0.utf8)] }?.first { $0 != path }
    }

    private static func parents(of path: String) -> [Key] {
        let bytes: Key = Key(path.utf8)
        return bytes.indices.dropLast().filter { bytes[$0] == UInt8(ascii: "/") }.map { Key(bytes[..<max($0, 1)]) }
    }
}
