public import StellarCore

/// The choices for a deploy. With the defaults, a deploy that raises a question is refused.
public struct DeployOptions: Sendable {
    /// Refuses the deploy with the code `aborted` unless the app is at this version. 0 means that it must not exist.
    ///
    /// Two deploys can both pass this check if they reach different nodes at the same moment, or during a network partition.
    /// Scaling does not change the version, so a deploy that states a number of replicas still overrides it.
    public var expectedVersion: Int?
    /// Builds the images of the services that have `build`. With nil, they use the image that was pushed last, or their registry's.
    public var builder: LocalBuilder?
    /// Builds a compose service that has both `image` and `build` even if its registry has the image.
    public var alwaysBuilds: Bool
    /// Another environment of the project, such as `staging`. The deploy uses the images that it is running, and builds nothing.
    public var promotesFrom: String?
    /// The services whose tags are looked up again, or `all`. The others keep their digests, except in an app file.
    public var pull: Set<String>
    /// The services to build and deploy, or none for the whole app.
    ///
    /// The others stay as they run, unless they share a changed secret or writable mount with these.
    public var services: Set<String>
    /// Whether the services that ``services`` depend on are deployed too.
    public var includesDependencies: Bool
    /// Whether a deploy of some ``services`` removes those that the project no longer has, as a deploy of the whole app does.
    public var removesOrphans: Bool
    /// Replaces the containers of ``services``, or of the whole app, even if nothing has changed.
    public var recreates: Bool
    /// Whether the deploy starts its services if they are stopped.
    public var startsStopped: Bool
    /// Numbers of replicas that replace the project's and any earlier scaling, by service.
    public var replicas: [String: Int]
    /// The kinds of risk that need no question.
    public var acceptedRisks: Set<DeployRisk.Kind>
    /// Lets a replica start on a new volume although an existing one would no longer be used.
    public var allowsEmptyVolumes: Bool
    /// Whether to back up the app first, and to refuse the deploy if that fails. With nil, the app is backed up if the
    /// cluster makes backups and a service with a volume gets a new image from a registry. A service that must stop first for
    /// a new image of your own gets a backup of only its volumes, whose failure is a warning.
    public var backsUp: Bool?
    /// What to do if a mounted file has changed on both sides; nil asks.
    public var onConflict: ConflictResolution?
    /// Whether to send the files that Git does not track, by the path of their writable mount. The cluster remembers the choice.
    public var untracked: [String: UntrackedFiles]
    /// Answers the questions that these options leave open.
    public var prompts: (any DeployPrompts)?
    /// A local directory that caches the hashes of mounted files, so that later deploys need not read unchanged files again.
    /// With nil, every deploy reads all of them.
    public var cacheDirectory: String?
    /// Whether a plan has the values that can be secret, such as variables, commands and labels, instead of `(secret)`.
    public var showsValues: Bool = false
    /// Gives the builds of an environment its file, such as `.env.staging`, as `.env`. The cluster remembers this for each service.
    public var givesEnvFileToBuilds: Bool = false
    /// Moves the volumes that the project does not name to the trash, so that ``services``, or all services, start with new ones.
    ///
    /// These are the volumes that images declare, and those for which a compose file gives only a path. Their services stop
    /// first. The deploy then starts its stopped services, as with ``startsStopped``.
    public var renewsAnonymousVolumes: Bool = false
    /// Whether to repeat the advice that an earlier deploy has given.
    package var repeatsAdvice = false
    /// Whether the one selected service will run once, instead of being deployed.
    var isOneOff: Bool = false

    /// Creates the options. The properties describe the parameters.
    public init(
        expectedVersion: Int? = nil,
        builder: LocalBuilder? = LocalBuilder(),
        alwaysBuilds: Bool = false,
        promotesFrom: String? = nil,
        pull: Set<String> = [],
        services: Set<String> = [],
        includesDependencies: Bool = true,
        removesOrphans: Bool = false,
        recreates: Bool = false,
        startsStopped: Bool = false,
        replicas: [String: Int] = [:],
        acceptedRisks: Set<DeployRisk.Kind> = [],
        allowsEmptyVolumes: Bool = false,
        backsUp: Bool? = nil,
        onConflict: ConflictResolution? = nil,
        untracked: [String: UntrackedFiles] = [:],
        prompts: (any DeployPrompts)? = nil,
        cacheDirectory: String? = nil
    ) {
        self.expectedVersion = expectedVersion
        self.builder = builder
        self.alwaysBuilds = alwaysBuilds
        self.promotesFrom = promotesFrom
        self.pull = pull
        self.services = services
        self.includesDependencies = includesDependencies
        self.removesOrphans = removesOrphans
        self.recreates = recreates
        self.startsStopped = startsStopped
        self.replicas = replicas
        self.acceptedRisks = acceptedRisks
        self.allowsEmptyVolumes = allowsEmptyVolumes
        self.backsUp = backsUp
        self.onConflict = onConflict
        self.untracked = untracked
        self.prompts = prompts
        self.cacheDirectory = cacheDirectory
    }
}
