import StellarAPI
import StellarCompose
package import StellarCore
package import StellarPlatform
import StellarRPC
import SwiftProtobuf

/// One image in an OCI image layout (OCI image specification, "Image Layout"), or in the format of `docker save`.
public struct ImageArchive: Sendable {
    private static let maximumDocumentSize = 4 << 20
    /// The first bytes of compressed data (RFC 1952 and RFC 8878).
    static let gzipMagic: [UInt8] = [0x1F, 0x8B]
    private static let zstdMagic: [UInt8] = [0x28, 0xB5, 0x2F, 0xFD]

    /// The name that the archive gives the image, if any.
    public private(set) var name: String?
    /// The descriptor of the image's manifest or index.
    var target = ImagesDescriptor()
    /// Whether blobs were left out because the cluster has them.
    package var isPartial = false
    private var blobs: [String: Data] = [:]
    /// The layers that were added, by the digest of their uncompressed form.
    private(set) var layers: [String: Layer] = [:]

    struct Layer {
        var bytes: Data
        /// The digest of the bytes, if it is known. The daemon verifies it.
        var digest: String?
        /// The file that the bytes map, if it is still open.
        var file: TemporaryFile?
    }

    init() {}

    /// Reads the archive's table of contents. The daemon parses and verifies everything else.
    ///
    /// - Parameter files: the content of the archive's regular files, by relative path.
    package init(files: [String: Data]) throws(StellarError) {
        for (path, content) in files {
            let parts = path.pathParts
            if parts.count == 3, parts[0] == "blobs" { blobs["\(parts[1]):\(parts[2])"] = content }
        }
        if let index = files["index.json"] {
            try readIndex(try Self.document(index))
        } else if files["manifest.json"] != nil {
            try read(try DockerManifest(files: files))
        } else {
            throw StellarError(
                .invalidArgument,
                "it is not an OCI or Docker image archive; create one with docker save or podman save"
            )
        }
    }

    /// Whether rsync would take a noticeable time for a layer that has not been prepared for it.
    var hasLargePlainLayer: Bool {
        blobs.contains { digest, bytes in
            bytes.count >= PushedVersions.largeLayer && layers[digest]?.file == nil
                && ![Self.gzipMagic, Self.zstdMagic].contains { bytes.starts(with: $0) }
        }
    }

    func contains(_ digest: String) -> Bool { blobs[digest] != nil }

    /// The bytes of a manifest, a configuration or a layer.
    func blob(_ digest: String, size: Int64) throws(StellarError) -> Data {
        guard let blob = blobs[digest] else {
            throw StellarError(.invalidArgument, "the image is incomplete: \(digest) is missing")
        }
        guard blob.count == size else {
            throw StellarError(
                .invalidArgument,
                "the image is corrupt: \(digest) has \(blob.count) bytes instead of \(size)"
            )
        }
        return blob
    }

    private mutating func readIndex(_ index: JSONNode) throws(StellarError) {
        let entries = index["manifests"]?.arrayElements ?? []
        // Docker lists an image once for each of its tags.
        try Self.requireOne(Set(entries.compactMap { $0["digest"]?.scalar }).count)
        let entry = entries[0]
        guard let mediaType = entry["mediaType"]?.scalar, let digest = entry["digest"]?.scalar,
            let size = entry["size"]?.scalar.flatMap({ Int64($0) })
        else { throw StellarError(.invalidArgument, "its index.json is malformed") }
        target.mediaType = mediaType
        target.digest = digest
        target.size = size
        // The standard annotation often has only a tag.
        let standardName = entry["annotations"]?["org.opencontainers.image.ref.name"]?.scalar
        name =
            entry["annotations"]?["io.containerd.image.name"]?.scalar
            ?? standardName.flatMap { $0.hasSlash || $0.contains(":") ? $0 : nil }
    }

    /// Reads Docker's older archive format, and generates the image manifest that it lacks.
    private mutating func read(_ manifest: DockerManifest) throws(StellarError) {
        let configuration = try manifest.configuration()
        let diffIDs = try Self.diffIDs(in: configuration)
        var layers: [ImagesDescriptor] = []
        for index in manifest.layerPaths.indices {
            layers.append(add(Layer(bytes: try manifest.layer(at: index)), diffID: diffIDs.dropFirst(index).first))
        }
        target = addManifest(configuration: configuration, layers: layers)
        name = manifest.name
    }

    /// The digests of an image's uncompressed layers.
    package static func diffIDs(in configuration: Data) throws(StellarError) -> [String] {
        try document(configuration)["rootfs"]?["diff_ids"]?.arrayElements?.compactMap(\.scalar) ?? []
    }

    /// - Parameter diffID: The digest of the uncompressed layer. It saves reading a layer that may not be sent.
    mutating func add(_ layer: Layer, diffID: String?) -> ImagesDescriptor {
        if let diffID { layers[diffID] = layer }
        let bytes = layer.bytes
        let suffix = bytes.starts(with: Self.gzipMagic) ? "+gzip" : bytes.starts(with: Self.zstdMagic) ? "+zstd" : ""
        return add(bytes, as: "layer.v1.tar" + suffix, digest: suffix.isEmpty ? diffID : layer.digest)
    }

    mutating func addManifest(configuration: Data, layers: [ImagesDescriptor]) -> ImagesDescriptor {
        let configuration = add(configuration, as: "config.v1+json").jsonMembers
        let layers = layers.map { "{\($0.jsonMembers)}" }.joined(separator: ",")
        return addDocument(#""config":{\#(configuration)},"layers":[\#(layers)]"#, as: "manifest.v1+json")
    }

    mutating func addDocument(_ members: String, as type: String) -> ImagesDescriptor {
        add(Data(#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.\#(type)",\#(members)}"#.utf8), as: type)
    }

    private mutating func add(_ content: Data, as type: String, digest: String? = nil) -> ImagesDescriptor {
        var descriptor = ImagesDescriptor()
        descriptor.mediaType = "application/vnd.oci.image.\(type)"
        descriptor.digest = digest ?? Self.digest(of: content)
        descriptor.size = Int64(content.count)
        blobs[descriptor.digest] = content
        return descriptor
    }

    static func digest(of content: Data) -> String {
        "sha256:" + content.withUnsafeBytes { Digest.sha256(buffer: $0) }.hexadecimal
    }

    static func requireOne(_ count: Int) throws(StellarError) {
        guard count == 1 else {
            throw StellarError(.invalidArgument, "it has \(count) images; save exactly one image in an archive")
        }
    }

    package static func document(_ content: Data) throws(StellarError) -> JSONNode {
        guard content.count <= maximumDocumentSize,
            let document = try? JSONReader.read(Array(content), maximumSize: maximumDocumentSize)
        else { throw StellarError(.invalidArgument, "it has a JSON file that is malformed or larger than 4 MiB") }
        return document
    }
}

extension ImagesDescriptor {
    /// The descriptor as JSON, without its braces.
    var jsonMembers: String {
        func string(_ text: String) -> String { JSONNode(.string(text)).text(indented: false) }
        return #""mediaType":\#(string(mediaType)),"digest":\#(string(digest)),"size":\#(size)"#
    }
}

extension ImageArchive {
    /// Opens a directory with an image layout, or with the unpacked output of `docker save`. You may then delete the directory.
    package init(directory: String) throws { try self.init(files: Self.files(in: directory)) }

    /// Maps a directory's regular files into memory, where they stay readable after the directory is deleted.
    package static func files(in directory: String) throws -> [String: Data] {
        let root = directory.realPath ?? directory
        var files: [String: Data] = [:]
        for path in try FileManager.default.subpathsOfDirectory(atPath: root) {
            // Docker stores a repeated layer as a link. A link that leaves the archive could make sctl upload any file.
            var status = stat()
            guard let real = "\(root)/\(path)".realPath, real.isPath(below: root), stat(real, &status) == 0,
                status.st_mode & S_IFMT == S_IFREG
            else { continue }
            files[path] =
                status.st_size == 0 ? Data() : try Data(contentsOf: URL(filePath: real), options: .alwaysMapped)
        }
        return files
    }
}
