/// The configuration files for registries: mirrors and credentials.
package struct RegistryOptions: Sendable, Hashable {
    /// The directories to search for `<host>/hosts.toml`, in order. Defaults to containerd's.
    package var hostsDirectories: [String]
    /// Files in the form of docker's `config.json`, in search order; nil for docker's own (`$DOCKER_CONFIG/config.json`
    /// or `~/.docker/config.json`).
    package var dockerConfigs: [String]?
    /// Registries (`host` or `host:port`) without TLS, in addition to loopback.
    package var plainHTTP: Set<String>
    /// The cluster's credentials, by `host` or `host:port`. They take precedence over docker's.
    package var logins: [String: Credentials] = [:]

    package init(
        hostsDirectories: [String] = ["/etc/containerd/certs.d", "/etc/docker/certs.d"],
        dockerConfigs: [String]? = nil,
        plainHTTP: Set<String> = []
    ) {
        self.hostsDirectories = hostsDirectories
        self.dockerConfigs = dockerConfigs
        self.plainHTTP = plainHTTP
    }
}
