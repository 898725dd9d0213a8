/// The settings with which `sctl deploy` builds a service's image on the user's machine.
///
/// The daemon never builds images.
public struct ImageBuild: Sendable, Hashable {
    /// The directory to build in, relative to the app file, or the URL of a Git repository.
    public var context: String
    /// The path of the Dockerfile, relative to ``context``. If `nil`, the builder's default is used.
    public var dockerfile: String?
    /// The stage of a multi-stage Dockerfile to build. If `nil`, the last stage is built.
    public var target: String?
    /// Build arguments, as `KEY=value`.
    public var args: [String] = []
    /// The text of the Dockerfile, instead of ``dockerfile``.
    public var inlineDockerfile: String?
    /// Further contexts by name: a directory, a URL, `docker-image://IMAGE` or `service:NAME`.
    public var additionalContexts: [String: String] = [:]
    /// The files and environment variables for `RUN --mount=type=secret`, by ID.
    public var secrets: [String: SecretSource] = [:]
    /// The paths of the keys or agent sockets for `RUN --mount=type=ssh`, by ID. An empty path is the user's SSH agent.
    public var ssh: [String: String] = [:]
    /// The network of `RUN` instructions: `default`, `host` or `none`.
    public var network: String?
    /// Entries for /etc/hosts during the build.
    public var extraHosts: [HostEntry] = []
    /// Whether base images are pulled even if the builder has them.
    public var pullsBaseImages = false
    /// Whether every instruction runs again.
    public var ignoresCache = false
    /// The images in a registry that Docker may take cached layers from. Podman and Buildah cannot use them.
    public var cacheImages: [String] = []
    /// The size of `/dev/shm` in `RUN` instructions, in bytes.
    public var sharedMemory: UInt64?
    /// The resource limits of `RUN` instructions.
    public var ulimits: [ProcessLimit] = []

    /// Creates a build with the builder's defaults.
    public init(context: String) {
        self.context = context
    }
}
