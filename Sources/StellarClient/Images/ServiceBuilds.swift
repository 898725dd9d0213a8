import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform

/// An image that a deploy needs to have built.
package struct ServiceBuild: Sendable {
    /// The service, as `APP.SERVICE`.
    package var service: String
    /// The name under which the cluster stores the image.
    package var image: String
    /// The build settings. The context is an absolute path, or a URL until the deploy downloads it for the builder.
    var settings: ImageBuild
    /// The name that Docker Compose gives the image, by which other Dockerfiles can use it.
    var localName: String
    /// nil until a remote context has been downloaded. An inline Dockerfile has no path.
    var dockerfile: (path: String?, contents: Dockerfile)? {
        didSet {
            bases = Set((contextImages + (dockerfile?.contents.sources ?? [])).compactMap(ServiceBuilds.shortName))
        }
    }
    /// The images that the Dockerfile uses, in the form of ``localName``.
    var bases: Set<String> = []
    /// The files in the context that the builder must not see, as relative paths.
    var excludedFiles: [String] = []
    var envFile: BuildEnvFile?
    /// The values of the build secrets, by ID.
    var secrets: [String: [UInt8]]

    /// The images among the additional contexts.
    var contextImages: [String] { settings.additionalContexts.values.compactMap(BuildInputs.image) }

    /// The names by which the Dockerfile uses another build's image. Stellar's names have hyphens for Compose's underscores.
    func names(for other: Self) -> Set<String> {
        bases.filter {
            image != other.image && ($0 == other.localName || $0.replacing("_", with: "-") == other.localName)
        }
    }
}

/// The images that a deploy builds on this machine.
struct ServiceBuilds {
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
                isUnnamed
                ? "\(app.site?.project ?? app.name)-\(service.name):latest" : Self.shortName(of: service.image)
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
            let inputs = BuildInputs(service: name, directory: directory, reader: reader)
            let isLocal = !LexicalPath.isRemote(settings.context)
            if isLocal { try inputs.resolveContext(of: &settings) }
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
                var build = ServiceBuild(
                    service: name,
                    image: image,
                    settings: settings,
                    localName: localNames[service.name] ?? image,
                    secrets: try settings.secrets.mapValues { try inputs.secret($0, variables: variables) }
                )
                if isLocal { build.dockerfile = inputs.dockerfile(of: settings) }
                builds.append(build)
            }
        }
        builds = Self.ordered(builds)
    }

    /// Puts each base image before the images that use it.
    static func ordered(_ unordered: [ServiceBuild]) -> [ServiceBuild] {
        var waiting = unordered
        var builds: [ServiceBuild] = []
        while !waiting.isEmpty {
            let next = waiting.firstIndex { build in
                !waiting.contains { !build.names(for: $0).isEmpty }
            }
            builds.append(waiting.remove(at: next ?? 0))
        }
        return builds
    }

    /// The name with a tag, and without Docker Hub's prefix.
    fileprivate static func shortName(of image: String) -> String? {
        ImageReference(image).map {
            String($0.description.trimmingPrefix("docker.io/library/").trimmingPrefix("docker.io/"))
        }
    }

}
