import StellarCore
import StellarPlatform

/// The part of GNU's tar format in which a project's files are pushed (GNU tar manual, "Tar Internals").
///
/// The tar programs of Linux and macOS have no common way to rename entries, or to add mount points.
package enum TarFormat {
    private static let blockSize: Int = 512
    /// A name or a link's target of at least this many bytes goes into blocks of its own.
    private static let textSize: Int = 100
    private static let directoryPrefix: [UInt8] = Array("\(Mount.contentName)/".utf8)

    /// The positions in a header. A number is big-endian, and the first byte of its field has the high bit set.
    private enum Field {
        static let name: Int = 0
        static let mode: Range<Int> = 100..<108
        static let uid: Range<Int> = 108..<116
        static let gid: Range<Int> = 116..<124
        static let size: Range<Int> = 124..<136
        static let modified: Range<Int> = 136..<148
        static let checksum: Int = 148
        static let type: Int = 156
        static let target: Int = 157
        static let magic: Int = 257
    }

    /// The last bytes of an archive.
    package static let end: [UInt8] = Array(repeating: 0, count: 2 * blockSize)

    package static func padding(after size: Int) -> [UInt8] { Array(repeating: 0, count: padded(size) - size) }

    static func padded(_ size: Int) -> Int { (size + blockSize - 1) / blockSize * blockSize }

    /// The name in the archive of a path in a mounted directory.
    package static func name(of path: SeedManifest.Path) -> [UInt8] { directoryPrefix + path }

    /// The headers of an entry of a mounted directory.
    package static func headers(of entry: SeedManifest.Entry) -> [UInt8] {
        headers(of: entry, named: name(of: entry.path))
    }

    package static func headers(of entry: SeedManifest.Entry, named name: [UInt8]) -> [UInt8] {
        let target: [UInt8] = entry.kind == .link ? entry.content : []
        func header(type: Unicode.Scalar, size: UInt64) -> [UInt8] {
            var block: [UInt8] = Array(repeating: 0, count: blockSize)
            block.withUnsafeMutableBytes { block in
                func set(_ bytes: some Collection<UInt8>, at offset: Int) {
                    UnsafeMutableRawBufferPointer(rebasing: block[offset...]).copyBytes(from: bytes)
                }
                func set(number: UInt64, in field: Range<Int>) {
                    block.storeBytes(of: number.bigEndian, toByteOffset: field.upperBound - 8, as: UInt64.self)
                    block[field.lowerBound] |= 0x80
                }
                set(name.prefix(textSize - 1), at: Field.name)
                set(number: UInt64(entry.mode & 0o777), in: Field.mode)
                set(number: UInt64(entry.uid), in: Field.uid)
                set(number: UInt64(entry.gid), in: Field.gid)
                set(number: size, in: Field.size)
                // Web servers derive a file's ETag from this time.
                set(number: entry.modified / 1_000_000_000, in: Field.modified)
                set("        ".utf8, at: Field.checksum)
                block[Field.type] = UInt8(ascii: type)
                set(target.prefix(textSize - 1), at: Field.target)
                set("ustar  ".utf8, at: Field.magic)
                var sum: UInt32 = 0
                for byte in block { sum &+= UInt32(byte) }
                set(String(sum, radix: 8).utf8, at: Field.checksum)
            }
            return block
        }
        func longText(_ text: [UInt8], type: Unicode.Scalar) -> [UInt8] {
            guard text.count >= textSize else { return [] }
            return header(type: type, size: UInt64(text.count)) + text + padding(after: text.count)
        }
        let type: Unicode.Scalar = entry.kind == .file ? "0" : entry.kind == .link ? "2" : "5"
        return longText(name, type: "L") + longText(target, type: "K") + header(type: type, size: entry.size)
    }

    /// Removes the headers of an entry of a mounted directory from untrusted bytes. A file's entry gets no hash.
    ///
    /// - Returns: nil unless they are exactly what ``headers(of:)`` writes, so that no tar program can read them differently.
    static func readHeaders(from rest: inout Data) -> (entry: SeedManifest.Entry, headers: Data)? {
        var input: Data = rest
        var block: [UInt8] = input.take(blockSize).map { Array($0) } ?? []
        func number(_ field: Range<Int>) -> UInt64 {
            block[field].suffix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) } & UInt64(Int64.max)
        }
        func shortText(at offset: Int) -> [UInt8] { Array(block[offset..<offset + textSize].prefix { $0 != 0 }) }
        func longText(type: Unicode.Scalar) -> [UInt8]? {
            guard !block.isEmpty, block[Field.type] == UInt8(ascii: type),
                number(Field.size) <= SeedManifest.maximumPathLength
            else { return nil }
            let size: Int = Int(number(Field.size))
            let text: Data? = input.take(padded(size))
            block = input.take(blockSize).map { Array($0) } ?? []
            return text.map { Array($0.prefix(size)) }
        }
        let longName: [UInt8]? = longText(type: "L")
        let longTarget: [UInt8]? = longText(type: "K")
        guard !block.isEmpty else { return nil }
        let type: UInt8 = block[Field.type]
        var entry: SeedManifest.Entry = SeedManifest.Entry(
            path: Array((longName ?? shortText(at: Field.name)).dropFirst(directoryPrefix.count)),
            kind: type == UInt8(ascii: "0") ? .file : type == UInt8(ascii: "2") ? .link : .directory,
            mode: UInt16(truncatingIfNeeded: number(Field.mode))
        )
        entry.uid = UInt32(truncatingIfNeeded: number(Field.uid))
        entry.gid = UInt32(truncatingIfNeeded: number(Field.gid))
        entry.modified = min(number(Field.modified), UInt64(Int64.max) / 1_000_000_000) * 1_000_000_000
        if entry.kind == .file { entry.size = min(number(Field.size), SeedManifest.maximumFileSize) }
        if entry.kind == .link { entry.content = longTarget ?? shortText(at: Field.target) }
        guard let found = rest.take(rest.count - input.count), found == Data(headers(of: entry)) else { return nil }
        return (entry, found)
    }
}

extension Data {
    /// Removes the first bytes and returns them; nil if there are too few.
    mutating func take(_ length: Int) -> Data? {
        guard length <= count else { return nil }
        let (middle, end): (Int, Int) = (startIndex + length, endIndex)
        defer { self = self[middle..<end] }
        return self[startIndex..<middle]
    }
}
