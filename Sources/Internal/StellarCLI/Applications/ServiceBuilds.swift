import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform

/// The images that a deploy builds on this machine.
struct ServiceBuilds {
    struct Build {
        var service: String
        /// The name under which the cluster stores the image.
        var image: String
        /// The build settings. The context is an absolute path or a URL.
        var settings: ImageBuild
        /// The name that Docker Compose gives the image, by which other Dockerfiles can use it.
        var localName: String
        /// nil for a remote context. An inline Dockerfile has no path.
        var dockerfile: (path: String?, contents: Dockerfile)?
        /// The images that the Dockerfile uses, in the form of ``localName``.
        var bases: Set<String>
        /// The values of the build secrets, by ID.
        var secrets: [String: [UInt8]]

        /// The names by which the Dockerfile uses another build's image. Stellar's names have hyphens for Compose's underscores.
        func names(for other: Build) -> Set<String> {
            bases.filter {
                image != other.image && ($0 == other.localName || $0.replacing("_", with: "-") == other.localName)
            }
        }
    }

    private static let defaultFiles = ["Dockerfile", "dockerfile", "Containerfile"]

    private(set) var builds: [Build] = []

    /// Takes the `build` fields out of an app, and makes its services use the images that will be pushed.
    ///
    /// - Parameters:
    ///   - directory: the absolute path of the project directory.
    ///   - variables: the environment that build secrets can read.
    ///   - isEnabled: if false, there are no builds, and a service that names an image uses it like any other service.
    init(
        resolving app: inout App,
        in directory: String,
        reader: ProjectReader,
        variables: [String: String],
        isEnabled: Bool
    ) throws {
        var localNames: [String: String] = [:]
        for service in app.services where service.build != nil {
            let isUnnamed = ImageReference(service.image)?.isPushed == true
            localNames[service.name] =
                isUnnamed ? "\(app.name)-\(service.name):latest" : Self.shortName(of: service.image)
        }
        for (index, service) in app.services.enumerated() {
            guard var settings = service.build else { continue }
            let name = "\(app.name).\(service.name)"
            guard let image = ImageReference(service.image)?.pushed(for: app.name)?.description else {
                throw Failure("\(name): the name of its image is too long; shorten it", status: .badAppFile)
            }
            app.services[index].build = nil
            if isEnabled || ImageReference(service.image)?.isPushed == true { app.services[index].image = image }
            guard isEnabled else { continue }
            try Self.resolve(&settings, of: name, in: directory, reader: reader)
            let inputs = BuildInputs(service: name, directory: directory, reader: reader)
            settings.ssh = try settings.ssh.mapValues(inputs.sshPath)
            settings.additionalContexts = try settings.additionalContexts.mapValues {
                try inputs.context($0, images: localNames)
            }
            if let other = builds.first(where: { $0.image == image }) {
                guard other.settings == settings else {
                    let advice = "give the images different names"
                    throw Failure(
                        "\(name): \(other.service) builds the same image with other settings; \(advice)",
                        status: .badAppFile
                    )
                }
            } else {
                let images = settings.additionalContexts.values.compactMap(BuildInputs.image)
                let dockerfile = Self.dockerfile(of: settings, reader: reader)
                builds.append(
                    Build(
                        service: name,
                        image: image,
                        settings: settings,
                        localName: localNames[service.name] ?? image,
                        dockerfile: dockerfile,
                        bases: Set((images + (dockerfile?.contents.sources ?? [])).compactMap(Self.shortName)),
                        secrets: try settings.secrets.mapValues { try inputs.secret($0, variables: variables) }
                    )
                )
            }
        }
        // Build each base image before the images that use it.
        var waiting = exchange(&builds, with: [])
        while !waiting.isEmpty {
            let next = waiting.firstIndex { build in
                !waiting.contains { !build.names(for: $0).isEmpty }
            }
            builds.append(waiting.remove(at: next ?? 0))
        }
    }

    /// The name with a tag, and without Docker Hub's prefix.
    private static func shortName(of image: String) -> String? {
        ImageReference(image).map {
            String($0.description.trimmingPrefix("docker.io/library/").trimmingPrefix("docker.io/"))
        }
    }

    private static func dockerfile(
        of settings: ImageBuild,
        reader: ProjectReader
    ) -> (path: String?, contents: Dockerfile)? {
        if let text = settings.inlineDockerfile { return (nil, Dockerfile(text, arguments: settings.args)) }
        let paths = settings.dockerfile.map { [$0] } ?? defaultFiles.map { "\(settings.context)/\($0)" }
        for path in paths where path.isAbsolutePath {
            guard let bytes = try? reader.read(path, limit: AppFile.maximumSize) else { continue }
            return (path, Dockerfile(String(decoding: bytes, as: UTF8.self), arguments: settings.args))
        }
        return nil
    }

    /// Checks the paths that the builder will read, and makes a local context absolute.
    private static func resolve(
        _ settings: inout ImageBuild,
        of service: String,
        in directory: String,
        reader: ProjectReader
    ) throws {
        func resolved(_ path: String, as name: String) throws -> String {
            do { return try reader.resolve(path) } catch {
                throw Failure("\(service): cannot read \(name): \(error)", status: .badAppFile)
            }
        }
        // Podman and Buildah run the C preprocessor on such a file, and its #include can read any other.
        func checkName() throws {
            guard let file = settings.dockerfile, file.pathParts.last?.utf8.suffix(3).elementsEqual(".in".utf8) == true
            else { return }
            throw Failure("\(service): a Dockerfile's name must not end in .in; rename \(file)", status: .badAppFile)
        }
        try checkName()
        guard !LexicalPath.isRemote(settings.context) || reader.kind(of: settings.context) != nil else {
            guard let file = settings.dockerfile, file.isAbsolutePath || file.pathParts.contains("..") else { return }
            throw Failure("\(service): its Dockerfile must be inside \(settings.context)", status: .badAppFile)
        }
        let context = LexicalPath.absolute(settings.context, in: directory)
        settings.context = try resolved(context, as: "its build context \(settings.context)")
        // Builders follow links to these files, but no other links in the context.
        for file in settings.dockerfile.map({ [$0] }) ?? defaultFiles {
            let path = file.isAbsolutePath ? file : "\(settings.context)/\(file)"
            if settings.dockerfile != nil {
                settings.dockerfile = try resolved(path, as: file)
                try checkName()
            } else if reader.kind(of: path) != nil {
                _ = try resolved(path, as: file)
            }
        }
    }
}

extension Verb {
    /// Builds an app's images for the nodes' most common platform, and pushes them.
    func buildAndPush(_ builds: [ServiceBuilds.Build], app: String, progress: ProgressReporter.Mode) async throws {
        guard !builds.isEmpty else { return }
        let tool = try ImageTool.forBuilding()
        let platform = try await withClient { try await $0.images.platforms().platforms.first } ?? ""
        // Services with the same settings share a build. Two builds could differ, and would count as different code.
        var groups: [[ServiceBuilds.Build]] = []
        for build in builds where !groups.contains(where: { $0[0].settings == build.settings }) {
            groups.append(builds.filter { $0.settings == build.settings })
        }
        // A tag of its own identifies each result, even if another build moves the image's name meanwhile.
        let tags = groups.map { _ in "stellar-build:\(UInt64.random(in: 0 ... .max))" }
        defer { tool.untag(tags) }
        for (group, tag) in zip(groups, tags) {
            var build = group[0]
            console.note("Building \(build.image) for \(platform)".singleLine)
            // Pulling would replace the project's own base image with a registry's image of the same name.
            if build.settings.pullsBaseImages, builds.contains(where: { !build.names(for: $0).isEmpty }) {
                console.note("Not pulling its base images, because this project builds one of them")
                build.settings.pullsBaseImages = false
            }
            // For Buildah and Podman, a short name and its full form are different names.
            let names = Set(builds.flatMap { group.flatMap($0.names) }).flatMap {
                [$0, ImageReference($0)?.description ?? $0]
            }
            // Only Docker's default builder sees local images.
            if !names.isEmpty { unsetenv("BUILDX_BUILDER") }
            try tool.build(build, tags: group.map(\.image) + [tag] + names, platform: platform)
        }
        for (group, tag) in zip(groups, tags) {
            let archive = try tool.export(tag)
            for build in group {
                console.note(try await push(archive, as: build.image, app: app, progress: progress).summary)
            }
        }
    }
}
