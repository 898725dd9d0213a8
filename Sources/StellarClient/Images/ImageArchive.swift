import StellarCompose
import StellarCore
import StellarPlatform
import StellarRPC

/// One image in an OCI image layout (OCI image specification, "Image Layout"), or in the format of `docker save`.
public struct ImageArchive: Sendable {
    private static let maximumDocumentSize = 4 << 20

    /// The name that the archive gives the image, if any.
    public private(set) var name: String?
    /// The descriptor of the image's manifest or index.
    private(set) var mediaType = ""
    private(set) var digest = ""
    private(set) var size: Int64 = 0
    private var blobs: [String: Data] = [:]

    /// Reads the archive's table of contents. The daemon parses and verifies everything else.
    ///
    /// - Parameter files: the content of the archive's regular files, by relative path.
    init(files: [String: Data]) throws(StellarError) {
        for (path, content) in files {
            let parts = path.pathParts
            if parts.count == 3, parts[0] == "blobs" { blobs["\(parts[1]):\(parts[2])"] = content }
        }
        if let index = files["index.json"] {
            try readIndex(try Self.document(index))
        } else if let manifest = files["manifest.json"] {
            try readDockerManifest(try Self.document(manifest), files: files)
        } else {
            throw StellarError(
                .invalidArgument,
                "it is not an OCI or Docker image archive; create one with docker save or podman save"
            )
        }
    }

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
        self.mediaType = mediaType
        self.digest = digest
        self.size = size
        // The standard annotation often has only a tag.
        let standardName = entry["annotations"]?["org.opencontainers.image.ref.name"]?.scalar
        name =
            entry["annotations"]?["io.containerd.image.name"]?.scalar
            ?? standardName.flatMap { $0.hasSlash || $0.contains(":") ? $0 : nil }
    }

    /// Reads Docker's older archive format, and generates the image manifest that it lacks.
    private mutating func readDockerManifest(_ list: JSONNode, files: [String: Data]) throws(StellarError) {
        let images = list.arrayElements ?? []
        try Self.requireOne(images.count)
        let image = images[0]
        func file(_ path: JSONNode?) throws(StellarError) -> Data {
            guard let path = path?.scalar, let content = files[path.pathParts.joined(separator: "/")] else {
                throw StellarError(.invalidArgument, "a file that its manifest.json lists is missing")
            }
            return content
        }
        let configuration = try file(image["Config"])
        let diffIDs = try Self.document(configuration)["rootfs"]?["diff_ids"]?.arrayElements?.compactMap(\.scalar) ?? []
        var layers: [String] = []
        for (index, path) in (image["Layers"]?.arrayElements ?? []).enumerated() {
            let content = try file(path)
            let isGzip = content.starts(with: [0x1F, 0x8B])
            // The configuration has the digests of uncompressed layers, which saves reading the layers that are not sent.
            let known = !isGzip && diffIDs.indices.contains(index) ? diffIDs[index] : nil
            layers.append(add(content, as: "layer.v1.tar" + (isGzip ? "+gzip" : ""), digest: known))
        }
        mediaType = "application/vnd.oci.image.manifest.v1+json"
        let manifest = """
            {"schemaVersion":2,"mediaType":"\(mediaType)","config":\(add(configuration, as: "config.v1+json")),\
            "layers":[\(layers.joined(separator: ","))]}
            """
        digest = Self.digest(of: Data(manifest.utf8))
        size = Int64(manifest.utf8.count)
        blobs[digest] = Data(manifest.utf8)
        name = image["RepoTags"]?.arrayElements?.first?.scalar
    }

    /// Adds a blob, and returns its descriptor as JSON.
    private mutating func add(_ content: Data, as type: String, digest known: String? = nil) -> String {
        let digest = known ?? Self.digest(of: content)
        blobs[digest] = content
        let text = JSONNode(.string(digest)).text(indented: false)
        return #"{"mediaType":"application/vnd.oci.image.\#(type)","digest":\#(text),"size":\#(content.count)}"#
    }

    private static func digest(of content: Data) -> String {
        "sha256:" + content.withUnsafeBytes { Digest.sha256(buffer: $0) }.hexadecimal
    }

    private static func requireOne(_ count: Int) throws(StellarError) {
        guard count == 1 else {
            throw StellarError(.invalidArgument, "it has \(count) images; save exactly one image in an archive")
        }
    }

    private static func document(_ content: Data) throws(StellarError) -> JSONNode {
        guard content.count <= maximumDocumentSize,
            let document = try? JSONReader.read(Array(content), maximumSize: maximumDocumentSize)
        else { throw StellarError(.invalidArgument, "it has a JSON file that is malformed or larger than 4 MiB") }
        return document
    }
}

extension ImageArchive {
    /// Opens a directory with an image layout, or with the unpacked output of `docker save`. You may then delete the directory.
    ///
    /// - Throws: `StellarError` unless it has exactly one image, or the error from reading it.
    public init(directory: String) throws { try self.init(files: Self.files(in: directory)) }

    /// Maps a directory's regular files into memory, where they stay readable after the directory is deleted.
    private static func files(in directory: String) throws -> [String: Data] {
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
