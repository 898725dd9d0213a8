package import StellarPlatform

/// The changes from which a node builds the layer of a mounted directory, given an earlier layer (``FolderBase``).
///
/// The result has the same bytes as a layer that is sent whole. A patch is a sequence of records, each of which starts
/// with a byte for its kind. Numbers are big-endian, in four bytes.
///
///     0 FIRST COUNT        members of the base
///     1 INDEX HEADERS      a member with the content of one of the base
///     2 HEADERS CONTENT    a new member, with its padding
package struct FolderPatch: Sendable {
    fileprivate enum Kind: UInt8 { case keep, reuse, add }

    private enum Record: Sendable {
        case keep(Range<Int>)
        case reuse(SeedManifest.Entry, contentOf: Int)
        case add(SeedManifest.Entry)
    }

    /// Identifies all headers and contents of the new layer.
    package let digest: String
    /// The size of the files that the patch contains, in bytes.
    package private(set) var contentSize: UInt64 = 0
    private var records: [Record] = []

    /// - Parameter listing: See ``FolderBase/listing``.
    package init(for manifest: SeedManifest, over listing: [UInt8]) {
        var members: [UInt64: Int] = [:]
        var contents: [UInt64: Int] = [:]
        for index in 0..<listing.count / FolderBase.listedSize {
            let start: Int = index * FolderBase.listedSize
            members[MemberHasher.key(listing[start...])] = index
            contents[MemberHasher.key(listing[(start + MemberHasher.keySize)...])] = index
        }
        var hasher: MemberHasher = MemberHasher()
        var records: [Record] = []
        var contentSize: UInt64 = 0
        for entry in manifest.entries {
            let content: [UInt8] = entry.size > 0 ? entry.content : MemberHasher.noContent
            let hash: [UInt8] = hasher.add(headers: TarFormat.headers(of: entry), contentHash: content[...])
            if let index = members[MemberHasher.key(hash[...])] {
                if case .keep(let run)? = records.last, run.upperBound == index {
                    records[records.count - 1] = .keep(run.lowerBound..<index + 1)
                } else {
                    records.append(.keep(index..<index + 1))
                }
            } else if entry.size > 0, let index = contents[MemberHasher.key(content[...])] {
                records.append(.reuse(entry, contentOf: index))
            } else {
                records.append(.add(entry))
                contentSize += entry.size
            }
        }
        digest = hasher.finish()
        self.records = records
        self.contentSize = contentSize
    }

    /// Passes the patch to `sink`, except for the content of new files, which `copyContent` must write.
    package func write(
        to sink: ([UInt8]) throws -> Void,
        copyContent: (SeedManifest.Entry) throws -> Void
    ) rethrows {
        func start(_ kind: Kind, _ numbers: Int...) -> [UInt8] {
            var bytes: [UInt8] = [kind.rawValue]
            for number in numbers { withUnsafeBytes(of: UInt32(number).bigEndian) { bytes += $0 } }
            return bytes
        }
        for record in records {
            switch record {
            case .keep(let run): try sink(start(.keep, run.lowerBound, run.count))
            case .reuse(let entry, let index): try sink(start(.reuse, index) + TarFormat.headers(of: entry))
            case .add(let entry):
                try sink(start(.add) + TarFormat.headers(of: entry))
                guard entry.size > 0 else { continue }
                try copyContent(entry)
                try sink(TarFormat.padding(after: Int(entry.size)))
            }
        }
    }
}

/// The layer to which a node applies a ``FolderPatch``.
package struct FolderBase: Sendable {
    /// The position of a member in the archive.
    private struct Extent: Sendable {
        let start: Int
        let content: Range<Int>

        var headers: Range<Int> { start..<content.lowerBound }
        var end: Int { content.lowerBound + TarFormat.padded(content.count) }
    }

    fileprivate static let listedSize: Int = 2 * MemberHasher.keySize
    package static let maximumListingSize: Int = FolderLayer.maximumMembers * listedSize

    /// For each member, the start of its hash and the start of its content's hash. The patch's digest reveals a false match.
    package let listing: [UInt8]
    private let archive: Data
    /// These take far less memory than a ``FolderLayer`` while the client sends its patch.
    private let extents: [Extent]
    private let contentHashes: [UInt8]

    /// Returns nil if the archive is not a ``FolderLayer``. Blocking.
    package init?(archive: Data) {
        guard let layer = FolderLayer(archive: archive) else { return nil }
        var hasher: MemberHasher = MemberHasher()
        var listing: [UInt8] = []
        var contentHashes: [UInt8] = []
        for member in layer.members {
            let content: [UInt8] = hasher.hash(content: member.content)
            listing += hasher.add(headers: member.headers, contentHash: content[...]).prefix(MemberHasher.keySize)
            listing += content.prefix(MemberHasher.keySize)
            contentHashes += content
        }
        self.archive = archive
        self.listing = listing
        self.contentHashes = contentHashes
        // A slice has the indices of the archive.
        extents = layer.members.map { member in
            let middle: Int = member.headers.endIndex
            return Extent(start: member.headers.startIndex, content: middle..<middle + Int(member.entry.size))
        }
    }

    /// Applies an untrusted patch. Blocking.
    ///
    /// The result is as untrusted as a layer that is sent whole, and need not be a ``FolderLayer``.
    ///
    /// - Returns: The consecutive parts of the new layer; nil if the patch is malformed, or the result has another digest.
    package func applying(_ patch: Data, expecting digest: String) -> [Data]? {
        var pieces: [Data] = []
        var hasher: MemberHasher = MemberHasher()
        var rest: Data = patch
        func number() -> Int? { rest.take(4)?.reduce(0) { $0 << 8 | Int($1) } }
        func contentHash(at index: Int) -> ArraySlice<UInt8> {
            contentHashes[(index * MemberHasher.hashSize)...].prefix(MemberHasher.hashSize)
        }
        while let byte = rest.take(1)?.first {
            guard let kind = FolderPatch.Kind(rawValue: byte) else { return nil }
            switch kind {
            case .keep:
                guard let first = number(), let count = number(), count > 0, first + count <= extents.count else {
                    return nil
                }
                pieces.append(archive[extents[first].start..<extents[first + count - 1].end])
                for index in first..<first + count {
                    hasher.add(headers: archive[extents[index].headers], contentHash: contentHash(at: index))
                }
            case .reuse:
                guard let index = number(), index < extents.count,
                    let (entry, headers) = TarFormat.readHeaders(from: &rest),
                    entry.size == UInt64(extents[index].content.count)
                else { return nil }
                pieces += [headers, archive[extents[index].content.lowerBound..<extents[index].end]]
                hasher.add(headers: headers, contentHash: contentHash(at: index))
            case .add:
                guard let (entry, headers) = TarFormat.readHeaders(from: &rest),
                    let body = rest.take(TarFormat.padded(Int(entry.size)))
                else { return nil }
                pieces += [headers, body]
                let content: [UInt8] = hasher.hash(content: body.prefix(Int(entry.size)))
                hasher.add(headers: headers, contentHash: content[...])
            }
            guard hasher.count <= FolderLayer.maximumMembers else { return nil }
        }
        return hasher.finish() == digest && !pieces.isEmpty ? pieces + [Data(TarFormat.end)] : nil
    }
}

/// Computes the SHA-256 hash of each member of a layer, and one of all these hashes.
private struct MemberHasher: ~Copyable {
    static let hashSize: Int = 32
    /// The bytes of a hash that a listing has.
    static let keySize: Int = 8
    /// Stands for the content of an empty file, a directory or a link.
    static let noContent: [UInt8] = Array(repeating: 0, count: hashSize)

    /// The number of members so far.
    private(set) var count: Int = 0
    private var one: Digest = Digest()
    private var all: Digest = Digest()

    init() {}

    static func key(_ hash: ArraySlice<UInt8>) -> UInt64 { hash.prefix(keySize).reduce(0) { $0 << 8 | UInt64($1) } }

    mutating func hash(content: Data) -> [UInt8] {
        guard !content.isEmpty else { return Self.noContent }
        one.update(content)
        return one.finish()
    }

    /// Returns the hash of the next member.
    @discardableResult
    mutating func add(headers: some ContiguousBytes, contentHash: ArraySlice<UInt8>) -> [UInt8] {
        one.update(headers)
        one.update(contentHash)
        let hash: [UInt8] = one.finish()
        all.update(hash)
        count += 1
        return hash
    }

    mutating func finish() -> String { "sha256:" + all.finish().hexadecimal }
}
