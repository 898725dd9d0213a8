import StellarAPI
import StellarCore
import StellarPeers

/// Declares each setting of the daemon. The configuration file, the flags of `stellar server`, the properties of
/// ``DaemonConfiguration`` and `Docs/Reference/Configuration.md` all follow from these declarations.
package struct DaemonSettings: Sendable {
    static let shared = DaemonSettings()
    /// All settings, in the order in which `stellar config` prints them.
    static let all = Mirror(reflecting: shared).children.compactMap { $0.value as? any AnySetting }
    /// Keys that the files of the original Stellar contain, and that have no effect.
    static let ignoredKeys = ["eventsaddress", "eventsclusteraddress", "eventshttpaddress", "proxyhealthcheckinterval"]
    static let ports = 1...65_535

    let nodeID: Setting<String> = Setting(
        "NodeID",
        default: { $0.hostName },
        describedAs: "the host name",
        flag: .visible("node-name", short: "n", value: "name"),
        help: """
            The node's name in the cluster. Do not change it: the node's subnet and containers are recorded under \
            it.
            """
    )
    let nodeLabels = Setting(
        "NodeLabels",
        default: [String: String](),
        flag: .visible("label", value: "key=value"),
        help: "Labels that a service's `placement_preference` can select the node by. `sctl node label` overrides them."
    )
    let grpcAddress: Setting<String> = Setting(
        "GRPCAddress",
        default: { "\($0.hostAddress):\(DaemonConfiguration.defaultPort)" },
        describedAs: "the detected address, port 9000",
        help: """
            The `HOST:PORT` that the gRPC API listens on. Without `--agent-addr`, `--bind-addr` sets the host. \
            `--agent-addr` and `--agent-port` set its parts. `0.0.0.0` includes IPv6.
            """
    )
    let containerdAddress = Setting(
        "ContainerdAddr",
        default: "/run/containerd/containerd.sock",
        flag: .visible("containerd-addr", short: "c", value: "path"),
        help: "The path of containerd's Unix socket."
    )
    let namespace = Setting(
        "Namespace",
        default: "default",
        flag: .hidden("namespace"),
        help: """
            The containerd namespace. The daemon manages every container in it that has Stellar's labels. The \
            environment variable `CONTAINERD_NAMESPACE` changes the default.
            """
    )
    let dataDirectory = Setting(
        "DataDir",
        default: NodeInstallation.defaultDataDirectory,
        flag: .visible("data-dir", short: "d", value: "path"),
        help: "The directory for data that must survive a reboot."
    )
    let stateDirectory = Setting(
        "StateDir",
        default: "/run/stellar",
        flag: .hidden("state-dir", short: "s"),
        help: "The directory for runtime files, such as the API's socket. Its contents must not survive a reboot."
    )
    let bridge = Setting(
        "Bridge",
        default: "stellar0",
        flag: .hidden("bridge"),
        help: "The name of the network bridge that the daemon creates for containers, at most 15 bytes."
    )
    let upstreamDNSAddress = Setting(
        "UpstreamDNSAddr",
        default: "",
        describedAs: "the host's DNS servers, or `1.1.1.1:53` if it has none",
        flag: .hidden("upstream-dns-addr"),
        help: "The DNS servers for names outside the cluster, as a comma-separated list of `HOST[:PORT]`."
    )
    let nameserverClients = Setting(
        "NameserverClients",
        default: [String](),
        flag: .hidden("dns-client"),
        help: "The IPv4 CIDR ranges that may query the nameserver, in addition to the host and its containers."
    )
    let proxyHTTPPort = Setting(
        "ProxyHTTPPort",
        default: 80,
        range: ports,
        flag: .visible("proxy-http-port", value: "port"),
        help: "The proxy's HTTP port. It is open only while an app has an `http` endpoint."
    )
    let proxyHTTPSPort = Setting(
        "ProxyHTTPSPort",
        default: 443,
        range: ports,
        flag: .visible("proxy-https-port", value: "port"),
        help: "The proxy's HTTPS port."
    )
    let proxyTrustedRanges = Setting(
        "ProxyTrustedRanges",
        default: [String](),
        flag: .hidden("proxy-trusted-range"),
        help: """
            The CIDR ranges, IPv4 or IPv6, of CDNs and load balancers whose forwarding headers the proxy trusts.
            """
    )
    let proxyTLSEmail = Setting(
        "ProxyTLSEmail",
        default: "",
        flag: .visible("proxy-tls-email", value: "email"),
        help: "The email address of the ACME account that orders HTTPS certificates."
    )
    let proxyACMEDirectory = Setting(
        "ProxyACMEDirectory",
        default: "",
        describedAs: "Let's Encrypt",
        flag: .hidden("proxy-acme-directory"),
        help: "The `https://` URL of the ACME directory to order certificates from (RFC 8555, section 7.1.1)."
    )
    let proxyACMERoots = Setting(
        "ProxyACMERoots",
        default: "",
        describedAs: "the host's root certificates",
        flag: .hidden("proxy-acme-roots"),
        help: "A PEM file of root certificates that verify the ACME server."
    )
    let proxyACMEAccount = Setting(
        "ProxyACMEAccount",
        default: "",
        flag: .hidden("proxy-acme-account"),
        help: """
            The external account binding, if the ACME server requires one (RFC 8555, section 7.3.4): `KEYID:KEY`, or \
            the path of a file that contains it.
            """
    )
    let gatewayAddress: Setting<String> = Setting(
        "GatewayAddress",
        default: "",
        flag: .visible("gateway-addr", value: "host:port"),
        help: """
            The `HOST:PORT` at which the node serves the HTTP API, metrics and the dashboard, such as `0.0.0.0:9001`. \
            `sctl dashboard` and a published dashboard work without it.
            """
    )
    let cniBinPaths = Setting(
        "CNIBinPaths",
        default: [String](),
        describedAs: "`/opt/containerd/bin`, `/opt/cni/bin`, `/usr/lib/cni`",
        flag: .hidden("cni-bin-path"),
        help: "The directories to search for CNI plugins, in order."
    )
    let allowedRuntimes = Setting(
        "AllowedRuntimes",
        default: [String](),
        flag: .hidden("allowed-runtime"),
        help: """
            The paths that apps may use as their `runtime`. Other paths are refused, because a path could run any \
            binary on the host. Runtimes that are given by name need no permission.
            """
    )
    let allowedMounts = Setting(
        "AllowedMounts",
        default: [String](),
        flag: .hidden("allowed-mount"),
        help: """
            The host directories that the `deploy` role may bind-mount. Their subdirectories are not included. Do \
            not list one directory inside another: an app could replace the inner one with a symbolic link.
            """
    )
    let containerAccess = Setting(
        "ContainerAccess",
        default: false,
        flag: .hidden("container-access"),
        help: "Whether containers may reach the API and gossip ports of nodes. They still need a login."
    )
    let trustedInterfaces = Setting(
        "TrustedInterfaces",
        default: [String](),
        flag: .hidden("trusted-interface"),
        help: """
            Bridges and VPN interfaces to exempt from the containers' firewall, such as `incusbr0` or `tailscale0`. \
            Containers can then connect to hosts on these interfaces. If your own FORWARD rules allow it, those \
            hosts can connect to any container port, even an unpublished one on an internal network.
            """
    )
    let metadataAccess = Setting(
        "MetadataAccess",
        default: false,
        flag: .hidden("metadata-access"),
        help: """
            Whether containers may reach link-local addresses (169.254.0.0/16). These include the cloud's metadata \
            service and the credentials that it serves.
            """
    )
    let adminGroup = Setting(
        "AdminGroup",
        default: "",
        flag: .visible("admin-group", value: "group"),
        help: """
            A group on the host whose members get the `admin` role and can use `sctl` without `sudo`. As with \
            Docker's group, they can become root.
            """
    )
    let domain = Setting(
        "Domain",
        default: "",
        flag: .hidden("domain"),
        help: """
            An additional DNS domain for services, besides `stellar`. With `apps.example.com`, the name \
            `shop.redis.apps.example.com` also resolves. Use the same value on all nodes.
            """
    )
    let foreignRecords = Setting(
        "ForeignRecords",
        default: false,
        flag: .hidden("foreign-records"),
        help: """
            Whether `sctl nameserver create` accepts names in external domains, such as `db.example.com`. Containers \
            then get those records instead of the public ones.
            """
    )
    let cniTimeout = Setting(
        "CNITimeout",
        default: Duration.seconds(20),
        flag: .hidden("cni-timeout"),
        help: "The timeout for one run of a CNI plugin."
    )
    let connectionType = Setting(
        "ConnectionType",
        default: DaemonConfiguration.ConnectionType.local,
        flag: .visible("connection-type", short: "t", value: "profile"),
        help: """
            The gossip timing profile: `local`, `lan` or `wan`, from the shortest timeouts to the longest. You do not \
            need to set it, because every profile extends its timeouts by the measured round trip to each node.
            """
    )
    let clusterAddress: Setting<String> = Setting(
        "ClusterAddress",
        default: { "\($0.hostAddress):\(DaemonConfiguration.defaultGossipPort)" },
        describedAs: "the detected address, port 7946",
        help: """
            The `IP:PORT` that gossip listens on, with TCP and UDP. `--bind-addr` and `--bind-port` set its parts.
            """
    )
    let advertiseAddress: Setting<String> = Setting(
        "AdvertiseAddress",
        default: { "\($0.hostAddress):\(DaemonConfiguration.defaultGossipPort)" },
        describedAs: "the detected address, port 7946",
        help: """
            The `IP:PORT` at which other nodes reach this node's gossip. Behind NAT, use the external address and \
            port. `--bind-addr` and `--bind-port` also set it, but `ClusterAddress` in the file does not. \
            `--advertise-addr` and `--advertise-port` set its parts.
            """
    )
    let publicAddress = Setting(
        "PublicAddress",
        default: "",
        describedAs: "detected",
        flag: .visible("public-addr", value: "address"),
        help: """
            The IP address or DNS name at which visitors, clients and distant nodes reach this node, or `none` if \
            they cannot. A name is resolved again every minute.
            """
    )
    /// Whether to log debug messages. Overrides `LogLevel`.
    package let debug = Setting("Debug", default: false, help: nil)
    let peers = Setting(
        "Peers",
        default: [String](),
        flag: .visible("peer", value: "address"),
        help: """
            The nodes to join, as `HOST[:PORT]`. The daemon retries indefinitely, and resolves host names on each \
            attempt. After the first join, the node remembers the other members, and no longer needs these peers.
            """
    )
    let subnet = Setting(
        "Subnet",
        default: "172.16.0.0/12",
        flag: .visible("subnet", value: "cidr"),
        help: """
            The IPv4 range for containers. It is divided into 1024 subnets, one per node. Use the same value on all \
            nodes. If you change it, the node gets a new subnet and its containers restart.
            """
    )
    let clusterName = Setting(
        "ClusterName",
        default: "",
        flag: .hidden("cluster-name"),
        help: "A name of at most 255 bytes. Nodes ignore gossip from nodes that have a different cluster name."
    )
    let admission = Setting(
        "Admission",
        default: AdmissionPolicy.window,
        flag: .hidden("admission"),
        help: """
            How this node admits new nodes. `window` admits hosts on directly connected networks automatically while \
            the admission window is open. `approve` requires `sctl cluster admit` or a join token. `token` requires \
            a join token.
            """
    )
    let mayCreateCluster = Setting(
        "MayCreateCluster",
        default: true,
        flag: .hidden("may-create-cluster"),
        help: """
            Whether the daemon may create a cluster if its data directory has none. The installer turns this off once the \
            node runs, so that a disk that is not mounted does not lead to an empty cluster.
            """
    )
    let joinToken = Setting(
        "JoinToken",
        default: "",
        flag: .visible("join", value: "token"),
        help: """
            A token that lets this host join a cluster without approval, or the path of a file that contains it. The \
            environment variable `STELLAR_JOIN` also sets it.
            """
    )
    let peerCredential = Setting(
        "PeerCredential",
        default: "",
        help: """
            The public key record of a node that joined while this one was cut off, so that this one trusts it. \
            `sctl node add` sets it and removes it again.
            """
    )
    let configuredOverlay: Setting<DaemonConfiguration.OverlayKind?> = Setting(
        "Overlay",
        default: nil,
        describedAs: "the cluster's overlay",
        flag: .visible("overlay", value: "overlay"),
        help: """
            How nodes reach each other: `wireguard`, which works on any network and encrypts the traffic, or `routes`, \
            which is unencrypted and needs hosts on the same link. A new cluster uses `wireguard`, unless its first \
            host has no WireGuard. A node remembers the value, which must be the same on all nodes.
            """
    )
    let wireguardPort = Setting(
        "WireGuardPort",
        default: ClusterListener.defaultWireGuardPort,
        range: ports,
        flag: .hidden("wireguard-port"),
        help: """
            This node's UDP port for the `wireguard` overlay. It must be open between the nodes. `sctl node add` \
            copies it.
            """
    )
    let logLevel = Setting(
        "LogLevel",
        default: DaemonConfiguration.LogLevel.info,
        flag: .visible("log-level", value: "level"),
        help: "The lowest level to log: `debug`, `info`, `notice`, `warning` or `error`."
    )
    let logFormat = Setting(
        "LogFormat",
        default: DaemonConfiguration.LogFormat.text,
        flag: .hidden("log-format"),
        help: """
            The log format: `text`, or `json` for one object per line with `time`, `level`, `part`, `message` and \
            the message's metadata.
            """
    )
    let registryHostsDirectories = Setting(
        "RegistryHostsDirs",
        default: [String](),
        describedAs: "`/etc/containerd/certs.d`",
        flag: .hidden("registry-hosts-dir"),
        help: "The directories that configure registry mirrors and certificates, in containerd's `certs.d` layout."
    )
}
