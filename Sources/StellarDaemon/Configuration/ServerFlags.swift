/// What the command line of `stellar server` says; nil is "not given". Flags win over the configuration file.
package struct ServerFlags: Sendable, Hashable {
    /// The node's id.
    package var nodeName: String?
    /// Like the members of ``DaemonConfiguration`` of the same name.
    package var dataDirectory: String?
    /// Like the members of ``DaemonConfiguration`` of the same name.
    package var stateDirectory: String?
    /// Like the members of ``DaemonConfiguration`` of the same name.
    package var bridge: String?
    /// The host of the API; the bind address unless given.
    package var agentAddress: String?
    /// The port of the API.
    package var agentPort: Int?
    /// containerd's socket.
    package var containerdAddress: String?
    /// containerd's namespace.
    package var namespace: String?
    /// What is cut into one subnet per node.
    package var subnet: String?
    /// `routes`, `vxlan` or `wireguard`.
    package var overlay: String?
    /// The UDP port of `vxlan`.
    package var vxlanPort: Int?
    /// The number of the network in `vxlan`.
    package var vxlanID: Int?
    /// The UDP port of `wireguard`.
    package var wireguardPort: Int?
    /// `local`, `lan` or `wan`.
    package var connectionType: String?
    /// The host gossip listens on.
    package var bindAddress: String?
    /// The host others reach this node on.
    package var advertiseAddress: String?
    /// The port of ``bindAddress``.
    package var bindPort: Int?
    /// The port of ``advertiseAddress``.
    package var advertisePort: Int?
    /// The proxy's port.
    package var proxyHTTPPort: Int?
    /// The proxy's port for TLS.
    package var proxyHTTPSPort: Int?
    /// The CIDR ranges of CDNs and load balancers in front of the proxy.
    package var proxyTrustedRanges: [String] = []
    /// The address certificates are ordered with.
    package var proxyTLSEmail: String?
    /// The URL of an ACME authority's directory.
    package var proxyACMEDirectory: String?
    /// PEM file: who signs that authority's own certificate.
    package var proxyACMERoots: String?
    /// `KEYID:KEY`, or the path of a file with it.
    package var proxyACMEAccount: String?
    /// A Go duration.
    package var proxyHealthcheckInterval: String?
    /// `host[:port]` of the resolver for other names.
    package var upstreamDNSAddress: String?
    /// `host[:port]` of nodes to join.
    package var peers: [String] = []
    /// The cluster's name.
    package var clusterName: String?
    /// The key of gossip, or the path of a file with it.
    package var gossipKey: String?
    /// The API admits everyone, and gossip is not encrypted.
    package var isInsecure = false
    /// `window`, `approve` or `token`.
    package var admission: String?
    /// With it, a cluster admits this host; or the path of a file with it.
    package var joinToken: String?
    /// `K=V`.
    package var labels: [String] = []
    /// Directories of CNI plugins.
    package var cniBinPaths: [String] = []
    /// Directories that apps of the role `deploy` may mount.
    package var allowedMounts: [String] = []
    /// Paths of runtimes.
    package var allowedRuntimes: [String] = []
    /// A Go duration.
    package var cniTimeout: String?
    /// CIDRs.
    package var nameserverClients: [String] = []
    /// Directories of containerd's `certs.d` layout.
    package var registryHostsDirectories: [String] = []
    /// PEM files of the server.
    package var tlsCertificate: String?
    /// PEM files of the server.
    package var tlsKey: String?
    /// PEM file: who signs clients' certificates.
    package var tlsClientCA: String?
    /// Containers may use the API and the gossip of nodes.
    package var containerAccess = false
    /// Whether containers may reach the cloud's metadata service (169.254.0.0/16).
    package var metadataAccess = false
    /// Its users may do what root may.
    package var adminGroup: String?
    /// Another domain of the names of containers.
    package var domain: String?
    /// The nameserver may have records in domains of others.
    package var foreignRecords = false
    /// Log everything.
    package var debug = false
    /// `debug`, `info`, `notice`, `warning` or `error`.
    package var logLevel: String?
    /// `text` or `json`.
    package var logFormat: String?

    /// No flag given.
    package init() {}
}
