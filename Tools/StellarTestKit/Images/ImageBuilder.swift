import FoundationEssentials
import Glibc

/// Builds container images from files, with tar, gzip and zstd.
package struct ImageBuilder: Sendable {
    package enum Compression: Sendable, Hashable, CaseIterable {
        case gzip
        case zstd
        case none
    }

    /// The media types of the image.
    package enum Format: Sendable, Hashable {
        case oci
        case docker
    }

    /// A file, directory or link of a layer.
    package struct Entry: Sendable {
        package enum Content: Sendable {
            case directory
            case text(String)
            /// A copy of a file on this machine.
            case copy(String)
            case link(to: String)
            /// Random bytes: they do not compress, and no other layer has them.
            case random(Int)
        }

        package var path: String
        package var content: Content
        package var mode: UInt32
        package var owner: UInt32

        package init(_ path: String, _ content: Content, mode: UInt32 = 0o755, owner: UInt32 = 0) {
            self.path = path
            self.content = content
            self.mode = mode
            self.owner = owner
        }
    }

    package var layers: [[Entry]]
    package var compression: Compression = .gzip
    package var format: Format = .oci
    /// Platforms (`linux/arm64/v8`) of an index whose images share all layers; nil for a plain manifest.
    package var platforms: [String]?
    /// The platform of the image behind a plain manifest.
    package var plainPlatform = Self.platform
    package var entrypoint: [String] = []
    package var command: [String] = []
    package var environment: [String] = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]
    package var user = ""
    package var workingDirectory = ""
    package var stopSignal: String?
    /// `HEALTHCHECK`, checked each 200 ms: `["CMD-SHELL", "true"]`.
    package var healthCheck: [String] = []
    package var labels: [String: String] = [:]
    package var volumes: [String] = []
    /// Modifies the top layer's file before its digest is computed, to build an image with valid digests but invalid
    /// content.
    package var spoil: (@Sendable (String) throws -> Void)?

    package init(layers: [[Entry]]) {
        self.layers = layers
    }

    /// This machine's platform, as an index names it.
    package static var platform: String {
        #if arch(arm64)
        "linux/arm64/v8"
        #else
        "linux/amd64"
        #endif
    }

    /// A shell with its tools in one layer, and users `root`, `app` (1000) and `nobody`; `further` layers come on top.
    package static func busybox(command: [String] = ["/bin/sh"], further: [[Entry]] = []) async throws -> ImageBuilder {
        let program =
            ["/bin/busybox", "/usr/bin/busybox"].first { (path: String) in access(path, X_OK) == 0 } ?? "/bin/busybox"
        let names = try await ChildProcess.check(program, ["--list"]).split(separator: "\n")
        var base = [
            Entry("bin/busybox", .copy(program)),
            Entry("tmp", .directory, mode: 0o1777),
            Entry("root", .directory, mode: 0o700),
            Entry("home/app", .directory, owner: 1000),
            Entry("var", .directory),
            Entry(
                "etc/passwd",
                .text(
                    "root:x:0:0:root:/root:/bin/sh\napp:x:1000:1000::/home/app:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n"
                ),
                mode: 0o644
            ),
            Entry("etc/group", .text("root:x:0:\napp:x:1000:\nextra:x:2000:app\nnogroup:x:65534:\n"), mode: 0o644),
        ]
        base += names.filter { $0 != "busybox" }.map { Entry("bin/\($0)", .link(to: "busybox")) }
        var builder = ImageBuilder(layers: [base] + further)
        builder.command = command
        return builder
    }

    /// Writes the image as an OCI image layout (OCI image specification, "Image Layout") in `directory`.
    package func build(in directory: String) async throws -> BuiltImage {
        let layout = OCILayout(directory: directory)
        try layout.create()
        var layerDescriptors: [OCILayout.Descriptor] = []
        var diffIDs: [String] = []
        for (number, entries) in layers.enumerated() {
            let layer = try await addLayer(entries, to: layout, isTop: number == layers.count - 1)
            diffIDs.append(layer.diffID)
            let suffix = layer.suffix
            let type =
                format == .oci
                ? "application/vnd.oci.image.layer.v1.tar" + (suffix.isEmpty ? "" : "+\(suffix)")
                : "application/vnd.docker.image.rootfs.diff.tar" + (suffix.isEmpty ? "" : ".\(suffix)")
            layerDescriptors.append(OCILayout.Descriptor(mediaType: type, digest: layer.digest, size: layer.size))
        }
        var manifests: [OCILayout.Descriptor] = []
        for platform in platforms ?? [plainPlatform] {
            let parts = platform.split(separator: "/").map(String.init)
            let configuration = try await layout.add(
                configurationJSON(parts, diffIDs),
                mediaType: format == .oci
                    ? "application/vnd.oci.image.config.v1+json" : "application/vnd.docker.container.image.v1+json"
            )
            let type =
                format == .oci
                ? "application/vnd.oci.image.manifest.v1+json" : "application/vnd.docker.distribution.manifest.v2+json"
            let json: [String: JSONValue] = [
                "schemaVersion": 2, "mediaType": .string(type), "config": configuration.json,
                "layers": .array(layerDescriptors.map(\.json)),
            ]
            var manifest = try await layout.add(.object(json), mediaType: type)
            manifest.platform = parts
            manifests.append(manifest)
        }
        var target = manifests[0]
        if platforms != nil {
            let type =
                format == .oci
                ? "application/vnd.oci.image.index.v1+json"
                : "application/vnd.docker.distribution.manifest.list.v2+json"
            let json: [String: JSONValue] = [
                "schemaVersion": 2, "mediaType": .string(type), "manifests": .array(manifests.map(\.json)),
            ]
            target = try await layout.add(.object(json), mediaType: type)
        } else {
            target.platform = nil
        }
        try layout.writeIndex(target)
        return BuiltImage(
            layout: layout,
            target: target,
            manifests: manifests,
            layers: layerDescriptors.map(\.digest),
            diffIDs: diffIDs
        )
    }

    /// A layer whose blob has been written.
    struct Layer: Codable {
        var diffID: String
        var digest: String
        var size: Int
        /// The name of the compression in the media type; empty for none.
        var suffix: String
    }

    private func addLayer(_ entries: [Entry], to layout: OCILayout, isTop: Bool) async throws -> Layer {
        var cache: LayerCache?
        if !isTop || spoil == nil {
            cache = try await LayerCache.of(entries, compression: compression, scratch: "\(layout.directory)/recipe")
        }
        if let cached = try cache?.restore(to: layout) { return cached }
        let root = "\(layout.directory)/root.new"
        let archive = "\(layout.directory)/layer.new.tar"
        defer { for path in [root, archive] { TemporaryDirectory.remove(path) } }
        try await Self.write(entries, under: root)
        try await ChildProcess.check(
            "tar",
            ["-C", root, "--sort=name", "--mtime=@0", "--numeric-owner", "-cf", archive, "."]
        )
        let diffID = try await OCILayout.digest(of: archive)
        let (file, suffix) = try await compress(archive)
        if isTop { try spoil?(file) }
        let blob = try await layout.add(file: file, mediaType: "")
        let layer = Layer(diffID: diffID, digest: blob.digest, size: blob.size, suffix: suffix)
        try cache?.save(layer, from: layout)
        return layer
    }

    private func compress(_ archive: String) async throws -> (file: String, suffix: String) {
        switch compression {
        case .none: return (archive, "")
        case .gzip:
            try await ChildProcess.check("gzip", ["-n", "-1", "-k", archive])
            return (archive + ".gz", "gzip")
        case .zstd:
            try await ChildProcess.check("zstd", ["-q", "-1", archive, "-o", archive + ".zst"])
            return (archive + ".zst", "zstd")
        }
    }

    private func configurationJSON(_ platform: [String], _ diffIDs: [String]) -> JSONValue {
        func strings(_ values: [String]) -> JSONValue { .array(values.map { .string($0) }) }
        var execution: [String: JSONValue] = ["Env": strings(environment)]
        if !entrypoint.isEmpty { execution["Entrypoint"] = strings(entrypoint) }
        if !command.isEmpty { execution["Cmd"] = strings(command) }
        if !user.isEmpty { execution["User"] = .string(user) }
        if !workingDirectory.isEmpty { execution["WorkingDir"] = .string(workingDirectory) }
        if let stopSignal { execution["StopSignal"] = .string(stopSignal) }
        if !healthCheck.isEmpty {
            execution["Healthcheck"] = ["Test": strings(healthCheck), "Interval": 200_000_000]
        }
        if !labels.isEmpty { execution["Labels"] = .object(labels.mapValues { .string($0) }) }
        if !volumes.isEmpty {
            execution["Volumes"] = .object(Dictionary(uniqueKeysWithValues: volumes.map { ($0, .object([:])) }))
        }
        var configuration: [String: JSONValue] = [
            "created": "2024-05-01T10:20:30.123456789Z",
            "os": .string(platform[0]), "architecture": .string(platform[1]),
            "config": .object(execution),
            "rootfs": ["type": "layers", "diff_ids": strings(diffIDs)],
            // Optional in the OCI image specification, but Buildah cannot build on an image without it.
            "history": .array(diffIDs.map { _ in ["created_by": "ImageBuilder"] }),
        ]
        if platform.count > 2 { configuration["variant"] = .string(platform[2]) }
        return .object(configuration)
    }

    private static func write(_ entries: [Entry], under root: String) async throws {
        let files = FileManager.default
        try files.createDirectory(atPath: root, withIntermediateDirectories: true)
        for entry in entries {
            let path = "\(root)/\(entry.path)"
            if let slash = path.lastIndex(of: "/") {
                try files.createDirectory(atPath: String(path[..<slash]), withIntermediateDirectories: true)
            }
            switch entry.content {
            case .directory: try files.createDirectory(atPath: path, withIntermediateDirectories: true)
            case .text(let text): try TemporaryDirectory.write(text.utf8, to: path)
            case .copy(let source): try files.copyItem(atPath: source, toPath: path)
            case .link(let target):
                try files.createSymbolicLink(atPath: path, withDestinationPath: target)
                continue
            case .random(let count):
                try await ChildProcess.check("sh", ["-c", #"head -c "$0" /dev/urandom > "$1""#, "\(count)", path])
            }
            guard chmod(path, entry.mode) == 0, chown(path, entry.owner, entry.owner) == 0 else {
                throw FileFailure(path: path, operation: "chmod or chown", number: errno)
            }
        }
    }
}
