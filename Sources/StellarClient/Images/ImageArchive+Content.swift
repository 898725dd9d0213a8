import StellarAPI
import StellarCore
import StellarPlatform
import StellarTransfer
import SwiftProtobuf

extension ImageArchive {
    /// Makes an image with one layer of a project's read-only files, for nodes of any architecture. Blocking.
    init(content files: LocalSeed) throws { self.init(layer: try Self.layer(of: files)) }

    /// Makes the image of an `ApplicationStoredSeed`, which has some of the local files. Blocking.
    init(seed manifest: SeedManifest, from files: LocalSeed) throws {
        let (archive, listing): (TemporaryFile, [UInt8]) = (try TemporaryFile(), manifest.encoded)
        var whole: SeedManifest.Entry = SeedManifest.Entry(path: [], kind: .file, mode: 0o600)
        whole.size = UInt64(listing.count) + manifest.size
        try archive.append(Self.headers(of: whole, named: Array(Mount.contentName.utf8)) + listing)
        for entry in manifest.entries where entry.size > 0 { try Self.append(entry, of: files, to: archive) }
        try archive.append(Self.padding(after: Int(whole.size)) + Array(repeating: 0, count: 2 * Self.blockSize))
        self.init(layer: try archive.mapped())
    }

    private init(layer bytes: Data) {
        self.init()
        let layer = add(Layer(bytes: bytes), diffID: nil)
        let manifests = ["amd64", "arm64"].map { architecture in
            let platform = #""os":"linux","architecture":"\#(architecture)""#
            let settings = #"{\#(platform),"rootfs":{"type":"layers","diff_ids":["\#(layer.digest)"]}}"#
            let manifest = addManifest(configuration: Data(settings.utf8), layers: [layer])
            return #"{\#(manifest.jsonMembers),"platform":{\#(platform)}}"#
        }
        target = addDocument(#""manifests":[\#(manifests.joined(separator: ","))]"#, as: "index.v1+json")
    }

    // MARK: The layer

    // The tar programs of Linux and macOS have no common way to rename entries, or to add mount points.

    private static let blockSize = 512

    /// Writes a tar archive to a temporary file, and maps that into memory.
    private static func layer(of files: LocalSeed) throws -> Data {
        let archive = try TemporaryFile()
        for entry in files.manifest.entries where !files.isFile || entry.kind == .file {
            let name = Array(Mount.contentName.utf8) + (files.isFile ? [] : "/".utf8 + entry.path)
            try archive.append(headers(of: entry, named: name))
            guard entry.size > 0 else { continue }
            try append(entry, of: files, to: archive)
            try archive.append(padding(after: Int(entry.size)))
        }
        try archive.append(Array(repeating: 0, count: 2 * blockSize))
        return try archive.mapped()
    }

    private static func append(_ entry: SeedManifest.Entry, of files: LocalSeed, to archive: TemporaryFile) throws {
        let hash = try Digest.hash(ofFile: files.open(entry), size: entry.size, copyingTo: { try archive.append($0) })
        guard hash == entry.content else {
            throw StellarError(.aborted, "\(entry.displayPath) changed during the upload; try again")
        }
    }

    /// An entry's headers in GNU's format, which allows long names and large files (GNU tar manual, "Tar Internals").
    private static func headers(of entry: SeedManifest.Entry, named name: [UInt8]) -> [UInt8] {
        func longText(_ text: [UInt8], type: Unicode.Scalar) -> [UInt8] {
            text.count < 100 ? [] : header(type: type, size: UInt64(text.count)) + text + padding(after: text.count)
        }
        func header(type: Unicode.Scalar, size: UInt64) -> [UInt8] {
            var block = [UInt8](repeating: 0, count: blockSize)
            func set(_ bytes: some Collection<UInt8>, at offset: Int) {
                block.replaceSubrange(offset..<offset + bytes.count, with: bytes)
            }
            func setNumber(_ number: some BinaryInteger, at offset: Int, length: Int) {
                set(withUnsafeBytes(of: UInt64(number).bigEndian, Array.init), at: offset + length - 8)
                block[offset] |= 0x80
            }
            set(name.prefix(99), at: 0)
            setNumber(entry.mode & 0o777, at: 100, length: 8)
            setNumber(entry.uid, at: 108, length: 8)
            setNumber(entry.gid, at: 116, length: 8)
            setNumber(size, at: 124, length: 12)
            // Web servers derive a file's ETag from this time.
            setNumber(entry.modified / 1_000_000_000, at: 136, length: 12)
            set("        \(type)".utf8, at: 148)
            set(target.prefix(99), at: 157)
            set("ustar  ".utf8, at: 257)
            set(String(block.reduce(0) { $0 + Int($1) }, radix: 8).utf8, at: 148)
            return block
        }
        var target: [UInt8] { entry.kind == .link ? entry.content : [] }
        let type: Unicode.Scalar = entry.kind == .file ? "0" : entry.kind == .link ? "2" : "5"
        return longText(name, type: "L") + longText(target, type: "K") + header(type: type, size: entry.size)
    }

    private static func padding(after size: Int) -> [UInt8] {
        Array(repeating: 0, count: (blockSize - size % blockSize) % blockSize)
    }
}
