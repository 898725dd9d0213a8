public import StellarCore

/// The settings of a new container.
public struct ContainerSpecification: Sendable, Hashable {
    /// The container's ID: up to 76 ASCII letters and digits, with single `.`, `_` or `-` between them (containerd's
    /// `identifiers` package).
    public var id: String
    /// The image's name, such as `redis:alpine`. It must have been pulled.
    public var image: String
    /// The service, which defines the command, user, limits, mounts and capabilities.
    package var service: Service
    /// The host name in the container; at most 64 bytes (Linux).
    public var hostname: String
    /// The absolute path of the network namespace to join, such as `/run/netns/web`, or `/proc/1/ns/net` for the host's.
    /// Nil creates one with only a loopback interface.
    public var networkNamespace: String?
    /// The user namespace that owns ``networkNamespace``, for a service with `userns`.
    package var userNamespace: String?
    /// The file mounted as /etc/hosts; nil leaves the image's. The container can write to this file and ``resolvConf``,
    /// unless its root file system is read-only.
    ///
    /// If the image's file is missing or empty, the container gets one that defines `localhost`. That needs write access to
    /// containerd's snapshots, and the snapshotter `overlayfs` or `native`.
    public var hosts: String?
    /// The file mounted as /etc/hostname; nil leaves the image's.
    package var hostnameFile: String?
    /// The file mounted as /etc/resolv.conf; nil leaves the image's.
    public var resolvConf: String?
    /// The replica whose volumes the container mounts, if that is not the container itself.
    package var volumeOwner: ContainerID?
    /// Volumes besides the service's, whose files last only as long as the container.
    package var scratchVolumes: [Volume] = []
    /// Whether `CAP_NET_RAW` is a default capability. That is safe only on a network that drops forged packets.
    package var allowsRawSockets = false
    /// The files that are written for the container and mounted into it.
    package var files: [ContainerFile] = []
    /// The container's labels. Keys that start with `stellar.io/` are reserved: they mark a Stellar daemon's containers.
    public var labels: [String: String]
    /// Documents stored with the container, by key (`stellar.io/extensions/Service`).
    package var extensions: [String: ContainerInfo.Document]
    /// Whether the container belongs to an app. Its settings are already validated, and creating it is idempotent.
    private(set) var isReplica = true

    /// Creates the settings for an unprivileged container that has no network.
    ///
    /// - Parameters:
    ///   - id: The container's ID. Its first 64 characters are the default host name.
    ///   - image: The image's name.
    ///   - command: Replaces the image's command and keeps its entrypoint, as in `docker run`. Empty keeps both.
    public init(id: String, image: String, command: [String] = []) {
        self.init(
            id: id,
            image: image,
            service: Service(name: "container", image: image),
            hostname: String(id.prefix(64))
        )
        process.command = command
        isReplica = false
    }

    package init(
        id: String,
        image: String,
        service: Service,
        hostname: String? = nil,
        networkNamespace: String? = nil,
        hosts: String? = nil,
        hostnameFile: String? = nil,
        resolvConf: String? = nil,
        labels: [String: String] = [:],
        extensions: [String: ContainerInfo.Document] = [:]
    ) {
        self.id = id
        self.image = image
        self.service = service
        self.hostname = hostname ?? service.hostname ?? id
        self.networkNamespace = networkNamespace
        self.hosts = hosts
        self.hostnameFile = hostnameFile
        self.resolvConf = resolvConf
        self.labels = labels
        self.extensions = extensions
    }
}

extension ContainerSpecification {
    /// The command, environment, user and working directory. The defaults come from the image.
    public var process: Service.Process {
        get { service.process }
        set { service.process = newValue }
    }

    /// The bind mounts and other file systems.
    public var mounts: [Mount] {
        get { service.mounts }
        set { service.mounts = newValue }
    }

    /// The limits on CPU (thousandths of a core), memory (bytes) and processes.
    public var resources: Resources {
        get { service.resources }
        set { service.resources = newValue }
    }

    /// Whether the root file system is read-only.
    public var readOnly: Bool {
        get { service.readOnly }
        set { service.readOnly = newValue }
    }

    /// Changes to the default set of capabilities; see capabilities(7).
    public var capabilities: Capabilities {
        get { service.capabilities }
        set { service.capabilities = newValue }
    }

    /// Whether the container gets all capabilities, all devices and no seccomp filter, which equals root on the host.
    public var privileged: Bool {
        get { service.privileged }
        set { service.privileged = newValue }
    }

    /// The containerd runtime. The default is `io.containerd.runc.v2`.
    public var runtime: String {
        get { service.runtime }
        set { service.runtime = newValue }
    }

    /// The snapshotter, which must match ``PullOptions/snapshotter``.
    public var snapshotter: String {
        get { service.snapshotter }
        set { service.snapshotter = newValue }
    }

    /// Checks the settings by the rules of an app file, and returns a copy with the image's full name.
    func validated() throws -> Self {
        func invalid(_ reason: String) -> StellarError {
            StellarError(.invalidArgument, "container \"\(id)\": \(reason)")
        }
        guard ContainerRuntime.isIdentifier(id) else {
            throw invalid("invalid ID: use up to 76 letters and digits, with single '.', '_' or '-' between them")
        }
        guard hostname.utf8.count <= 64 else { throw invalid("the host name is longer than 64 bytes") }
        guard !ContainerRuntime.isOurs(labels) else { throw invalid("labels that start with stellar.io/ are reserved") }
        for case let path? in [networkNamespace, hosts, resolvConf] where !path.hasPrefix("/") {
            throw invalid("the path \"\(path)\" is not absolute")
        }
        var valid = self
        valid.service.image = image
        do {
            valid.service = try App(name: "app", services: [valid.service]).validated().services[0]
        } catch {
            throw invalid(error.description.replacing("services[0].", with: ""))
        }
        valid.image = valid.service.image
        valid.service.name = id
        valid.service.hostname = hostname
        // The caller owns a joined namespace, so leave its kernel parameters unchanged.
        if networkNamespace != nil { valid.service.networkMode = .host }
        return valid
    }
}

extension ContainerRuntime {
    /// Whether containerd accepts a name for a container or a namespace.
    static func isIdentifier(_ name: String) -> Bool {
        name.utf8.count <= 76
            && name.split(omittingEmptySubsequences: false, whereSeparator: { "._-".contains($0) }).allSatisfy { word in
                !word.isEmpty && word.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) }
            }
    }
}
