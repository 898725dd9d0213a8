package import StellarPeers
import StellarState

/// The daemon's settings.
///
/// ``ConfigurationMember`` maps the keys of the configuration file to these properties. `make reference` copies their
/// comments to `Docs/Reference/Configuration.md`, so write them for operators. A `Default` item is needed only if the
/// value that `stellar config` prints is misleading or depends on the host.
package struct DaemonConfiguration: Sendable, Hashable {
    /// The node's name in the cluster. Do not change it: the node's subnet and containers are recorded under it.
    /// - Flag: `--node-name`
    /// - Default: the host name
    package var nodeID: String
    /// Labels that a service's `placement_preference` can select the node by.
    /// - Flag: `--label`
    package var nodeLabels: [String: String] = [:]
    /// The `HOST:PORT` that the gRPC API listens on. Without `--agent-addr`, `--bind-addr` sets the host.
    /// - Flag: `--agent-addr`, `--agent-port`
    /// - Default: the detected address, port 9000
    package var grpcAddress: String
    /// A PEM file with your own certificate for the API, followed by its intermediate certificates.
    /// - Flag: `--tls-cert`
    package var tlsServerCertificate = ""
    /// A PEM file with the unencrypted private key of `TLSServerCertificate`. It must not be world-readable.
    /// - Flag: `--tls-key`
    package var tlsServerKey = ""
    /// A PEM file of CA certificates. If set, the API refuses clients without a certificate from one of these CAs.
    /// - Flag: `--tls-client-ca`
    package var tlsServerClientCA = ""
    /// A PEM file for calls to other nodes. With `TLSClientKey`, it is this node's client certificate. Without a key,
    /// it contains the CAs that verify the other nodes.
    package var tlsClientCertificate = ""
    /// A PEM file with the private key of `TLSClientCertificate`.
    package var tlsClientKey = ""
    /// Whether to accept any certificate in calls to other nodes.
    package var tlsInsecureSkipVerify = false
    /// The path of containerd's Unix socket.
    /// - Flag: `--containerd-addr`
    package var containerdAddress = "/run/containerd/containerd.sock"
    /// The containerd namespace. The daemon manages every container in it that has Stellar's labels. The environment
    /// variable `CONTAINERD_NAMESPACE` changes the default.
    /// - Flag: `--namespace`
    package var namespace = "default"
    /// The directory for data that must survive a reboot.
    /// - Flag: `--data-dir`
    package var dataDirectory = "/var/lib/stellar"
    /// The directory for runtime files, such as the API's socket. Its contents must not survive a reboot.
    /// - Flag: `--state-dir`
    package var stateDirectory = "/run/stellar"
    /// The name of the network bridge that the daemon creates for containers, at most 15 bytes.
    /// - Flag: `--bridge`
    package var bridge = "stellar0"
    /// The DNS servers for names outside the cluster, as a comma-separated list of `HOST[:PORT]`.
    /// - Flag: `--upstream-dns-addr`
    /// - Default: the host's DNS servers, or `1.1.1.1:53` if it has none
    package var upstreamDNSAddress = ""
    /// The proxy's HTTP port. It is open only while an app has an `http` endpoint.
    /// - Flag: `--proxy-http-port`
    package var proxyHTTPPort = 80
    /// The proxy's HTTPS port.
    /// - Flag: `--proxy-https-port`
    package var proxyHTTPSPort = 443
    /// The CIDR ranges, IPv4 or IPv6, of CDNs and load balancers whose forwarding headers the proxy trusts.
    /// - Flag: `--proxy-trusted-range`
    package var proxyTrustedRanges: [String] = []
    /// The email address of the ACME account that orders HTTPS certificates.
    /// - Flag: `--proxy-tls-email`
    package var proxyTLSEmail = ""
    /// The `https://` URL of the ACME directory to order certificates from (RFC 8555, section 7.1.1).
    /// - Flag: `--proxy-acme-directory`
    /// - Default: Let's Encrypt
    package var proxyACMEDirectory = ""
    /// A PEM file of root certificates that verify the ACME server.
    /// - Flag: `--proxy-acme-roots`
    /// - Default: the host's root certificates
    package var proxyACMERoots = ""
    /// The external account binding, if the ACME server requires one (RFC 8555, section 7.3.4): `KEYID:KEY`, or the
    /// path of a file that contains it.
    /// - Flag: `--proxy-acme-account`
    package var proxyACMEAccount = ""
    /// The `HOST:PORT` that the HTTP API listens on. An empty string turns the listener off; `sctl dashboard` and a
    /// published dashboard still work.
    /// - Default: the host of `GRPCAddress`, port 9001
    package var gatewayAddress: String {
        get { customGatewayAddress ?? defaultGatewayAddress }
        set { customGatewayAddress = newValue == defaultGatewayAddress ? nil : newValue }
    }
    private var customGatewayAddress: String?
    private var defaultGatewayAddress: String {
        HostPort(host: HostPort(grpcAddress)?.host ?? "127.0.0.1", port: 9001).description
    }
    /// Ignored. Accepted so that configuration files of the original Stellar still load.
    /// - Default: none
    package var eventsAddress: String
    /// Ignored, like `EventsAddress`.
    /// - Default: none
    package var eventsClusterAddress: String
    /// Ignored, like `EventsAddress`.
    /// - Default: none
    package var eventsHTTPAddress: String
    /// The directories to search for CNI plugins, in order.
    /// - Flag: `--cni-bin-path`
    /// - Default: `/opt/containerd/bin`, `/opt/cni/bin`, `/usr/lib/cni`
    package var cniBinPaths: [String] = []
    /// The paths that apps may use as their `runtime`. Other paths are refused, because a path could run any binary on
    /// the host. Runtimes that are given by name need no permission.
    /// - Flag: `--allowed-runtime`
    package var allowedRuntimes: [String] = []
    /// The host directories that the `deploy` role may bind-mount. Their subdirectories are not included. Do not list
    /// one directory inside another: an app could replace the inner one with a symbolic link.
    /// - Flag: `--allowed-mount`
    package var allowedMounts: [String] = []
    /// Whether containers may reach the API and gossip ports of nodes. They still need a login, unless the
    /// cluster is insecure.
    /// - Flag: `--container-access`
    package var containerAccess = false
    /// Whether containers may reach link-local addresses (169.254.0.0/16). These include the cloud's metadata service
    /// and the credentials that it serves.
    /// - Flag: `--metadata-access`
    package var metadataAccess = false
    /// A group on the host whose members get the `admin` role and can use `sctl` without `sudo`. As with Docker's
    /// group, they can become root.
    /// - Flag: `--admin-group`
    package var adminGroup = ""
    /// An additional DNS domain for services, besides `stellar`. With `apps.example.com`, the name
    /// `shop.redis.apps.example.com` also resolves. Use the same value on all nodes.
    /// - Flag: `--domain`
    package var domain = ""
    /// Whether `sctl nameserver create` accepts names in external domains, such as `db.example.com`. Containers then
    /// get those records instead of the public ones.
    /// - Flag: `--foreign-records`
    package var foreignRecords = false
    /// The timeout for one run of a CNI plugin.
    /// - Flag: `--cni-timeout`
    package var cniTimeout = Duration.seconds(20)
    /// The IPv4 CIDR ranges that may query the nameserver, in addition to the host and its containers.
    /// - Flag: `--dns-client`
    package var nameserverClients: [String] = []
    /// The directories that configure registry mirrors and certificates, in containerd's `certs.d` layout.
    /// - Flag: `--registry-hosts-dir`
    /// - Default: `/etc/containerd/certs.d`
    package var registryHostsDirectories: [String] = []
    /// The gossip timing profile: `local`, `lan` or `wan`, from the shortest timeouts to the longest. Use the same
    /// value on all nodes.
    /// - Flag: `--connection-type`
    package var connectionType = ConnectionType.local
    /// The `IP:PORT` that gossip listens on, with TCP and UDP.
    /// - Flag: `--bind-addr`, `--bind-port`
    /// - Default: the detected address, port 7946
    package var clusterAddress: String
    /// The `IP:PORT` at which other nodes reach this node's gossip. Behind NAT, use the external address and port.
    /// `--bind-addr` and `--bind-port` also set it, but `ClusterAddress` in the file does not.
    /// - Flag: `--advertise-addr`, `--advertise-port`
    /// - Default: the detected address, port 7946
    package var advertiseAddress: String
    /// Whether to log debug messages. Overrides `LogLevel`.
    /// - Flag: `--debug`
    package var debug = false
    /// The lowest level to log: `debug`, `info`, `notice`, `warning` or `error`.
    /// - Flag: `--log-level`
    package var logLevel = LogLevel.info
    /// The log format: `text`, or `json` for one object per line with `time`, `level`, `part`, `message` and the
    /// message's metadata.
    /// - Flag: `--log-format`
    package var logFormat = LogFormat.text
    /// The nodes to join, as `HOST[:PORT]`. The daemon retries indefinitely, and resolves host names on each attempt.
    /// One or two nodes that are usually up are enough.
    /// - Flag: `--peer`
    package var peers: [String] = []
    /// A name of at most 255 bytes. Nodes ignore gossip from nodes that have a different cluster name.
    /// - Flag: `--cluster-name`
    package var clusterName = ""
    /// The initial gossip encryption key: 16, 24 or 32 bytes in base64 or hexadecimal, or the path of a file that
    /// contains it. An existing `gossip-keys.json` in `DataDir` takes precedence.
    /// - Flag: `--gossip-key`
    package var gossipKey = ""
    /// With `cluster`, the API requires a certificate from the cluster's CA. With `none`, which `--insecure` sets,
    /// anyone who can reach the API can use it. Applies when the node first starts. Use the same value on all nodes.
    /// - Flag: `--insecure`
    package var security = Security.cluster
    /// How this node admits new nodes. `window` admits hosts on directly connected networks automatically while the
    /// admission window is open. `approve` requires `sctl cluster admit` or a join token. `token` requires a join
    /// token.
    /// - Flag: `--admission`
    package var admission = AdmissionPolicy.window
    /// A token that lets this host join a cluster without approval, or the path of a file that contains it. The
    /// environment variable `STELLAR_JOIN` also sets it.
    /// - Flag: `--join`
    package var joinToken = ""
    /// The IPv4 range for containers. It is divided into 1024 subnets, one per node. Use the same value on all nodes.
    /// If you change it, the node gets a new subnet and its containers restart.
    /// - Flag: `--subnet`
    package var subnet = "172.16.0.0/12"
    /// How containers on different nodes reach each other: `routes` for hosts on the same link, `vxlan` for hosts on
    /// any network, or `wireguard`, which also encrypts the traffic. Use the same value on all nodes.
    /// - Flag: `--overlay`
    package var overlay = OverlayKind.routes
    /// The UDP port of the `vxlan` overlay (RFC 7348). It must be the same on all nodes, and open between them.
    /// - Flag: `--vxlan-port`
    package var vxlanPort = 4789
    /// The VXLAN network identifier, from 1 to 16777215. Use the same value on all nodes. The default is "STL" in
    /// ASCII, which is unlikely to conflict with other software.
    /// - Flag: `--vxlan-id`
    package var vxlanID = 0x53544c
    /// This node's UDP port for the `wireguard` overlay. It must be open between the nodes.
    /// - Flag: `--wireguard-port`
    package var wireguardPort = 51820
    /// How long `sctl proxy list` waits for a replica to respond.
    /// - Flag: `--proxy-healthcheck-interval`
    package var proxyHealthcheckInterval = Duration.seconds(5)

    /// The gossip timing profile.
    package enum ConnectionType: String, Sendable, CaseIterable {
        case local, lan, wan
    }

    /// The access control of the cluster.
    package enum Security: String, Sendable, CaseIterable {
        /// Only clients with a certificate from the cluster's CA, and root on its nodes, have access.
        case cluster
        /// Anyone who can reach the API has access.
        case none
    }

    /// The severity of a log message.
    package enum LogLevel: String, Sendable, CaseIterable { case debug, info, notice, warning, error }

    /// The format of log messages.
    package enum LogFormat: String, Sendable, CaseIterable {
        /// Human-readable lines.
        case text
        /// One JSON object per line.
        case json
    }

    /// The transport for container traffic between nodes.
    package enum OverlayKind: String, Sendable, CaseIterable {
        /// Static routes, for nodes on the same link.
        case routes
        /// UDP encapsulation, for nodes on any network.
        case vxlan
        /// Encrypted UDP encapsulation.
        case wireguard
    }

    /// A VXLAN network identifier has 24 bits.
    static let vxlanIDs = 1...0xff_ffff

    /// The default port of the API.
    package static let defaultPort = 9000
    /// The default port of gossip.
    package static let defaultGossipPort = 7946

    /// Creates the default configuration for a host.
    ///
    /// - Parameters:
    ///   - hostName: The node's name.
    ///   - address: The IP address at which other nodes reach this host; see ``AddressDetection``.
    package init(hostName: String, address: String) {
        nodeID = hostName
        grpcAddress = "\(address):\(Self.defaultPort)"
        eventsAddress = "\(address):4222"
        eventsClusterAddress = "\(address):5222"
        eventsHTTPAddress = "\(address):4322"
        clusterAddress = "\(address):\(Self.defaultGossipPort)"
        advertiseAddress = "\(address):\(Self.defaultGossipPort)"
    }

    /// The path of the API's Unix socket.
    package var socketPath: String { "\(stateDirectory)/stellar.sock" }

    /// The path of the HTTP gateway's Unix socket, which `sctl dashboard` tunnels to.
    var gatewaySocketPath: String { "\(stateDirectory)/gateway.sock" }

    /// The file that stores the current gossip keys.
    package var keyringPath: String { "\(dataDirectory)/gossip-keys.json" }

    /// The directory that stores this node's certificate and the cluster's CA.
    package var identityPath: String { "\(dataDirectory)/pki" }

    /// The file of previously seen peers, which lets the node rejoin the cluster after a restart.
    package var knownPeersPath: String { "\(dataDirectory)/known-peers" }

    /// The `HOST:PORT` at which other nodes reach the API.
    ///
    /// If the API listens on all addresses, or on the same one as gossip, this uses the advertised host, which may be a
    /// NAT's external address.
    package var announcedAddress: String {
        guard let api = HostPort(grpcAddress), let advertised = HostPort(advertiseAddress) else { return grpcAddress }
        let isTranslated = api.host == HostPort(clusterAddress)?.host
        guard api.isEveryAddress || isTranslated else { return grpcAddress }
        return HostPort(host: advertised.host, port: api.port).description
    }
}
