/// The flags of `stellar server`. A flag that was not given is nil, empty or false.
///
/// ``DaemonConfiguration`` documents the settings that they override.
package struct ServerFlags: Sendable, Hashable {
    package var nodeName: String?
    package var dataDirectory: String?
    package var stateDirectory: String?
    package var bridge: String?
    /// The host that the API listens on. The default is ``bindAddress``.
    package var agentAddress: String?
    /// The port of the API.
    package var agentPort: Int?
    package var containerdAddress: String?
    package var namespace: String?
    package var subnet: String?
    /// `routes`, `vxlan` or `wireguard`.
    package var overlay: String?
    package var vxlanPort: Int?
    package var vxlanID: Int?
    package var wireguardPort: Int?
    /// `local`, `lan` or `wan`.
    package var connectionType: String?
    /// The host that gossip listens on.
    package var bindAddress: String?
    /// The host at which other nodes reach this node.
    package var advertiseAddress: String?
    /// The port of ``bindAddress``.
    package var bindPort: Int?
    /// The port of ``advertiseAddress``.
    package var advertisePort: Int?
    package var proxyHTTPPort: Int?
    package var proxyHTTPSPort: Int?
    package var proxyTrustedRanges: [String] = []
    package var proxyTLSEmail: String?
    package var proxyACMEDirectory: String?
    package var proxyACMERoots: String?
    package var proxyACMEAccount: String?
    /// A duration in Go's format, such as `5s`.
    package var proxyHealthcheckInterval: String?
    package var upstreamDNSAddress: String?
    package var peers: [String] = []
    package var clusterName: String?
    package var gossipKey: String?
    /// Whether the API accepts anyone and gossip is unencrypted.
    package var isInsecure = false
    /// `window`, `approve` or `token`.
    package var admission: String?
    package var joinToken: String?
    /// Node labels, as `KEY=VALUE`.
    package var labels: [String] = []
    package var cniBinPaths: [String] = []
    package var allowedMounts: [String] = []
    package var allowedRuntimes: [String] = []
    /// A duration in Go's format, such as `20s`.
    package var cniTimeout: String?
    package var nameserverClients: [String] = []
    package var registryHostsDirectories: [String] = []
    package var tlsCertificate: String?
    package var tlsKey: String?
    package var tlsClientCA: String?
    package var containerAccess = false
    package var metadataAccess = false
    package var adminGroup: String?
    package var domain: String?
    package var foreignRecords = false
    package var debug = false
    /// `debug`, `info`, `notice`, `warning` or `error`.
    package var logLevel: String?
    /// `text` or `json`.
    package var logFormat: String?

    /// Creates an empty set of flags.
    package init() {}
}
