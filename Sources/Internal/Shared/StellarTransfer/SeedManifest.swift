import StellarPlatform

/// Lists the files of a seed: one version of a project's directory or file, which a deploy merges into a volume.
///
/// The encoding is a sequence of entries in ascending byte order of their paths. Each has the fields of ``Entry`` in order,
/// with its two flags in one byte. Numbers are big-endian, and a byte string starts with its length in two bytes.
package struct SeedManifest: Sendable, Hashable {
    /// A relative path, which need not be UTF-8. It is empty for the top directory.
    package typealias Path = [UInt8]

    package enum Kind: UInt8, Sendable { case file, directory, link }

    package struct Entry: Sendable, Hashable {
        package var path: Path
        package var kind: Kind
        /// The SHA-256 hash of a file, or the target of a link.
        package var content: [UInt8] = []
        package var mode: UInt16
        /// Whether the owner is the user who deploys. That user's ID differs from machine to machine.
        package var isOwn = true
        /// Whether Git tracks the file.
        package var isTracked = false
        package var uid: UInt32 = 0
        package var gid: UInt32 = 0
        /// A file's size in bytes.
        package var size: UInt64 = 0
        /// A file's modification time and change time, in nanoseconds since 1970.
        package var modified: UInt64 = 0
        package var changed: UInt64 = 0

        package init(path: Path, kind: Kind, mode: UInt16) {
            self.path = path
            self.kind = kind
            self.mode = mode
        }

        package var displayPath: String { String(decoding: path, as: UTF8.self) }
        package func hasContent(of other: Entry?) -> Bool { kind == other?.kind && content == other?.content }
        /// Checkouts with different umasks differ in the group's write permission, so this leaves it out.
        package var portableMode: UInt16 { mode & ~0o020 }
        package func hasOwner(of other: Entry) -> Bool {
            isOwn && other.isOwn || uid == other.uid && gid == other.gid
        }
    }

    /// The limit for the encoding, in bytes. That is about half a million files.
    package static let maximumSize = 64 << 20
    package static let maximumPathLength = 4095
    static let maximumFileSize: UInt64 = (1 << 43) - 1

    package let entries: [Entry]

    package init(_ entries: [Entry]) { self.entries = entries.sorted { $0.path.precedes($1.path) } }

    /// Identifies the seed. It ignores what differs between two checkouts of a project: the times, the user's own ID,
    /// and what has been added to Git.
    package var digest: String {
        var hasher = Digest()
        var bytes: [UInt8] = []
        for var entry in entries {
            (entry.modified, entry.changed) = (0, 0)
            entry.isTracked = false
            if entry.isOwn { (entry.uid, entry.gid) = (0, 0) }
            bytes.removeAll(keepingCapacity: true)
            Self.encode(entry, into: &bytes)
            hasher.update(bytes)
        }
        return "sha256:" + hasher.finish().hexadecimal
    }

    package var entriesByPath: [Path: Entry] { Dictionary(entries.map { ($0.path, $0) }) { first, _ in first } }

    /// The size of all files, in bytes.
    package var size: UInt64 { entries.reduce(0) { $0 &+ $1.size } }

    package var encoded: [UInt8] { entries.reduce(into: []) { Self.encode($1, into: &$0) } }

    private static func encode(_ entry: Entry, into bytes: inout [UInt8]) {
        func add(_ number: some FixedWidthInteger) { withUnsafeBytes(of: number.bigEndian) { bytes += $0 } }
        add(UInt16(clamping: entry.path.count))
        bytes += entry.path
        add(entry.kind.rawValue)
        add(UInt16(clamping: entry.content.count))
        bytes += entry.content
        add(entry.mode)
        bytes.append((entry.isOwn ? 1 : 0) | (entry.isTracked ? 2 : 0))
        for id in [entry.uid, entry.gid] { add(id) }
        for number in [entry.size, entry.modified, entry.changed] { add(number) }
    }

    /// Decodes untrusted bytes. Returns nil unless they describe one tree, in which every parent is a listed directory.
    package init?(encoded: [UInt8]) {
        guard (1...Self.maximumSize).contains(encoded.count) else { return nil }
        var parser = Parser(bytes: encoded)
        var entries: [Entry] = []
        var tree: TreeCheck = TreeCheck()
        while parser.position < encoded.count {
            guard let entry = parser.entry(), tree.accepts(entry) else { return nil }
            entries.append(entry)
        }
        self.entries = entries
    }

    /// Checks that untrusted entries are in order, and that each has an earlier directory as its parent.
    struct TreeCheck: Sendable {
        private var previous: Path?
        private var directories: Set<Path> = []

        init() {}

        mutating func accepts(_ entry: Entry) -> Bool {
            if let previous {
                let name: Path = entry.path.name
                guard previous.precedes(entry.path), directories.contains(entry.path.parent),
                    entry.path.first != UInt8(ascii: "/"), !entry.path.contains(0), name.count <= 255,
                    !"..".utf8.starts(with: name)
                else { return false }
            } else if !entry.path.isEmpty || entry.kind != .directory {
                return false
            }
            if entry.kind == .directory { directories.insert(entry.path) }
            previous = entry.path
            return true
        }
    }

    private struct Parser {
        let bytes: [UInt8]
        var position: Int = 0
        var isValid = true

        mutating func entry() -> Entry? {
            let path = string()
            guard let kind = Kind(rawValue: UInt8(number(size: 1))) else { return nil }
            let content = string()
            var entry = Entry(path: path, kind: kind, mode: UInt16(number(size: 2)))
            let flags: UInt64 = number(size: 1)
            entry.content = content
            entry.isOwn = flags & 1 != 0
            entry.isTracked = flags & 2 != 0
            entry.uid = UInt32(number(size: 4))
            entry.gid = UInt32(number(size: 4))
            entry.size = number(size: 8)
            entry.modified = number(size: 8)
            entry.changed = number(size: 8)
            let isContentValid =
                switch kind {
                case .file: content.count == 32
                case .directory: content.isEmpty
                case .link: !content.isEmpty && !content.contains(0)
                }
            return isValid && isContentValid && flags <= 3 && entry.mode <= 0o7777 && entry.size <= maximumFileSize
                ? entry : nil
        }

        /// - Parameter size: In bytes.
        private mutating func number(size: Int) -> UInt64 {
            var value: UInt64 = 0
            for index in take(size) { value = value << 8 | UInt64(bytes[index]) }
            return value
        }

        private mutating func string() -> [UInt8] {
            let range: Range<Int> = take(Int(number(size: 2)))
            return Array(bytes[range])
        }

        /// Returns the indices of the next bytes.
        private mutating func take(_ count: Int) -> Range<Int> {
            if count > min(bytes.count - position, maximumPathLength) { isValid = false }
            let start: Int = position
            position = min(start + count, bytes.count)
            return start..<position
        }
    }
}

extension SeedManifest.Path {
    /// The order of a manifest.
    package func precedes(_ other: Self) -> Bool {
        let order: CInt = memcmp(self, other, Swift.min(count, other.count))
        return order == 0 ? count < other.count : order < 0
    }
    package var parent: Self { Array(self[..<(lastIndex(of: UInt8(ascii: "/")) ?? 0)]) }
    package var name: Self { Array(self[(lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0)...]) }
    /// The directories that contain this path, from its parent to the top.
    package var ancestors: [Self] { [Self](sequence(first: self) { $0.isEmpty ? nil : $0.parent }.dropFirst()) }
    package func isAtOrBelow(_ other: Self) -> Bool { self == other || starts(with: other.appending(name: [])) }
    package func appending(name: Self) -> Self { isEmpty ? name : self + [UInt8(ascii: "/")] + name }
    package var cString: [CChar] { map(CChar.init(truncatingIfNeeded:)) + [0] }
}
