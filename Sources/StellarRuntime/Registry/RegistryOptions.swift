package import StellarCore

/// The configuration files for registries: mirrors and credentials.
public struct RegistryOptions: Sendable, Hashable {
    /// The directories to search for `<host>/hosts.toml`, in order. Defaults to containerd's.
    public var hostsDirectories: [String]
    /// Files in the form of docker's `config.json`, in search order; nil for docker's own (`$DOCKER_CONFIG/config.json`
    /// or `~/.docker/config.json`).
    public var dockerConfigs: [String]?
    /// Registries (`host` or `host:port`) without TLS, in addition to loopback.
    public var plainHTTP: Set<String>
    /// Credentials, by `host[:port][/path]`. An image uses the longest path that contains it. They take precedence over docker's.
    public var logins: [String: Credentials] = [:]
    /// The addresses of the cluster's containers, to which no registry may refer.
    package var containerNetwork: IPv4Subnet?
    /// The `HOME` of credential helpers if this process has none. They keep their caches there.
    package var helperHome: String?

    /// Creates options that default to containerd's and Docker's files.
    public init(
        hostsDirectories: [String] = ["/etc/containerd/certs.d", "/etc/docker/certs.d"],
        dockerConfigs: [String]? = nil,
        plainHTTP: Set<String> = []
    ) {
        self.hostsDirectories = hostsDirectories
        self.dockerConfigs = dockerConfigs
        self.plainHTTP = plainHTTP
    }
}
