import NIOCore
import NIOPosix
import StellarCore
import StellarPlatform
import StellarRPC

// Reads only those parts of an image that the cluster does not have.
extension ImageTool {
    /// A shortcut does not work with this image, or with this version of the tool.
    private struct Unsupported: Error {}

    /// The tool's description of an image; nil if it does not have the image.
    func inspect(_ image: String) async throws -> JSONNode? {
        let command = isBuildah ? ["inspect", "--type", "image"] : ["image", "inspect"]
        guard let text = try await LocalProgram.output(of: [program] + command + [image]),
            let node = try? ImageArchive.document(Data(text.utf8))
        else { return nil }
        return node.arrayElements?.first ?? node
    }

    /// Builds an image, and exports it without the parts that `versions` has.
    ///
    /// Docker's CLI takes a noticeable part of a small deploy to start, so it connects to Docker during the build.
    ///
    /// - Parameter build: Returns the image's ID.
    func export(
        named name: String,
        over versions: () async throws -> PushedVersions,
        after build: () async throws -> String
    ) async throws -> (id: String, archive: ImageArchive) {
        var id = ""
        var archive: ImageArchive?
        if isDockerCLI {
            _ = try await LocalProgram.withSocket("sh", dialing("system"), killsAfterwards: true) { socket in
                id = try await build()
                let versions = try await versions()
                archive = versions.image(withConfiguration: id)
                guard archive == nil, try await Self.upgradeToGRPC(socket) else { return }
                archive = await readContentStore(at: id, through: socket, over: versions)
            }
        } else {
            id = try await build()
            archive = try await versions().image(withConfiguration: id)
        }
        if let archive { return (id, archive) }
        if let details = try await inspect(id) { return (id, try await export(id, details, over: versions())) }
        // A builder in a container reports the digest of the configuration, by which the containerd image store finds nothing.
        if let details = try await inspect(name), let stored = details["Id"]?.scalar {
            let archive = try await export(stored, details, over: versions())
            if archive.contains(id) { return (stored, archive) }
        }
        throw StellarError(.aborted, "\(program) does not have the image that it has just built; deploy again")
    }

    /// Exports an image, given the result of ``inspect(_:)``, without the parts that `versions` has.
    func export(_ image: String, _ details: JSONNode?, over versions: PushedVersions) async throws -> ImageArchive {
        guard let details, let id = (details["Id"] ?? details["FromImageID"])?.scalar else {
            throw StellarError(.notFound, "\(program) cannot find the image \(image)")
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
        } catch {
            // None of the tools promises that its shortcut works.
            try Task.checkCancellation()
        }
        return try await exportSaved(image, without: known, over: versions)
    }

    /// Unpacks the output of `docker save` as it arrives. This works with every tool, but reads all layers.
    private func save(_ image: String, without known: [String]) async throws -> [String: Data] {
        try await ScratchDirectory.during { directory in
            let save = isBuildah ? ["push", "--quiet", image, "docker-archive:/dev/stdout"] : ["save", image]
            let unpack =
                ["tar"] + ImageArchive.tarArguments(unpacking: "-", into: directory)
                + known.map { "--exclude=\($0)*" }
            let commands = [[program] + save, unpack].map { $0.map(\.shellQuoted).joined(separator: " ") }
            let script = commands.joined(separator: " | ") + " & trap 'kill $!' INT TERM HUP; wait $!"
            guard try await LocalProgram.run(["sh", "-c", script]) else {
                throw StellarError(.unknown, "\(program) could not export \(image)")
            }
            return try ImageArchive.files(in: directory)
        }
    }

    private func exportSaved(
        _ image: String,
        without known: [String],
        over versions: PushedVersions
    ) async throws -> ImageArchive {
        let files = try await save(image, without: known)
        // The node chooses among the platforms of an index.
        if let index = files["index.json"],
            let type = try ImageArchive.document(index)["manifests"]?.arrayElements?.first?["mediaType"]?.scalar,
            !type.contains(".manifest.v")
        {
            var archive = try ImageArchive(files: files)
            archive.isPartial = !known.isEmpty
            return archive
        }
        do {
            let manifest = try DockerManifest(files: files)
            return try await versions.image(configuration: manifest.configuration()) {
                (try manifest.layer(at: $0), nil)
            }
        } catch let error as StellarError {
            throw StellarError(error.code, "\(program) could not export \(image): \(error)")
        }
    }

    /// Has Podman or Buildah write an OCI layout. They skip a layer if a file with its name exists, even an empty one.
    private func copyLayout(
        of id: String,
        _ details: JSONNode,
        without known: [String],
        over versions: PushedVersions
    ) async throws -> ImageArchive {
        let files = try await ScratchDirectory.during { directory in
            try FileManager.default.createDirectory(
                atPath: "\(directory)/blobs/sha256",
                withIntermediateDirectories: true
            )
            for name in known { try Data().write(to: URL(filePath: "\(directory)/blobs/sha256/\(name)")) }
            let arguments =
                isBuildah
                ? ["push", "--compression-format=gzip", "--compression-level=0", id, "oci:\(directory)"]
                : ["save", "--format=oci-dir", "--uncompressed", "--output=\(directory)", id]
            guard try await succeeds(arguments) else { throw Unsupported() }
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
        var archive: ImageArchive?
        var isConnected = false
        // Docker's API 1.53 deprecates the upgrade. buildx knows its replacement, but takes half a second to start.
        for needsUpgrade in [true, false] where !isConnected {
            // The built-in builder has the name of the context.
            let command = needsUpgrade ? "system" : #"buildx --builder "$("$0" context show)""#
            _ = try await LocalProgram.withSocket("sh", dialing(command)) { socket in
                if needsUpgrade, try await !Self.upgradeToGRPC(socket) { return }
                isConnected = true
                archive = await readContentStore(at: digest, through: socket, over: versions)
            }
        }
        guard let archive else { throw Unsupported() }
        return archive
    }

    /// The arguments with which a shell connects its input and output to Docker.
    private func dialing(_ command: String) -> [String] {
        ["-c", #"exec 2>/dev/null; exec "$0" \#(command) dial-stdio"#, program]
    }

    private func readContentStore(
        at digest: String,
        through socket: CInt,
        over versions: PushedVersions
    ) async -> ImageArchive? {
        var configuration = RPCClientConfiguration()
        configuration.openSocket = { dup(socket) }
        let client = RPCClient(address: .unix(path: program), configuration: configuration)
        let archive = try? await image(from: Self.blob(digest, from: client), over: versions) {
            try await Self.blob($0, from: client)
        }
        await client.close()
        return archive
    }

    /// Switches a connection from Docker's API to BuildKit's (RFC 9110, section 7.8).
    private static func upgradeToGRPC(_ socket: CInt) async throws -> Bool {
        try await withTaskCancellationHandler {
            try await NIOThreadPool.singleton.runIfActive { requestUpgrade(on: socket) }
        } onCancel: {
            shutdown(socket, CInt(SHUT_RDWR))
        }
    }

    /// Blocking.
    private static func requestUpgrade(on socket: CInt) -> Bool {
        let request =
            "POST /grpc HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 0\r\n\r\n"
        _ = try? FileBytes.write(Array(request.utf8), to: socket)
        var head: [UInt8] = []
        var byte: UInt8 = 0
        // The first HTTP/2 frame follows at once, and must stay in the socket.
        while !head.suffix(4).elementsEqual("\r\n\r\n".utf8) {
            guard head.count < 8192, read(socket, &byte, 1) == 1 else { return false }
            head.append(byte)
        }
        return head.starts(with: "HTTP/1.1 101".utf8)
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
            let layer = manifest["layers"]?.arrayElements?.dropFirst($0).first
            return (try await read(layer), layer?["digest"]?.scalar)
        }
    }
}

extension JSONNode {
    fileprivate func setting(_ name: String, to value: JSONNode) -> JSONNode {
        JSONNode(.object((objectMembers ?? []).filter { $0.name != name } + [Member(name, value)]))
    }
}
