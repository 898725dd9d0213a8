import ArgumentParser
import Logging
import StellarDaemon
import StellarSystem

/// `stellar server`: runs the daemon.
struct Server: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run the Stellar daemon.",
        discussion: """
            Flags override the configuration file. SIGTERM or SIGINT stops the daemon and leaves containers running. \
            To drain and stop the containers first, send SIGUSR1. Certificate files are reloaded when they change, \
            and on SIGHUP.

            Only the common flags are listed here. To see all of them, run 'stellar server --help-hidden'.

            EXAMPLES:
              stellar server                             # Create a cluster
              stellar server --peer 10.0.1.33            # Join a cluster
              stellar server --config /etc/stellar.json  # Use a configuration file
            """
    )

    @ParentCommand var parent: Stellar
    @Option(help: ArgumentHelp("The JSON configuration file. To create one, use 'stellar config'.", valueName: "file"))
    var config: String?
    @Option(name: .shortAndLong, help: ArgumentHelp("This node's name. (default: the host name)", valueName: "name"))
    var nodeName: String?
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp("The directory for persistent data. (default: /var/lib/stellar)", valueName: "path")
    )
    var dataDir: String?
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "The directory for runtime state that must not survive a reboot. (default: /run/stellar)",
            valueName: "path"
        )
    )
    var stateDir: String?
    @Option(help: ArgumentHelp("The network bridge for containers. (default: stellar0)", valueName: "name"))
    var bridge: String?
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp("The address that the API listens on. (default: the bind address)", valueName: "address")
    )
    var agentAddr: String?
    @Option(
        name: [.customShort("p"), .long],
        help: ArgumentHelp("The port that the API listens on. (default: 9000)", valueName: "port")
    )
    var agentPort: Int?
    @Option(
        name: .shortAndLong,
        help: ArgumentHelp(
            "The containerd socket, or a Stellar configuration file. (default: /run/containerd/containerd.sock)",
            valueName: "path"
        )
    )
    var containerdAddr: String?
    @Option(help: "The containerd namespace. (default: default)") var namespace: String?
    @Option(
        help: ArgumentHelp(
            "The IP range for all containers. Each node gets a subnet from it. (default: 172.16.0.0/12)",
            valueName: "cidr"
        )
    )
    var subnet: String?
    @Option(
        help: ArgumentHelp(
            "How to connect containers on different nodes: routes (if the nodes share a link), vxlan, or "
                + "wireguard (encrypted). Must be the same on all nodes. (default: routes)"
        )
    )
    var overlay: String?
    @Option(help: ArgumentHelp("The UDP port for VXLAN. (default: 4789)", valueName: "port")) var vxlanPort: Int?
    @Option(
        name: .customLong("vxlan-id"),
        help: ArgumentHelp("The VXLAN network identifier. (default: 5461068)", valueName: "id")
    )
    var vxlanID: Int?
    @Option(
        name: .customLong("wireguard-port"),
        help: ArgumentHelp("This node's UDP port for WireGuard. (default: 51820)", valueName: "port")
    )
    var wireguardPort: Int?
    @Option(
        name: [.customShort("t"), .long],
        help: ArgumentHelp(
            "The gossip timeout profile: local, lan or wan. Use the same on all nodes. (default: local)",
            valueName: "profile"
        )
    )
    var connectionType: String?
    @Option(help: ArgumentHelp("The address that gossip listens on. (default: detected)", valueName: "address"))
    var bindAddr: String?
    @Option(
        help: ArgumentHelp(
            "The address that other nodes use to reach this node, such as its public address behind NAT. "
                + "(default: the bind address)",
            valueName: "address"
        )
    )
    var advertiseAddr: String?
    @Option(help: ArgumentHelp("The port that gossip listens on. (default: 7946)", valueName: "port"))
    var bindPort: Int?
    @Option(
        help: ArgumentHelp("The gossip port that other nodes connect to. (default: the bind port)", valueName: "port")
    )
    var advertisePort: Int?
    @Option(
        name: .customLong("proxy-http-port"),
        help: ArgumentHelp("The proxy's HTTP port. (default: 80)", valueName: "port")
    )
    var proxyHTTPPort: Int?
    @Option(
        name: .customLong("proxy-https-port"),
        help: ArgumentHelp("The proxy's HTTPS port. (default: 443)", valueName: "port")
    )
    var proxyHTTPSPort: Int?
    @Option(
        help: ArgumentHelp(
            "Trust X-Forwarded headers from this IP range, such as that of a CDN or load balancer. Can be repeated.",
            valueName: "cidr"
        )
    )
    var proxyTrustedRange: [String] = []
    @Option(
        name: .customLong("proxy-tls-email"),
        help: ArgumentHelp("The email address for the ACME account.", valueName: "email")
    )
    var proxyTLSEmail: String?
    @Option(
        name: .customLong("proxy-acme-directory"),
        help: ArgumentHelp(
            "The directory URL of the ACME certificate authority. (default: Let's Encrypt)",
            valueName: "url"
        )
    )
    var proxyACMEDirectory: String?
    @Option(
        name: .customLong("proxy-acme-roots"),
        help: ArgumentHelp(
            "The CA certificates (PEM) for verifying the ACME server. (default: the system's)",
            valueName: "file"
        )
    )
    var proxyACMERoots: String?
    @Option(
        name: .customLong("proxy-acme-account"),
        help: ArgumentHelp(
            "The ACME external account binding: KEYID:KEY, or a file that contains it.",
            valueName: "credentials"
        )
    )
    var proxyACMEAccount: String?
    @Option(
        help: ArgumentHelp(
            "How long 'sctl proxy list' waits for a replica to respond. (default: 5s)",
            valueName: "duration"
        )
    )
    var proxyHealthcheckInterval: String?
    @Option(
        help: ArgumentHelp(
            "Comma-separated DNS servers (HOST:PORT) for names outside the cluster. (default: the host's resolvers)",
            valueName: "addresses"
        )
    )
    var upstreamDNSAddr: String?
    @Option(
        help: ArgumentHelp(
            "A node to join: HOST[:PORT]. The daemon retries indefinitely, and resolves the name on each "
                + "attempt. Can be repeated.",
            valueName: "address"
        )
    )
    var peer: [String] = []
    @Option(
        help: ArgumentHelp(
            "Accept gossip only from nodes with the same cluster name. (default: none)",
            valueName: "name"
        )
    )
    var clusterName: String?
    @Option(
        help: ArgumentHelp(
            "The gossip encryption key: 16, 24 or 32 bytes in base64 or hexadecimal, or a file that contains "
                + "it.",
            valueName: "key"
        )
    )
    var gossipKey: String?
    @Flag(
        help: ArgumentHelp(
            "Turn off API authentication and gossip encryption. Anyone who can reach the API gets full "
                + "control, so use this only on a trusted network."
        )
    )
    var insecure = false
    @Option(help: ArgumentHelp("A join token, or a file that contains one. (env: STELLAR_JOIN)", valueName: "token"))
    var join: String?
    @Option(
        help: ArgumentHelp(
            "How this node admits new hosts: window, approve (ignore the admission window) or token (tokens "
                + "only). See 'sctl cluster admission'. (default: window)",
            valueName: "mode"
        )
    )
    var admission: String?
    @Option(help: ArgumentHelp("A node label for placement constraints. Can be repeated.", valueName: "key=value"))
    var label: [String] = []
    @Option(
        help: ArgumentHelp(
            "A directory of CNI plugins. Can be repeated. (default: /opt/cni/bin, /usr/lib/cni and others)",
            valueName: "path"
        )
    )
    var cniBinPath: [String] = []
    @Option(
        help: ArgumentHelp(
            "Allow apps to use the container runtime at this path. Runtimes that are given by name are always "
                + "allowed. Can be repeated.",
            valueName: "path"
        )
    )
    var allowedRuntime: [String] = []
    @Option(
        help: ArgumentHelp(
            "Allow users with the deploy role to bind-mount exactly this directory. Can be repeated.",
            valueName: "path"
        )
    )
    var allowedMount: [String] = []
    @Flag(
        help: "Let containers reach the nodes' API and gossip ports. They still need a login, except with --insecure."
    )
    var containerAccess = false
    @Flag(help: "Let containers reach the cloud's metadata service (169.254.169.254) and its credentials.")
    var metadataAccess = false
    @Option(
        help: ArgumentHelp(
            "Give the members of this Unix group the admin role, like Docker's docker group.",
            valueName: "group"
        )
    )
    var adminGroup: String?
    @Option(help: "An additional DNS domain for services and replicas, besides .stellar.")
    var domain: String?
    @Flag(help: "Allow DNS records in public domains, such as db.example.com.")
    var foreignRecords = false
    @Option(help: ArgumentHelp("The timeout for a CNI plugin. (default: 20s)", valueName: "duration"))
    var cniTimeout: String?
    @Option(
        help: ArgumentHelp(
            "Let this network use the nameserver, in addition to this node's containers. Can be repeated.",
            valueName: "cidr"
        )
    )
    var dnsClient: [String] = []
    @Option(
        help: ArgumentHelp(
            "A directory of containerd hosts.toml files. Can be repeated. (default: /etc/containerd/certs.d)",
            valueName: "path"
        )
    )
    var registryHostsDir: [String] = []
    @Option(name: .customLong("tls-cert"), help: ArgumentHelp("The API's TLS certificate (PEM).", valueName: "file"))
    var tlsCertificate: String?
    @Option(help: ArgumentHelp("The private key (PEM) for --tls-cert.", valueName: "file")) var tlsKey: String?
    @Option(
        name: .customLong("tls-client-ca"),
        help: ArgumentHelp("Require a client certificate from one of these CAs (PEM).", valueName: "file")
    )
    var tlsClientCA: String?

    @Option(
        help: ArgumentHelp(
            "The lowest level to log: debug, info, notice, warning or error. (default: info)",
            valueName: "level"
        )
    )
    var logLevel: String?
    @Option(
        help: ArgumentHelp("The log format: text, or json (one object per line). (default: text)", valueName: "format")
    )
    var logFormat: String?

    func run() async throws {
        do {
            var settings = try DefaultConfiguration.load(file: config, flags: flags.arguments)
            if parent.debug { settings.debug = true }
            let logger = Logger(label: "stellar") { StandardErrorLog(label: $0, settings) }
            try await Daemon(settings, logger: logger).run()
        } catch {
            StandardErrorLog.fatal("\(error)")
            throw ExitCode(DaemonExitStatus(of: error).rawValue)
        }
    }
}
