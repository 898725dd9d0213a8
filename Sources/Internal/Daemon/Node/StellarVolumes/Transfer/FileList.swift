import Glibc
import NIOCore
import StellarCore
import StellarRuntime

/// The files of a volume.
///
/// It stores names instead of paths, because the paths of a small tree with deep directories can add up to gigabytes.
struct FileList {
    struct Entry {
        /// The index of its directory; nil at the top of the volume.
        fileprivate var parent: Int32?
        var isRegular: Bool
        fileprivate var pathLength: Int16
        /// Its bytes in `names`. A name need not be UTF-8.
        fileprivate var name: Range<Int>
        /// A hash of the path. It is only valid within this process.
        var pathHash: Int
        /// A hash of the path, inode number and change time. It is only valid within this process.
        var version: Int
        /// Its share of ``FileList/size``.
        var diskUsage: UInt64
    }

    let directory: String
    /// Everything except directories.
    private(set) var entries: [Entry] = []
    /// Disk space in bytes.
    private(set) var size: UInt64 = 0
    /// The wait after which every change to an entry gives it another version.
    private(set) var settlingTime: Duration = .zero
    /// The latest change time of a large file, in seconds since 1970; nil if there is no large file.
    private(set) var newestLargeChange: Int?

    private var directories: [Entry] = []
    private var names: [UInt8] = []
    /// The indexes of the directories that find(1) is in, outermost first.
    private var ancestors: [Int32] = []

    /// In bytes. A larger file is worth leaving to the final pass if it keeps changing.
    static let largeSize: Int = 1 << 20
    /// About how much memory a transfer needs for each entry, in bytes.
    private static let entryCost = 128

    /// - Parameter isChanging: ignores errors, because files may vanish. The final pass treats a missed file as changed.
    init(of directory: String, isChanging: Bool) async throws {
        self.directory = directory
        var splitter = RecordSplitter()
        var hasOutput = false
        let arguments = [directory, "-printf", "%y %b %n %d %C@:%i %f\\0"]
        let end = try await Sandbox(readable: [directory]).read("find", arguments) { bytes in
            hasOutput = true
            for record in try splitter.records(in: bytes) { try add(record) }
        }
        guard end.status == 0 || isChanging && hasOutput else { throw end.failure }
    }

    /// The path in the volume. It starts with `./`, so that rsync does not take a name such as `#a` for a comment.
    func path(of entry: Entry) -> [UInt8] {
        sequence(first: entry) { $0.parent.map { directories[Int($0)] } }.reversed().reduce(into: [UInt8(ascii: ".")]) {
            $0.append(UInt8(ascii: "/"))
            $0 += names[$1.name]
        }
    }

    /// The ``Entry/pathHash`` of a relative path.
    static func hash(ofPath path: ArraySlice<UInt8>) -> Int { path.split(separator: UInt8(ascii: "/")).reduce(0, hash) }

    private mutating func add(_ record: ArraySlice<UInt8>) throws {
        let fields = record.split(separator: UInt8(ascii: " "), maxSplits: 5, omittingEmptySubsequences: false)
        guard fields.count == 6, case let depth = Self.number(fields[3]), depth <= ancestors.count + 1 else {
            throw StellarError(.failedPrecondition, "cannot read the list of files in \(directory)")
        }
        let (kind, name) = (fields[0].first, fields[5])
        let links = kind == UInt8(ascii: "d") ? 1 : max(Self.number(fields[2]), 1)
        let diskUsage = UInt64(Self.number(fields[1])) &* 512 / UInt64(links)
        size &+= diskUsage
        guard depth > 0 else { return }

        ancestors.removeLast(ancestors.count + 1 - depth)
        let parent = ancestors.last.map { directories[Int($0)] }
        let pathHash = Self.hash(parent?.pathHash ?? 0, name)
        let entry = Entry(
            parent: ancestors.last,
            isRegular: kind == UInt8(ascii: "f"),
            pathLength: Int16(clamping: Int(parent?.pathLength ?? 0) + 1 + name.count),
            name: names.count..<names.count + name.count,
            pathHash: pathHash,
            version: Self.hash(pathHash, fields[4]),
            diskUsage: diskUsage
        )
        names += name
        try checkLimits(adding: entry)
        if kind == UInt8(ascii: "d") {
            ancestors.append(Int32(directories.count))
            directories.append(entry)
        } else {
            let changed: timespec = Self.time(fields[4])
            settlingTime = max(settlingTime, changed.settlingTime)
            if diskUsage > Self.largeSize { newestLargeChange = max(newestLargeChange ?? 0, changed.tv_sec) }
            entries.append(entry)
        }
    }

    private func checkLimits(adding entry: Entry) throws {
        guard entry.pathLength < PATH_MAX else {
            let start = String(decoding: path(of: entry).prefix(60), as: UTF8.self).debugDescription
            throw StellarError(
                .failedPrecondition,
                "a path that starts with \(start) is longer than \(PATH_MAX) bytes; shorten or delete it"
            )
        }
        let count = entries.count + directories.count
        guard names.count + count * Self.entryCost <= Sandbox.memoryLimit else {
            throw StellarError(
                .failedPrecondition,
                "this node has too little memory to copy more than \(count) files; "
                    + "use \(Remedy("volumes", "export")) and \(Remedy("volumes", "import")) instead"
            )
        }
    }

    static func hash(_ earlier: Int, _ bytes: ArraySlice<UInt8>) -> Int {
        var hasher = Hasher()
        hasher.combine(earlier)
        bytes.withUnsafeBytes { hasher.combine(bytes: $0) }
        return hasher.finalize()
    }

    /// Reads the start of `SECONDS.FRACTION:INODE`. find(1) prints at least nine digits of the fraction.
    static func time(_ text: ArraySlice<UInt8>) -> timespec {
        let fraction: ArraySlice<UInt8> = text.drop { $0 != UInt8(ascii: ".") }.dropFirst().prefix(9)
        return timespec(tv_sec: number(text), tv_nsec: number(fraction))
    }

    /// The integer part of a decimal number; 0 if it is negative.
    private static func number(_ text: ArraySlice<UInt8>) -> Int {
        max(Int(String(decoding: text.prefix { $0 != UInt8(ascii: ".") }, as: UTF8.self)) ?? 0, 0)
    }
}

/// Splits a stream into records that each end with a zero byte.
struct RecordSplitter {
    private static let maximumLength = 1 << 16
    private var unfinished: [UInt8] = []

    /// Returns the records that end in these bytes.
    mutating func records(in bytes: ByteBuffer) throws -> [ArraySlice<UInt8>] {
        var records = (unfinished + Array(buffer: bytes)).split(separator: 0, omittingEmptySubsequences: false)
        unfinished = Array(records.removeLast())
        guard unfinished.count <= Self.maximumLength else {
            throw StellarError(
                .failedPrecondition,
                "the volume has a path that is longer than \(Self.maximumLength) bytes"
            )
        }
        return records
    }
}
