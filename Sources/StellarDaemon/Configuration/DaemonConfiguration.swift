import StellarState

/// The daemon's settings, with the defaults of the original.
///
/// The names of the file (`NodeID`, `GRPCAddress`, …) are in ``ConfigurationMember``.
package struct DaemonConfiguration: Sendable, Hashable {
    /// The name of this node in the cluster; the host name unless set.
    package var nodeID: String
    /// What placement preferences select nodes by.
    package var nodeLabels: [String: String] = [:]
    /// `host:port` of the API.
    package var grpcAddress: String
    /// PEM files; TLS is on when certificate and key are both set.
    package var tlsServerCertificate = ""
    /// The private key of ``tlsServerCertificate``.
    package var tlsServerKey = ""
    /// A PEM file of authorities; with it, only clients with a certificate of one of them are served on ``grpcAddress``.
    /// The original has no such member: it asks for client certificates and verifies none.
    package var tlsServerClientCA = ""
    /// For calls to other nodes: a client certificate, or, without a key, the CA to verify them with.
    package var tlsClientCertificate = ""
    /// The private key of ``tlsClientCertificate``.
    package var tlsClientKey = ""
    /// Other nodes' certificates are not verified.
    package var tlsInsecureSkipVerify = false
    /// containerd's unix socket.
    package var containerdAddress = "/run/containerd/containerd.sock"
    /// The containerd namespace of everything this daemon makes.
    package var namespace = "default"
    /// What must survive a reboot.
    package var dataDirectory = "/var/lib/stellar"
    /// What must not.
    package var stateDirectory = "/run/stellar"
    /// The bridge that containers hang on; at most 15 bytes.
    package var bridge = "stellar0"
    /// `host:port` of the resolver that other names are asked from; empty means the host's own, then `1.1.1.1:53`.
    package var upstreamDNSAddress = ""
    /// The proxy's ports.
    package var proxyHTTPPort = 80
    /// The proxy's port for TLS.
    package var proxyHTTPSPort = 443
    /// The CIDR ranges, IPv4 or IPv6, of CDNs and load balancers whose forwarding headers the proxy trusts.
    package var proxyTrustedRanges: [String] = []
    /// The address that certificates are ordered with.
    package var proxyTLSEmail = ""
    /// The URL of the directory of the authority that certificates are ordered from (RFC 8555, section 7.1.1); empty for
    /// Let's Encrypt.
    package var proxyACMEDirectory = ""
    /// PEM file: the certificates that the authority's own is verified with; empty for the host's.
    package var proxyACMERoots = ""
    /// For an authority that knows its customers: `KEYID:KEY`, or the path of a file with it (RFC 8555, section 7.3.4).
    package var proxyACMEAccount = ""
    /// `host:port` of the HTTP gateway; empty turns it off. The default is port 9001 of the API's address.
    package var gatewayAddress: String {
        get { customGatewayAddress ?? defaultGatewayAddress }
        set { customGatewayAddress = newValue == defaultGatewayAddress ? nil : newValue }
    }
    private var customGatewayAddress: String?
    private var defaultGatewayAddress: String {
        HostPort(host: HostPort(grpcAddress)?.host ?? "127.0.0.1", port: 9001).description
    }
    /// `host:port` of the event bus for its clients.
    package var eventsAddress: String
    /// `host:port` of the event bus for other nodes.
    package var eventsClusterAddress: String
    /// `host:port` of the event bus's monitoring; empty is off.
    package var eventsHTTPAddress: String
    /// Where CNI plugins are looked for, first match wins; empty means the usual places.
    package var cniBinPaths: [String] = []
    /// Paths of runtimes that apps may name. Others are named without a path, so that containerd finds them: a path can be
    /// any program of the host.
    package var allowedRuntimes: [String] = []
    /// Directories of this host that apps of the role `deploy` may mount.
    package var allowedMounts: [String] = []
    /// Containers may use the API and the gossip of nodes: with either they can run anything on any node.
    package var containerAccess = false
    /// Whether containers may reach the cloud's metadata service (169.254.0.0/16).
    package var metadataAccess = false
    /// Users of this group of the host may do what root may; empty for none.
    package var adminGroup = ""
    /// Another domain in which the names of containers are found, beside `stellar`; empty for none.
    package var domain = ""
    /// The nameserver may have records in domains of others, such as `db.example.com`: containers then get them instead of the
    /// real ones.
    package var foreignRecords = false
    /// How long one run of a CNI plugin may take.
    package var cniTimeout = Duration.seconds(20)
    /// Networks (CIDR) whose questions the nameserver answers, beside those of this node's containers and of the host.
    package var nameserverClients: [String] = []
    /// Where mirrors and certificates of registries are configured, in containerd's `certs.d` layout; a flag only, as the
    /// file of the original has no member for it. Empty means containerd's own place.
    package var registryHostsDirectories: [String] = []
    /// The gossip profile.
    package var connectionType = ConnectionType.local
    /// `host:port` gossip listens on.
    package var clusterAddress: String
    /// `host:port` other nodes reach this one's gossip on.
    package var advertiseAddress: String
    /// Log everything.
    package var debug = false
    /// The lowest level that is logged. ``debug`` overrides it.
    package var logLevel = LogLevel.info
    /// How messages are written.
    package var logFormat = LogFormat.text
    /// `host[:port]` of nodes to join; names are resolved again at each try.
    package var peers: [String] = []
    /// Only nodes with the same cluster name accept each other's gossip: memberlist's label, at most 255 bytes.
    package var clusterName = ""
    /// The first key of gossip, in base64 or hexadecimal, or the path of a file with it; empty is no encryption. A keyring
    /// that is there already (``keyringPath``) counts more.
    package var gossipKey = ""
    /// Who may use the cluster. It counts when the node starts for the first time.
    package var security = Security.cluster
    /// How this node admits hosts to the cluster.
    package var admission = Admission.window
    /// With it, a cluster admits this host at once; or the path of a file with it.
    package var joinToken = ""
    /// What is cut into one subnet per node.
    package var subnet = "172.16.0.0/12"
    /// How packets come from the containers of one node to those of another; the same on all nodes.
    package var overlay = OverlayKind.routes
    /// The UDP port of ``OverlayKind/vxlan``; the one that IANA gave to VXLAN (RFC 7348).
    package var vxlanPort = 4789
    /// The number of the cluster's network on that port. Docker begins at 4096 and others at 1: no other program is likely to
    /// have chosen this one, "STL" in ASCII.
    package var vxlanID = 0x53544c
    /// This node's UDP port of ``OverlayKind/wireguard``; the one that its documentation uses.
    package var wireguardPort = 51820
    /// How often the proxy looks at what stands behind it.
    package var proxyHealthcheckInterval = Duration.seconds(5)

    /// The gossip profile: how patient nodes are with each other.
    package enum ConnectionType: String, Sendable, CaseIterable {
        case local, lan, wan
    }

    /// Who may use the cluster.
    package enum Security: String, Sendable, CaseIterable {
        /// Those with a certificate of the cluster, and root on its nodes.
        case cluster
        /// Everyone who reaches it.
        case none
    }

    /// How hosts become nodes, beside tokens and the command `sctl cluster admit`.
    package enum Admission: String, Sendable, CaseIterable {
        /// Without a person, while the admission window is open, if they are in a network that this node is connected to.
        case window
        /// A person admits each one.
        case approve
        /// Only with a token.
        case token
    }

    /// How important a message is.
    package enum LogLevel: String, Sendable, CaseIterable { case debug, info, notice, warning, error }

    /// How messages are written.
    package enum LogFormat: String, Sendable, CaseIterable {
        /// For people.
        case text
        /// An object on each line.
        case json
    }

    /// The ways between nodes.
    package enum OverlayKind: String, Sendable, CaseIterable {
        /// Static routes: for nodes that share a link.
        case routes
        /// Packets in UDP: for nodes anywhere.
        case vxlan
        /// Encrypted packets in UDP.
        case wireguard
    }

    /// What 24 bits hold.
    static let vxlanIDs = 1...0xff_ffff

    /// The default port of the API.
    package static let defaultPort = 9000
    /// The default port of gossip.
    package static let defaultGossipPort = 7946

    /// The defaults on a host.
    ///
    /// - Parameters:
    ///   - hostName: Becomes the node's id.
    ///   - address: The address the others reach this host on; see ``AddressDetection``.
    package init(hostName: String, address: String) {
        nodeID = hostName
        grpcAddress = "\(address):\(Self.defaultPort)"
        eventsAddress = "\(address):4222"
        eventsClusterAddress = "\(address):5222"
        eventsHTTPAddress = "\(address):4322"
        clusterAddress = "\(address):\(Self.defaultGossipPort)"
        advertiseAddress = "\(address):\(Self.defaultGossipPort)"
    }

    /// Where the API listens for programs of this host.
    package var socketPath: String { "\(stateDirectory)/stellar.sock" }

    /// Where the HTTP gateway listens for the tunnels of `sctl dashboard`.
    var gatewaySocketPath: String { "\(stateDirectory)/gateway.sock" }

    /// The gossip keys, which change while the daemon runs.
    package var keyringPath: String { "\(dataDirectory)/gossip-keys.json" }

    /// The certificate of this node, and the authority of the cluster.
    package var identityPath: String { "\(dataDirectory)/pki" }

    /// The nodes that were known once, by which a node finds the cluster again.
    package var knownPeersPath: String { "\(dataDirectory)/known-peers" }

    /// `host:port` that other nodes reach the API on: where it listens, unless that is every address of the host, or the
    /// address that gossip has behind a NAT.
    package var announcedAddress: String {
        guard let api = HostPort(grpcAddress), let advertised = HostPort(advertiseAddress) else { return grpcAddress }
        let isTranslated = api.host == HostPort(clusterAddress)?.host
        guard api.isEveryAddress || isTranslated else { return grpcAddress }
        return HostPort(host: advertised.host, port: api.port).description
    }
}
