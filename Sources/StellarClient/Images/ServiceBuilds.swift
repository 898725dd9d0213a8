import StellarAPI
package import StellarCompose
public import StellarCore
import StellarPlatform

/// An image that a deploy needs to have built.
public struct ServiceBuild: Sendable {
    /// The service, as `APP.SERVICE`.
    public var service: String
    /// The name under which the cluster stores the image.
    public var image: String
    /// The build settings. The context is an absolute path or a URL.
    public var settings: ImageBuild
    /// The name that Docker Compose gives the image, by which other Dockerfiles can use it.
    public var localName: String
    /// nil for a remote context. An inline Dockerfile has no path.
    package var dockerfile: (path: String?, contents: Dockerfile)?
    /// The images that the Dockerfile uses, in the form of ``localName``.
    var bases: Set<String>
    /// The values of the build secrets, by ID.
    public var secrets: [String: [UInt8]]

    /// The names by which the Dockerfile uses another build's image. Stellar's names have hyphens for Compose's underscores.
    package func names(for other: Self) -> Set<String> {
        bases.filter {
            image != other.image && ($0 == other.localName || $0.replacing("_", with: "-") == other.localName)
        }
    }
}

/// The images that a deploy builds on this machine.
struct ServiceBuilds {
    private static let defaultFiles = ["Dockerfile", "dockerfile", "Containerfile"]

    private(set) var builds: [ServiceBuild] = []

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
                throw ComposeError("\(name): the name of its image is too long; shorten it")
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
                    throw ComposeError(
                        "\(name): \(other.service) builds the same image with other settings; \(advice)"
                    )
                }
            } else {
                let images = settings.additionalContexts.values.compactMap(BuildInputs.image)
                let dockerfile = Self.dockerfile(of: settings, reader: reader)
                builds.append(
                    ServiceBuild(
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
                throw ComposeError("\(service): cannot read \(name): \(error)")
            }
        }
        // Podman and Buildah run the C preprocessor on such a file, and its #include can read any other.
        func checkName() throws {
            guard let file = settings.dockerfile, file.pathParts.last?.utf8.suffix(3).elementsEqual(".in".utf8) == true
            else { return }
            throw ComposeError("\(service): a Dockerfile's name must not end in .in; rename \(file)")
        }
        try checkName()
        guard !LexicalPath.isRemote(settings.context) || reader.kind(of: settings.context) != nil else {
            guard let file = settings.dockerfile, file.isAbsolutePath || file.pathParts.contains("..") else { return }
            throw ComposeError("\(service): its Dockerfile must be inside \(settings.context)")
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
