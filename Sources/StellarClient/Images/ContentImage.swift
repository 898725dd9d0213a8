import StellarAPI
import StellarCore
import StellarPlatform
import StellarTransfer
import SwiftProtobuf

/// A project's read-only files as an image with one layer, for nodes of any architecture (OCI image specification, 1.1).
struct ContentImage {
    private(set) var blobs: [String: Data] = [:]
    /// Describes the image's index. The name and the app are not set.
    private(set) var start = ImagesPushStart()

    /// Reads the files. Blocking.
    init(_ files: LocalSeed) throws {
        let layer = add(try Self.layer(of: files), as: "layer.v1.tar")
        let layerDigest = start.digest
        let manifests = ["amd64", "arm64"].map { architecture in
            let platform = #""os":"linux","architecture":"\#(architecture)""#
            let settings = #"{\#(platform),"rootfs":{"type":"layers","diff_ids":["\#(layerDigest)"]}}"#
            let configuration = add(Data(settings.utf8), as: "config.v1+json")
            let manifest = addDocument(#""config":{\#(configuration)},"layers":[{\#(layer)}]"#, as: "manifest.v1+json")
            return #"{\#(manifest),"platform":{\#(platform)}}"#
        }
        _ = addDocument(#""manifests":[\#(manifests.joined(separator: ","))]"#, as: "index.v1+json")
    }

    private mutating func addDocument(_ members: String, as type: String) -> String {
        add(Data(#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.\#(type)",\#(members)}"#.utf8), as: type)
    }

    /// Adds a blob, and makes ``start`` describe it. Returns the members of its descriptor, as JSON.
    private mutating func add(_ blob: Data, as type: String) -> String {
        var hasher = FileHasher()
        hasher.update(blob)
        start.mediaType = "application/vnd.oci.image.\(type)"
        start.digest = "sha256:" + hasher.finish().hexadecimal
        start.size = Int64(blob.count)
        blobs[start.digest] = blob
        return #""mediaType":"\#(start.mediaType)","digest":"\#(start.digest)","size":\#(start.size)"#
    }

    // MARK: The layer

    // The tar programs of Linux and macOS have no common way to rename entries, or to add mount points.

    private static let blockSize = 512

    /// Writes a tar archive to a temporary file, and maps that into memory.
    private static func layer(of files: LocalSeed) throws -> Data {
        let directory = environmentVariable("TMPDIR") ?? "/var/tmp"
        let path = "\(directory)/sctl-\(UInt64.random(in: 0 ... .max))"
        let archive = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        defer { close(archive) }
        if archive >= 0 { unlink(path) }
        func write(_ bytes: [UInt8]) throws {
            guard (try? FileBytes.write(bytes, to: archive)) != true else { return }
            throw StellarError(.resourceExhausted, "cannot write to \(directory); free some space there, or set TMPDIR")
        }
        for entry in files.manifest.entries where !files.isFile || entry.kind == .file {
            let name = Array(Mount.contentName.utf8) + (files.isFile ? [] : "/".utf8 + entry.path)
            try write(headers(of: entry, named: name))
            guard entry.size > 0 else { continue }
            guard
                try FileHasher.hash(ofFile: files.open(entry), size: entry.size, copyingTo: { try write(Array($0)) })
                    == entry.content
            else {
                throw StellarError(.aborted, "\(entry.displayPath) changed during the upload; try again")
            }
            try write(padding(after: Int(entry.size)))
        }
        try write(Array(repeating: 0, count: 2 * blockSize))
        let size = Int(lseek(archive, 0, SEEK_CUR))
        guard let bytes = mmap(nil, size, PROT_READ, MAP_PRIVATE, archive, 0), bytes != MAP_FAILED else {
            throw StellarError(.resourceExhausted, "cannot map \(HumanSize.format(UInt64(size))) of files into memory")
        }
        return Data(bytesNoCopy: bytes, count: size, deallocator: .unmap)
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
