import NIOCore
import StellarClient
import StellarCore
import StellarPlatform
import StellarRPC

// Reads only those parts of an image that the cluster does not have.
extension ImageTool {
    /// A shortcut does not work with this image, or with this version of the tool.
    private struct Unsupported: Error {}

    /// The tool's description of an image; nil if it does not have the image.
    func inspect(_ image: String) throws -> JSONNode? {
        let command = isBuildah ? ["inspect", "--type", "image"] : ["image", "inspect"]
        let result = try program.output(of: command + [image], input: [], isQuiet: true)
        guard result.status == 0, let node = try? ImageArchive.document(Data(result.output.utf8)) else { return nil }
        return node.arrayElements?.first ?? node
    }

    func export(_ image: String, over versions: PushedVersions) async throws -> ImageArchive {
        guard let details = try inspect(image), let id = (details["Id"] ?? details["FromImageID"])?.scalar else {
            throw Failure("\(program.name) cannot find the image \(image)")
        }
        let digest = "sha256:" + id.trimmingPrefix("sha256:")
        if let same = versions.image(withConfiguration: digest) { return same }
        let layers = details["RootFS"]?["Layers"] ?? details["Docker"]?["rootfs"]?["diff_ids"]
        // These become file names.
        let known = (layers?.arrayElements ?? []).compactMap(\.scalar).filter(versions.hasLayer)
            .map { String($0.trimmingPrefix("sha256:")) }.filter { $0.count == 64 && $0.allSatisfy(\.isHexDigit) }
        do {
            // Only Docker's IDs have a prefix, and only its classic store has a graph driver.
            if id != digest {
                if !known.isEmpty { return try await copyLayout(of: id, details, without: known, over: versions) }
            } else if details["GraphDriver"]?["Data"]?.objectMembers == nil {
                return try await readContentStore(at: digest, over: versions)
            }
        } catch  where !(error is Failure) {
            // None of the tools promises that its shortcut works.
        }
        return try await save(image, without: known, over: versions)
    }

    /// Unpacks the output of `docker save` as it arrives. This works with every tool, but reads all layers.
    private func save(
        _ image: String,
        without known: [String],
        over versions: PushedVersions
    ) async throws -> ImageArchive {
        let files = try withTemporaryDirectory { directory in
            let save = isBuildah ? ["push", "--quiet", image, "docker-archive:/dev/stdout"] : ["save", image]
            let unpack =
                ["tar", "-xf", "-", "-C", directory, "--no-same-owner", "--no-same-permissions"]
                + known.map { "--exclude=\($0)*" }
            let commands = [[program.name] + save, unpack].map { $0.map(\.shellQuoted).joined(separator: " ") }
            guard try Program("sh").run(["-c", commands.joined(separator: " | ")]) else { return [String: Data]() }
            return try ImageArchive.files(in: directory)
        }
        func file(_ path: String?) throws -> Data {
            guard let content = files[path ?? ""] else { throw Failure("\(program.name) could not export \(image)") }
            return content
        }
        // The node chooses among the platforms of an index.
        if let index = files["index.json"],
            let type = try ImageArchive.document(index)["manifests"]?.arrayElements?.first?["mediaType"]?.scalar,
            !type.contains(".manifest.v")
        {
            var archive = try ImageArchive(files: files)
            archive.isPartial = !known.isEmpty
            return archive
        }
        let entry = try ImageArchive.document(file("manifest.json")).arrayElements?.first
        return try await versions.image(configuration: file(entry?["Config"]?.scalar)) {
            try file(entry?["Layers"]?.arrayElements?.dropFirst($0).first?.scalar)
        }
    }

    /// Has Podman or Buildah write an OCI layout. They skip a layer if a file with its name exists, even an empty one.
    private func copyLayout(
        of id: String,
        _ details: JSONNode,
        without known: [String],
        over versions: PushedVersions
    ) async throws -> ImageArchive {
        let files = try withTemporaryDirectory { directory in
            try FileManager.default.createDirectory(
                atPath: "\(directory)/blobs/sha256",
                withIntermediateDirectories: true
            )
            for name in known { try Data().write(to: URL(filePath: "\(directory)/blobs/sha256/\(name)")) }
            let arguments =
                isBuildah
                ? ["push", "--compression-format=gzip", "--compression-level=0", id, "oci:\(directory)"]
                : ["save", "--format=oci-dir", "--uncompressed", "--output=\(directory)", id]
            guard try program.run(arguments, isQuiet: true) else { throw Unsupported() }
            return try ImageArchive.files(in: directory)
        }
        return try await image(from: files["index.json"] ?? Data(), over: versions) { digest in
            guard let blob = files["blobs/" + digest.replacing(":", with: "/")] else { throw Unsupported() }
            return blob
        } configuration: { converted in
            // The conversion to OCI drops HEALTHCHECK.
            if isBuildah { return Data((details["Config"]?.scalar ?? "").utf8) }
            guard let check = details["Healthcheck"] ?? details["Config"]?["Healthcheck"] else { return converted }
            let document = try ImageArchive.document(converted)
            let restored = document.setting(
                "config",
                to: (document["config"] ?? JSONNode(.null)).setting("Healthcheck", to: check)
            )
            return Data(restored.text(indented: false).utf8)
        }
    }

    /// Reads single blobs of Docker's containerd image store, through the content service of its built-in BuildKit.
    private func readContentStore(at digest: String, over versions: PushedVersions) async throws -> ImageArchive {
        // The built-in builder has the name of the context.
        let script = #"exec 2>/dev/null; exec "$0" buildx --builder "$("$0" context show)" dial-stdio"#
        var archive: ImageArchive?
        _ = try await LocalProgram.withSocket("sh", ["-c", script, program.name]) { socket in
            var configuration = RPCClientConfiguration()
            configuration.connectedSocket = socket
            let client = RPCClient(address: .unix(path: program.name), configuration: configuration)
            archive = try? await image(from: Self.blob(digest, from: client), over: versions) {
                try await Self.blob($0, from: client)
            }
            await client.close()
        }
        guard let archive else { throw Unsupported() }
        return archive
    }

    /// The messages are in `Protos/containerd/services/content.proto`, whose generated code only the daemon links.
    private static func blob(_ digest: String, from client: RPCClient) async throws -> Data {
        var request = ProtobufWriter()
        request.write(digest, field: 1)
        let file = try TemporaryFile()
        try await client.withCall(RPCMethod("containerd.services.content.v1.Content", "Read")) { call in
            try await call.send(request.message)
            call.finishSending()
            for try await response in call.responses {
                var reader = ProtobufReader(response)
                while let field = try reader.next() {
                    if field.number == 2 { try file.append(field.bytes().readableBytesView) }
                }
            }
        }
        return try file.mapped()
    }

    /// Assembles the image of a manifest, or of an index with one platform.
    private func image(
        from document: Data,
        over versions: PushedVersions,
        blob: (String) async throws -> Data,
        configuration: (Data) throws -> Data = { $0 }
    ) async throws -> ImageArchive {
        func read(_ descriptor: JSONNode?) async throws -> Data {
            guard let digest = descriptor?["digest"]?.scalar else { throw Unsupported() }
            return try await blob(digest)
        }
        var manifest = try ImageArchive.document(document)
        // Attestations have the platform unknown/unknown.
        if let images = manifest["manifests"]?.arrayElements?.filter({ $0["platform"]?["os"]?.scalar != "unknown" }) {
            manifest = try ImageArchive.document(await read(images.count == 1 ? images[0] : nil))
        }
        return try await versions.image(configuration: configuration(read(manifest["config"]))) {
            try await read(manifest["layers"]?.arrayElements?.dropFirst($0).first)
        }
    }
}

extension JSONNode {
    fileprivate func setting(_ name: String, to value: JSONNode) -> JSONNode {
        JSONNode(.object((objectMembers ?? []).filter { $0.name != name } + [Member(name, value)]))
    }
}
