/// A file, or a directory with everything in it, in the form in which it is uploaded, hashed and stored.
///
/// A tree has no paths, only unique names, and its root is no link. So writing it cannot reach outside that root. Equal trees
/// have equal encodings. All numbers are big-endian:
///
///     tree      = kind (1 byte) mode (2 bytes) count (4 bytes) body
///     file      = kind 0, and `count` bytes
///     directory = kind 1, and `count` times: name length (1 byte), name, tree. Names are in ascending byte order.
///     link      = kind 2, mode 0, and the target in `count` bytes
package enum FileTree: Sendable, Hashable {
    case file(mode: UInt16, bytes: [UInt8])
    case directory(mode: UInt16, entries: [Entry])
    case link(target: String)

    package struct Entry: Sendable, Hashable {
        package var name: String
        package var tree: FileTree

        package init(name: String, tree: FileTree) {
            self.name = name
            self.tree = tree
        }
    }

    /// The maximum size of an encoded tree, in bytes. It must fit in one value of the replicated store.
    package static let maximumSize = 1_000_000
    /// The maximum total size of an app's trees, in bytes. Every node keeps them in memory.
    package static let maximumSizePerApp = 4_000_000
    /// The maximum number of files and directories in a tree, excluding the root.
    package static let maximumEntries = 1000
    /// The maximum number of levels below the root.
    package static let maximumDepth = 32

    package var encoded: [UInt8] {
        func header(kind: UInt8, mode: UInt16, count: Int) -> [UInt8] {
            [kind, UInt8(mode >> 8), UInt8(mode & 0xFF)]
                + [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: count >> $0) }
        }
        switch self {
        case .file(let mode, let bytes):
            return header(kind: 0, mode: mode, count: bytes.count) + bytes
        case .link(let target):
            return header(kind: 2, mode: 0, count: target.utf8.count) + target.utf8
        case .directory(let mode, let entries):
            var bytes = header(kind: 1, mode: mode, count: entries.count)
            for entry in entries.sorted(by: { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }) {
                bytes.append(UInt8(clamping: entry.name.utf8.count))
                bytes += entry.name.utf8
                bytes += entry.tree.encoded
            }
            return bytes
        }
    }

    package var hasLinks: Bool {
        switch self {
        case .file: false
        case .link: true
        case .directory(_, let entries): entries.contains(where: \.tree.hasLinks)
        }
    }

    /// Decodes untrusted bytes. Returns nil if they are malformed or exceed a limit.
    package init?(encoded: [UInt8]) {
        var parser = Parser(rest: encoded[...])
        guard encoded.count <= Self.maximumSize, let tree = parser.tree(depth: 0), parser.rest.isEmpty else {
            return nil
        }
        self = tree
    }

    private struct Parser {
        var rest: ArraySlice<UInt8>
        var entryCount = 0

        mutating func tree(depth: Int) -> FileTree? {
            guard depth <= maximumDepth, let kind = number(size: 1), kind <= 2,
                let mode = number(size: 2), mode <= 0o777, let count = number(size: 4)
            else { return nil }
            if kind == 0 { return take(count).map { .file(mode: UInt16(mode), bytes: Array($0)) } }
            if kind == 2 {
                guard depth > 0, mode == 0, (1..<4096).contains(count), let bytes = take(count), !bytes.contains(0)
                else {
                    return nil
                }
                return String(validating: bytes, as: UTF8.self).map { .link(target: $0) }
            }
            entryCount += count
            guard entryCount <= maximumEntries else { return nil }
            var entries: [Entry] = []
            var previous: ArraySlice<UInt8> = []
            for _ in 0..<count {
                // The strict order also rules out empty names and duplicates.
                guard let length = number(size: 1), let bytes = take(length), previous.lexicographicallyPrecedes(bytes),
                    let name = String(validating: bytes, as: UTF8.self),
                    name != ".", name != "..", !name.hasSlash, !bytes.contains(0),
                    let tree = tree(depth: depth + 1)
                else { return nil }
                entries.append(Entry(name: name, tree: tree))
                previous = bytes
            }
            return .directory(mode: UInt16(mode), entries: entries)
        }

        private mutating func number(size: Int) -> Int? { take(size)?.reduce(0) { $0 << 8 | Int($1) } }

        private mutating func take(_ count: Int) -> ArraySlice<UInt8>? {
            guard count <= rest.count else { return nil }
            defer { rest = rest.dropFirst(count) }
            return rest.prefix(count)
        }
    }
}
