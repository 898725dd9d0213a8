import FoundationEssentials
import StellarCore
import StellarSystem
import SystemPackage

extension ContainerRuntime {
    /// Loads an image from a directory in the OCI image layout, and unpacks it. It needs no registry.
    ///
    /// - Parameters:
    ///   - directory: The layout. Its `index.json` must list one image, which may have several platforms.
    ///   - reference: A name for the image.
    ///   - options: The platform and snapshotter.
    /// - Returns: The image. Its name is `reference` followed by the image's digest. Use that name to run or delete it.
    /// - Throws: `StellarError`: `invalidArgument` for an invalid name or `index.json`, `notFound` if a blob cannot be read, or
    ///   `dataLoss` if a blob does not match its digest.
    public func loadImage(
        from directory: String,
        as reference: String,
        options: PullOptions = PullOptions()
    ) async throws -> ImageInfo {
        try await imageErrors {
            let layout = LayoutDirectory(path: directory)
            let name = try ImageReference.parsing(reference)
            let target = try await blocking { try layout.target() }
            return try await receive(name, target: target, from: layout, isTrusted: true, options: options)
        }
    }
}

/// The blobs in a directory (OCI image specification, "Image Layout").
private struct LayoutDirectory: ContentSource {
    /// The size of a message to containerd.
    private static let chunkBytes = 256 << 10

    let path: String

    func target() throws -> Descriptor {
        guard let bytes = ProcFile.bytes("\(path)/index.json", limit: ManifestDocument.maximumSize),
            case .index(let index)? = try? ManifestDocument(
                parsing: Data(bytes),
                mediaType: MediaType.ociIndex,
                name: path
            ),
            Set(index.manifests.map(\.digest)).count == 1
        else { throw ImageError(.invalid, "\(path) is not an OCI image layout with one image in its index.json") }
        return index.manifests[0]
    }

    func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        let blob = "\(path)/blobs/\(descriptor.digest.algorithm.rawValue)/\(descriptor.digest.hexadecimal)"
        var offset = offset
        while offset < descriptor.size {
            let chunk = try await blocking { [offset] in try Self.chunk(of: blob, at: offset) }
            offset += Int64(chunk.count)
            guard !chunk.isEmpty, offset <= descriptor.size else {
                throw ImageError(.corrupt, "\(blob) does not have the expected size of \(descriptor.size) bytes")
            }
            try await sink(chunk)
        }
    }

    private static func chunk(of blob: String, at offset: Int64) throws -> Data {
        do {
            let file = try FileDescriptor.open(blob, .readOnly, options: [.closeOnExec, .nonBlocking])
            defer { try? file.close() }
            var bytes = Data(count: chunkBytes)
            let count = try bytes.withUnsafeMutableBytes { try file.read(fromAbsoluteOffset: offset, into: $0) }
            return bytes.prefix(count)
        } catch {
            throw ImageError(.notFound, "cannot read \(blob): \(error)")
        }
    }
}
