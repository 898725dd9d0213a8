import ArgumentParser
import Logging
import StellarDaemon

/// `stellar server`: runs the daemon.
struct Server: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run the daemon until SIGTERM or SIGINT.",
        discussion: """
            Flags override the configuration file. Containers keep running when the daemon stops. To drain and stop them first, \
            send SIGUSR1. Certificate files are reloaded when they change, and on SIGHUP.
            """
    )

    @ParentCommand var parent: Stellar
    @Option(help: "The configuration file (JSON, as 'stellar config' prints it).") var config: String?
    @Option(name: .shortAndLong, help: "This node's name (default: the host name).") var nodeName: String?
    @Option(name: .shortAndLong, help: "Directory for files that must survive a reboot (default: /var/lib/stellar).")
    var dataDir: String?
    @Option(name: .shortAndLong, help: "Directory for files that must not (default: /run/stellar).") var stateDir:
        String?
    @Option(help: "The bridge of the containers (default: stellar0).") var bridge: String?
    @Option(name: .shortAndLong, help: "Host of the API (default: the bind address).") var agentAddr: String?
    @Option(name: [.customShort("p"), .long], help: "Port of the API (default: 9000).") var agentPort: Int?
    @Option(name: .shortAndLong, help: "containerd's socket (or the configuration file).") var containerdAddr: String?
    @Option(help: "containerd's namespace (default: default).") var namespace: String?
    @Option(help: "The network of all containers; each node gets a part of it (default: 172.16.0.0/12).") var subnet:
        String?
    @Option(
        help:
            """
            Connects containers of different nodes: routes (default; nodes share a link), vxlan, or wireguard (encrypted); the \
            same on all nodes.
            """
    )
    var overlay: String?
    @Option(help: "UDP port of vxlan (default: 4789).") var vxlanPort: Int?
    @Option(name: .customLong("vxlan-id"), help: "The network's number in vxlan (default: 5461068).") var vxlanID: Int?
    @Option(name: .customLong("wireguard-port"), help: "This node's UDP port of wireguard (default: 51820).")
    var wireguardPort: Int?
    @Option(name: [.customShort("t"), .long], help: "Gossip profile: local (default), lan or wan.")
    var connectionType: String?
    @Option(help: "Address that gossip listens on (default: detected).") var bindAddr: String?
    @Option(help: "Address that other nodes reach this one on, as behind a NAT (default: the bind address).")
    var advertiseAddr: String?
    @Option(help: "Port that gossip listens on (default: 7946).") var bindPort: Int?
    @Option(help: "Port that other nodes reach gossip on (default: the bind port).") var advertisePort: Int?
    @Option(name: .customLong("proxy-http-port"), help: "The proxy's port.") var proxyHTTPPort: Int?
    @Option(name: .customLong("proxy-https-port"), help: "The proxy's TLS port.") var proxyHTTPSPort: Int?
    @Option(
        help: ArgumentHelp(
            "Address range of a CDN or load balancer in front of the proxy, whose X-Forwarded headers are trusted. Repeatable.",
            valueName: "cidr"
        )
    )
    var proxyTrustedRange: [String] = []
    @Option(name: .customLong("proxy-tls-email"), help: "The address that certificates are ordered with.")
    var proxyTLSEmail: String?
    @Option(
        name: .customLong("proxy-acme-directory"),
        help: "URL of the authority that certificates are ordered from (default: Let's Encrypt)."
    )
    var proxyACMEDirectory: String?
    @Option(
        name: .customLong("proxy-acme-roots"),
        help: "PEM file that the authority's own certificate is verified with (default: the host's)."
    )
    var proxyACMERoots: String?
    @Option(
        name: .customLong("proxy-acme-account"),
        help: "KEYID:KEY for an authority that knows its customers, or a file with it."
    )
    var proxyACMEAccount: String?
    @Option(help: "How long `sctl proxy list` waits for a replica (5s).") var proxyHealthcheckInterval: String?
    @Option(help: "host:port of the resolvers for other names, with commas between them (default: the host's).")
    var upstreamDNSAddr: String?
    @Option(help: "HOST[:PORT] of a node to join; tried for ever, names resolved again each time; may be repeated.")
    var peer: [String] = []
    @Option(help: "Only nodes with the same cluster name accept each other's gossip (default: none).")
    var clusterName: String?
    @Option(help: "Encrypt gossip: 16, 24 or 32 bytes in base64 or hexadecimal, or a file. See: sctl cluster keys.")
    var gossipKey: String?
    @Flag(help: "Admit everyone who reaches the API, and do not encrypt gossip: for networks that you trust.")
    var insecure = false
    @Option(help: "A token that admits this host to a cluster, or a file with it (env: STELLAR_JOIN).") var join:
        String?
    @Option(help: "How this node admits hosts: window (default), approve or token. See: sctl cluster admission.")
    var admission: String?
    @Option(help: "KEY=VALUE for placement; may be repeated.") var label: [String] = []
    @Option(help: "A directory of CNI plugins, instead of the usual ones; may be repeated.")
    var cniBinPath: [String] = []
    @Option(help: "The path of a runtime that apps may use; may be repeated. Names need no permission.")
    var allowedRuntime: [String] = []
    @Option(help: "A directory of this host that apps of the role deploy may mount; may be repeated.")
    var allowedMount: [String] = []
    @Flag(help: "Let containers use the API and the gossip of nodes: they can then run anything on any node.")
    var containerAccess = false
    @Flag(help: "Let containers reach the cloud's metadata service (169.254.169.254) and its credentials.")
    var metadataAccess = false
    @Option(help: "A group of this host whose users may do what root may, as with Docker's group.")
    var adminGroup: String?
    @Option(help: "Another domain in which the names of containers are found, beside stellar.")
    var domain: String?
    @Flag(help: "Let the nameserver have records in domains of others, such as db.example.com.")
    var foreignRecords = false
    @Option(help: "How long a CNI plugin may take (a duration, default: 20s).") var cniTimeout: String?
    @Option(help: "A network (CIDR) beside this node's containers that can use the nameserver; may be repeated.")
    var dnsClient: [String] = []
    @Option(help: "A directory of containerd's hosts.toml files (default: /etc/containerd/certs.d); may be repeated.")
    var registryHostsDir: [String] = []
    @Option(name: .customLong("tls-cert"), help: "The API's certificate (PEM).") var tlsCertificate: String?
    @Option(help: "The API's private key (PEM).") var tlsKey: String?
    @Option(
        name: .customLong("tls-client-ca"),
        help: "Serve only clients with a certificate of one of these authorities (PEM)."
    )
    var tlsClientCA: String?

    @Option(help: "The lowest level to log: debug, info (default), notice, warning or error.") var logLevel: String?
    @Option(help: "How it is logged: text (default) or json, an object on each line.") var logFormat: String?

    func run() async throws {
        do {
            let settings = try DefaultConfiguration.load(file: config, flags: flags)
            let logger = Logger(label: "stellar") { StandardErrorLog(label: $0, settings) }
            try await Daemon(settings, logger: logger).run()
        } catch {
            StandardErrorLog.fatal("\(error)")
            throw ExitCode(ExitStatus(of: error).rawValue)
        }
    }

    var flags: ServerFlags {
        var flags = ServerFlags()
        (flags.nodeName, flags.dataDirectory, flags.stateDirectory) = (nodeName, dataDir, stateDir)
        (flags.bridge, flags.agentAddress, flags.agentPort) = (bridge, agentAddr, agentPort)
        (flags.containerdAddress, flags.namespace, flags.subnet) = (containerdAddr, namespace, subnet)
        (flags.connectionType, flags.bindAddress, flags.bindPort) = (connectionType, bindAddr, bindPort)
        (flags.advertiseAddress, flags.advertisePort) = (advertiseAddr, advertisePort)
        (flags.proxyHTTPPort, flags.proxyHTTPSPort, flags.proxyTLSEmail) = (
            proxyHTTPPort, proxyHTTPSPort, proxyTLSEmail
        )
        (flags.proxyACMEDirectory, flags.proxyACMERoots, flags.proxyACMEAccount) = (
            proxyACMEDirectory, proxyACMERoots, proxyACMEAccount
        )
        flags.proxyTrustedRanges = proxyTrustedRange
        (flags.proxyHealthcheckInterval, flags.upstreamDNSAddress) = (proxyHealthcheckInterval, upstreamDNSAddr)
        (flags.peers, flags.labels, flags.cniBinPaths) = (peer, label, cniBinPath)
        (flags.allowedRuntimes, flags.allowedMounts, flags.domain) = (allowedRuntime, allowedMount, domain)
        (flags.registryHostsDirectories, flags.cniTimeout, flags.nameserverClients) = (
            registryHostsDir, cniTimeout, dnsClient
        )
        (flags.overlay, flags.vxlanPort, flags.vxlanID) = (overlay, vxlanPort, vxlanID)
        flags.wireguardPort = wireguardPort
        (flags.clusterName, flags.gossipKey) = (clusterName, gossipKey)
        (flags.tlsCertificate, flags.tlsKey, flags.tlsClientCA) = (tlsCertificate, tlsKey, tlsClientCA)
        (flags.isInsecure, flags.admission, flags.joinToken) = (insecure, admission, join)
        (flags.containerAccess, flags.foreignRecords) = (containerAccess, foreignRecords)
        flags.metadataAccess = metadataAccess
        flags.adminGroup = adminGroup
        (flags.debug, flags.logLevel, flags.logFormat) = (parent.debug, logLevel, logFormat)
        return flags
    }
}
