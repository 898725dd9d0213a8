import StellarCompose
import StellarCore

/// A container, as `docker inspect` describes it.
struct DockerContainer: Decodable {
    struct Mount: Decodable, Hashable {
        var type: String
        var source: String
        var destination: String
        var name: String?
        var isWritable: Bool

        private enum CodingKeys: String, CodingKey {
            case type = "Type", source = "Source", destination = "Destination", name = "Name", isWritable = "RW"
        }
    }

    /// The settings that an image can have too. A container's include those of its image.
    struct Configuration: Decodable {
        var image: String?
        var labels: [String: String]?
        var environment: [String]?
        var entrypoint: [String]?
        var command: [String]?
        var user: String?
        var directory: String?

        private enum CodingKeys: String, CodingKey {
            case image = "Image", labels = "Labels", environment = "Env", entrypoint = "Entrypoint", command = "Cmd"
            case user = "User", directory = "WorkingDir"
        }
    }

    struct HostConfiguration: Decodable {
        var ports: [String: [[String: String]]?]?
        var networkMode: String?
        var isPrivileged: Bool?
        var capabilities: [String]?
        var devices: [[String: String]]?
        var extraHosts: [String]?
        var gpus: [Object]?
        /// The limit in bytes; 0 if there is none.
        var memory: Int64?

        private enum CodingKeys: String, CodingKey {
            case ports = "PortBindings", networkMode = "NetworkMode", isPrivileged = "Privileged"
            case capabilities = "CapAdd", devices = "Devices", extraHosts = "ExtraHosts", gpus = "DeviceRequests"
            case memory = "Memory"
        }
    }

    /// An object of which only the presence matters.
    struct Object: Decodable {}

    /// The `--format` of `docker inspect` whose output this type decodes.
    static let format = """
        {"name":{{json .Name}},"created":{{json .Created}},"isRunning":{{json .State.Running}},\
        "imageID":{{json .Image}},"configuration":{{json .Config}},"host":{{json .HostConfig}},\
        "mounts":{{json .Mounts}},"networks":{{json .NetworkSettings.Networks}}}
        """

    var name: String
    var created: String
    var isRunning: Bool
    var imageID: String
    var configuration: Configuration
    var host: HostConfiguration
    var mounts: [Mount]?
    var networks: [String: Object]?

    /// A label that Docker Compose sets, such as `project` or `service`.
    subscript(compose key: String) -> String { configuration.labels?["com.docker.compose.\(key)"] ?? "" }

    /// The name that the container's service has in an app.
    var serviceName: String { ComposeNames(project: self[compose: "project"]).service(self[compose: "service"]) }

    /// The published ports, except those whose number Docker chooses.
    var ports: [PublishedPort] {
        (host.ports ?? [:]).flatMap { target, bindings in
            (bindings ?? []).compactMap { binding in
                let address = binding["HostIp"].flatMap { $0.isEmpty || $0 == "::" ? nil : "\($0):" } ?? ""
                return try? PublishedPort.parse("\(address)\(binding["HostPort"] ?? ""):\(target)")
            }
        }
    }

    /// Whether a service names the container's image, or builds its own.
    func hasImage(of service: Service) -> Bool {
        let image = ImageReference(service.image)
        return image?.isPushed == true || image == configuration.image.flatMap { ImageReference($0) }
    }
}

/// An image, as `docker image inspect` describes it.
struct DockerImage: Decodable {
    var id: String
    var architecture: String
    var registryNames: [String]?
    var configuration: DockerContainer.Configuration?

    private enum CodingKeys: String, CodingKey {
        case id = "Id", architecture = "Architecture", registryNames = "RepoDigests", configuration = "Config"
    }

    /// `name` with this image's digest; nil if Docker did not get the image from that repository.
    func pinning(_ name: ImageReference) -> ImageReference? {
        guard name.digest == nil else { return name }
        let known = (registryNames ?? []).compactMap { ImageReference($0) }
        return known.first { $0.domain == name.domain && $0.path == name.path }?.digest.map(name.pinned)
    }
}
