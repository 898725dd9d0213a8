/// One service of an app: an image, how to run it, and the number of replicas.
public struct Service: Sendable, Hashable {
    // Every stored property needs a row in Fields/ServiceField+Table.swift.

    /// The name within the app: a DNS label (see ``Name``).
    public var name: String
    /// The image reference. ``AppFile`` gives it in its full form, e.g. `docker.io/library/redis:alpine`.
    public var image: String
    /// How `sctl deploy` builds the image. `sctl` removes this from the spec that it sends.
    public var build: ImageBuild?
    /// When to ask the registry which image the tag names. By default at each create; without an answer, a node's image
    /// of that name counts.
    public var pullPolicy: PullPolicy?
    /// The containerd runtime, e.g. `io.containerd.runc.v2`.
    public var runtime: String
    /// The containerd snapshotter, e.g. `overlayfs`.
    public var snapshotter: String
    /// The id of the node that must run every replica; nil leaves the choice to ``Placement``.
    public var node: String?
    /// The process of each container.
    public var process: Process
    /// Labels of each container. Keys under `stellar.io/` and `containerd.io/` are reserved for the daemon.
    public var labels: Labels
    /// The network that the containers use.
    public var networkMode: NetworkMode
    /// File systems mounted into the container, in order.
    public var mounts: [Mount]
    /// The volumes that the replicas mount.
    public var volumes: [Volume] = []
    /// The files and small directories that are deployed with the app.
    public var files: [ServiceFile] = []
    /// Keeps copies of the service's volumes on other nodes; nil keeps none.
    public var standby: StandbyPolicy?
    /// Ports that the nameserver announces.
    public var endpoints: [Endpoint]
    /// Ports of the nodes that lead to the replicas.
    public var ports: [PublishedPort] = []
    /// The number of containers, 0 to ``AppFile/maximumReplicas``. Of a global service, the nodes decide.
    public var replicas: Int
    /// Whether each node that may run the service has one replica, also nodes that join later.
    public var isGlobal = false
    /// How long a node is gone before other nodes run its replicas; zero is never.
    public var lostAfter = Service.defaultLostAfter
    /// Which of two replicas stays when a lost node is back.
    public var onReturn = ReturnPolicy.keepOriginal
    /// Whether each replica runs on one node at most, also where nodes cannot reach each other: it runs only where most nodes of the
    /// cluster are.
    public var runsOnce = false
    /// Which nodes may run the replicas; nil is any node.
    public var placementPreference: PlacementPreference?
    /// What happens when the process exits.
    public var restart: RestartPolicy
    /// Upper limits of what each container may use.
    public var resources: Resources
    /// The health check. If nil, the image's check is used. If the image has none, a replica with a TCP port is ready once the
    /// port accepts connections.
    public var healthCheck: HealthCheck?
    /// How the replicas change to a new form of the service.
    public var update = UpdatePolicy()
    /// Whether the root file system is read-only.
    public var readOnly: Bool
    /// Changes to the default set of capabilities.
    public var capabilities: Capabilities
    /// Whether the containers get all capabilities, all devices and no seccomp filter: as powerful as root on the node.
    public var privileged: Bool
    /// The role with which its containers may use the API, through a socket of their own; nil gives them none.
    public var api: APIRole?
    /// Whether other apps reach only its ``endpoints`` and ``ports``.
    public var isIsolated = false
    /// Whether the users of its containers are those of the node.
    public var userNamespace = UserNamespace.host
    /// The signal that asks the process to end: a name (`SIGQUIT`) or a number; nil is the image's, or SIGTERM.
    public var stopSignal: String?
    /// The time from the stop signal to SIGKILL, up to 1 h.
    public var stopGracePeriod: Duration
    /// How long the requests of the proxy may take to end, before a replica gets its stop signal.
    public var drainTimeout = Service.defaultDrainTimeout
    /// The host name; nil is the container's id.
    public var hostname: String?
    /// Additional lines of /etc/hosts.
    public var extraHosts: [HostEntry] = []
    /// Limits of the process, in the order of their names.
    public var ulimits: [ProcessLimit] = []
    /// Kernel parameters of the container's namespaces, by name: `net.core.somaxconn`.
    public var sysctls: [String: String] = [:]
    /// How much of its output is kept.
    public var logging = LogLimits()
    /// The size of /dev/shm in bytes; nil is 64 MiB.
    public var sharedMemory: UInt64?
    /// Whether an init process starts the program, passes signals on to it and reaps orphans.
    public var hasInit = false
    /// Devices of the node.
    public var devices: [Device] = []
    /// The services that a deploy waits for before it starts or updates this one, by name.
    public var dependsOn: [String: DependencyCondition] = [:]
    /// Commands that must succeed, in order, before a new revision of the service starts.
    public var preStart: [PreStartStep] = []
    /// Makes the service a job; nil for a service that keeps running.
    public var job: JobPolicy?
    /// Whether the process gets a terminal.
    public var hasTerminal = false
    /// Whether the process's standard input stays open, instead of being at its end.
    public var keepsInputOpen = false
    /// The addresses of the DNS servers for names outside the cluster. If empty, the node's servers are used.
    public var dnsServers: [String] = []
    /// The DNS search domains. If empty, the node's domains are used; `.` stands for no domain.
    public var dnsSearchDomains: [String] = []
    /// Additional groups of the process: numbers, or names from the image's /etc/group.
    public var additionalGroups: [String] = []
    /// Whether setuid programs and file capabilities are prevented from granting privileges.
    public var noNewPrivileges = false
    /// Additional DNS names of the service, for containers of the same app. Case does not matter.
    public var aliases: [String] = []

    /// Whether the containers have a network other than loopback. Setting it to true selects the cluster's network.
    public var network: Bool {
        get { networkMode != .disabled }
        set { networkMode = newValue ? .cluster : .disabled }
    }
    /// The secrets that the containers get as files.
    public var secrets: [SecretFile] = []
    /// The version of each secret that the service uses, by name. The cluster sets this in each deploy.
    public var secretVersions: [String: String] = [:]

    /// The default of ``runtime``, which every containerd since 1.3 has. containerd 2 no longer has the original's
    /// `io.containerd.runc.v1`.
    public static let defaultRuntime = "io.containerd.runc.v2"
    /// The default of ``snapshotter``.
    public static let defaultSnapshotter = "overlayfs"
    /// The default of ``stopGracePeriod``, as in the original: its clients wait 10 s for a delete.
    public static let defaultStopGracePeriod = Duration.seconds(5)

    /// The default of ``drainTimeout``.
    public static let defaultDrainTimeout = Duration.seconds(10)
    /// The longest ``drainTimeout``: a command waits as long for each replica.
    public static let maximumDrainTimeout = Duration.seconds(600)

    /// The default of ``lostAfter``: longer than a daemon or a small machine needs to start again.
    public static let defaultLostAfter = Duration.seconds(30)

    /// Creates a service with the defaults of the app file, without checking it; ``App/validate()`` checks it.
    ///
    /// The rarer options have no parameter; set them afterwards.
    public init(
        name: String,
        image: String,
        runtime: String = Service.defaultRuntime,
        snapshotter: String = Service.defaultSnapshotter,
        node: String? = nil,
        process: Process = Process(),
        labels: Labels = [:],
        network: Bool = true,
        mounts: [Mount] = [],
        endpoints: [Endpoint] = [],
        replicas: Int = 1,
        placementPreference: PlacementPreference? = nil,
        restart: RestartPolicy = .always,
        resources: Resources = Resources(),
        healthCheck: HealthCheck? = nil,
        readOnly: Bool = false,
        capabilities: Capabilities = Capabilities(),
        privileged: Bool = false,
        stopGracePeriod: Duration = Service.defaultStopGracePeriod
    ) {
        self.name = name
        self.image = image
        self.runtime = runtime
        self.snapshotter = snapshotter
        self.node = node
        self.process = process
        self.labels = labels
        networkMode = network ? .cluster : .disabled
        self.mounts = mounts
        self.endpoints = endpoints
        self.replicas = replicas
        self.placementPreference = placementPreference
        self.restart = restart
        self.resources = resources
        self.healthCheck = healthCheck
        self.readOnly = readOnly
        self.capabilities = capabilities
        self.privileged = privileged
        self.stopGracePeriod = stopGracePeriod
    }
}
