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
    }

    private(set) var builds: [Build] = []

    /// Takes the `build` fields out of an app, and makes its services use the images that will be pushed.
    ///
    /// - Parameters:
    ///   - directory: the absolute path of the project directory.
    ///   - isEnabled: if false, there are no builds, and a service that names an image uses it like any other service.
    init(resolving app: inout App, in directory: String, reader: ProjectReader, isEnabled: Bool) throws {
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
            if let other = builds.first(where: { $0.image == image }) {
                guard other.settings == settings else {
                    let advice = "give the images different names"
                    throw Failure(
                        "\(name): \(other.service) builds the same image with other settings; \(advice)",
                        status: .badAppFile
                    )
                }
            } else {
                builds.append(Build(service: name, image: image, settings: settings))
            }
        }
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
        for file in settings.dockerfile.map({ [$0] }) ?? ["Dockerfile", "dockerfile", "Containerfile"] {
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
        for build in builds {
            console.note("Building \(build.image) for \(platform)".singleLine)
            try tool.build(build.settings, as: build.image, platform: platform)
        }
        for build in builds {
            console.note(
                try await push(try tool.export(build.image), as: build.image, app: app, progress: progress).summary
            )
        }
    }
}
