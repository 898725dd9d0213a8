/// A container image, the settings to run it with, and the number of replicas to run.
///
/// Every service belongs to an ``App``. Each stored property corresponds to a field of the app file, as described in
/// `Docs/Reference/AppFile.md`. Lists have at most ``AppFile/maximumListLength`` entries.
public struct Service: Sendable, Hashable {
    // Every stored property needs a row in `ServiceField.all`.

    /// The service's name: a lowercase DNS label (see ``Name``) that is unique within the app.
    public var name: String
    /// The image reference. Parsing or ``App/validated()`` expands it to its full form, such as
    /// `docker.io/library/redis:alpine`.
    public var image: String
    /// How `sctl deploy` builds the image. `sctl` removes this from the spec that it sends.
    public var build: ImageBuild?
    /// Controls when a deploy resolves the image's tag.
    ///
    /// If `nil`, every deploy asks the registry, and falls back to a node's image of the same name if the registry does
    /// not respond.
    public var pullPolicy: PullPolicy?
    /// The containerd runtime, such as `io.containerd.runc.v2`. An absolute path is also valid, but requires the admin
    /// role.
    public var runtime: String
    /// The containerd snapshotter, such as `overlayfs`.
    public var snapshotter: String
    /// The ID of the node that must run every replica. If `nil`, ``Placement`` chooses the nodes.
    public var node: String?
    /// The command, user and environment of each replica.
    public var process: Process
    /// The labels of each container. Keys that start with `stellar.io/` or `containerd.io/` are reserved.
    public var labels: Labels
    /// The network that the containers use.
    public var networkMode: NetworkMode
    /// File systems mounted into the container, in order.
    public var mounts: [Mount]
    /// The volumes that the replicas mount.
    public var volumes: [Volume] = []
    /// The files and small directories that are deployed with the app.
    public var files: [ServiceFile] = []
    /// The longest time for which a standby update or a backup may freeze the service's containers.
    public var maxFreeze = Service.defaultMaxFreeze
    /// The default of ``maxFreeze``, which is shorter than the timeouts of most clients.
    public static let defaultMaxFreeze = Duration.seconds(2)
    /// The policy for standby copies of the service's volumes on other nodes. If `nil`, no copies are kept.
    public var standby: StandbyPolicy?
    /// How backups save the service's data.
    public var backup = BackupPolicy.files
    /// The absolute paths in the container that backups leave out of its volumes.
    public var backupExclusions: [String] = []
    /// The ports that are published in DNS and, for HTTP, served by the proxy.
    public var endpoints: [Endpoint]
    /// The ports that are published on the nodes and forwarded to the replicas.
    public var ports: [PublishedPort] = []
    /// The number of replicas, from 0 to ``AppFile/maximumReplicas``. For a global service, it follows the number of
    /// nodes.
    public var replicas: Int
    /// Whether the service runs one replica on every eligible node, including nodes that join later.
    public var isGlobal = false
    /// How long a node must be gone before its replicas are rescheduled, up to 24 hours. Zero disables rescheduling.
    public var lostAfter = Service.defaultLostAfter
    /// Selects which replica to keep when a node comes back after its replicas were rescheduled.
    public var onReturn = ReturnPolicy.keepOriginal
    /// Whether each replica runs on at most one node, even during a network partition.
    ///
    /// Such a replica runs only on the side of a partition that has a majority of the nodes. In an app file, this is
    /// `"availability": "once"`.
    public var runsOnce = false
    /// The constraints on where replicas run. If `nil`, every node is eligible.
    public var placementPreference: PlacementPreference?
    /// The policy for restarting a replica whose process exits.
    public var restart: RestartPolicy
    /// The resource limits of each replica.
    public var resources: Resources
    /// The CPU and memory that placement sets aside for each replica.
    public var reservations: Reservations
    /// The health check. If nil, the image's check is used. If the image has none, a replica with a TCP port is ready once the
    /// port accepts connections.
    public var healthCheck: HealthCheck?
    /// The timing of the image's health check. It has no effect with a ``healthCheck``.
    public var imageCheck: HealthCheck.Timing = HealthCheck.Timing()
    /// The settings for rolling updates.
    public var update = UpdatePolicy()
    /// Whether the root file system is read-only.
    public var readOnly: Bool
    /// Changes to the default set of capabilities.
    public var capabilities: Capabilities
    /// Whether the containers get all capabilities, all devices and no seccomp filter.
    ///
    /// This is equivalent to root access on the node, and requires the admin role.
    public var privileged: Bool
    /// The role with which the replicas may call the API through a dedicated socket. If `nil`, they have no access.
    ///
    /// Setting any role requires the admin role, and an app name of at most 28 characters.
    public var api: APIRole?
    /// The networks that the service joins. Two services can connect to each other only if they share one.
    ///
    /// If it is empty, a service in ``NetworkMode/cluster`` joins ``ServiceNetwork/clusterDefault``.
    public var networks: [ServiceNetwork] = []
    /// The user namespace of the containers.
    public var userNamespace = UserNamespace.host
    /// The process ID namespace of the containers.
    public var pidNamespace = NamespaceMode.private
    /// The IPC namespace of the containers, and with it `/dev/shm`.
    public var ipcNamespace = NamespaceMode.private
    /// The signal that asks the process to exit, as a name such as `SIGQUIT` or a number. See signal(7).
    ///
    /// If `nil`, the image's stop signal is used, or `SIGTERM` if it has none.
    public var stopSignal: String?
    /// The time between the stop signal and `SIGKILL`, up to 24 hours.
    public var stopGracePeriod: Duration
    /// How long to wait for proxied requests to finish before sending the stop signal, up to ``maximumDrainTimeout``.
    ///
    /// If `nil`, that is ``defaultDrainTimeout`` while another replica serves, and two seconds otherwise.
    public var drainTimeout: Duration?
    /// Whether a replica that has passed its health check is restarted when it becomes unhealthy, as far as ``restart``
    /// allows.
    public var restartsUnhealthy = false
    /// The container's host name, up to 64 characters. If `nil`, the replica's ``ContainerID`` is used.
    public var hostname: String?
    /// Additional entries for the container's `/etc/hosts`.
    public var extraHosts: [HostEntry] = []
    /// The resource limits of the process. Parsing sorts them by name.
    public var ulimits: [ProcessLimit] = []
    /// Namespaced kernel parameters, by name, such as `net.core.somaxconn`.
    ///
    /// Only `net.*`, `kernel.shm*`, `kernel.msg*`, `kernel.sem` and `fs.mqueue.*` are allowed.
    public var sysctls: [String: String] = [:]
    /// The limits on each replica's log files.
    public var logging = LogLimits()
    /// Whether the node stores the output of the service's containers.
    public var keepsLogs: Bool = true
    /// The size of `/dev/shm`, in bytes. `nil` means 64 MiB.
    public var sharedMemory: UInt64?
    /// Whether to run the command under an init process that forwards signals and reaps orphaned processes.
    public var hasInit = false
    /// The host devices that are available in the containers.
    public var devices: [Device] = []
    /// The services that a deploy waits for before it starts or updates this one, by name.
    public var dependsOn: [String: DependencyCondition] = [:]
    /// The commands that must succeed, in order, before a new version of the service starts.
    public var preStart: [PreStartStep] = []
    /// The job settings, or `nil` for a long-running service.
    public var job: JobPolicy?
    /// Whether the process gets a terminal.
    public var hasTerminal = false
    /// Whether the process's standard input stays open. If `false`, reading it returns end of file.
    public var keepsInputOpen = false
    /// The addresses of the DNS servers for names outside the cluster. If empty, the node's servers are used.
    public var dnsServers: [String] = []
    /// The DNS search domains. If empty, the node's domains are used; `.` stands for no domain.
    public var dnsSearchDomains: [String] = []
    /// Additional groups of the process: numbers, or names from the image's /etc/group.
    public var additionalGroups: [String] = []
    /// Whether setuid binaries and file capabilities are prevented from granting privileges. See `PR_SET_NO_NEW_PRIVS`
    /// in prctl(2).
    public var noNewPrivileges = false
    /// Additional, case-insensitive DNS names of the service, on all of its ``networks``.
    public var aliases: [String] = []

    /// Whether the containers have their own IP addresses. Setting it to true selects the cluster's network.
    public var network: Bool {
        get { networkMode == .cluster || networkMode == .host }
        set { networkMode = newValue ? .cluster : .disabled }
    }
    /// The secrets that are mounted into the containers as files.
    public var secrets: [SecretFile] = []
    /// The version of each secret that the service uses, by name. The cluster sets this in each deploy.
    public var secretVersions: [String: String] = [:]

    /// The default for ``runtime``. It is available in containerd 1.3 and later.
    public static let defaultRuntime = "io.containerd.runc.v2"
    /// The default for ``snapshotter``.
    public static let defaultSnapshotter = "overlayfs"
    /// The default for ``stopGracePeriod``: 5 seconds.
    public static let defaultStopGracePeriod = Duration.seconds(5)

    /// The default for ``drainTimeout`` while another replica serves: 10 seconds.
    public static let defaultDrainTimeout = Duration.seconds(10)
    /// The maximum ``drainTimeout``: 10 minutes. A command may wait this long for each replica.
    public static let maximumDrainTimeout = Duration.seconds(600)

    /// The default for ``lostAfter``: 30 seconds, which is enough for a daemon or a small machine to restart.
    public static let defaultLostAfter = Duration.seconds(30)

    /// Creates a service with the same defaults as an app file.
    ///
    /// Set the less common properties after initialization, and call ``App/validate()`` to check the values.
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
        reservations: Reservations = Reservations(),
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
        self.reservations = reservations
        self.healthCheck = healthCheck
        self.readOnly = readOnly
        self.capabilities = capabilities
        self.privileged = privileged
        self.stopGracePeriod = stopGracePeriod
    }
}
