import NIOCore
import StellarCore
import StellarGossip
import StellarState

extension DaemonConfiguration {
    /// Applies command-line flags.
    ///
    /// As in the original Stellar, gossip listens on the bind address, and the API listens on the agent address or else
    /// the bind address.
    package mutating func apply(_ flags: ServerFlags) throws(ConfigurationError) {
        var problems: [String] = []
        set(flags.nodeName, \.nodeID)
        set(flags.dataDirectory, \.dataDirectory)
        set(flags.stateDirectory, \.stateDirectory)
        set(flags.bridge, \.bridge)
        set(flags.containerdAddress, \.containerdAddress)
        set(flags.namespace, \.namespace)
        set(flags.subnet, \.subnet)
        set(flags.vxlanPort, \.vxlanPort)
        set(flags.vxlanID, \.vxlanID)
        set(flags.wireguardPort, \.wireguardPort)
        set(flags.proxyTLSEmail, \.proxyTLSEmail)
        set(flags.proxyACMEDirectory, \.proxyACMEDirectory)
        set(flags.proxyACMERoots, \.proxyACMERoots)
        set(flags.proxyACMEAccount, \.proxyACMEAccount)
        set(flags.proxyHTTPPort, \.proxyHTTPPort)
        set(flags.proxyHTTPSPort, \.proxyHTTPSPort)
        set(flags.tlsCertificate, \.tlsServerCertificate)
        set(flags.tlsKey, \.tlsServerKey)
        set(flags.tlsClientCA, \.tlsServerClientCA)
        set(flags.upstreamDNSAddress, \.upstreamDNSAddress)
        set(flags.domain, \.domain)
        set(flags.clusterName, \.clusterName)
        set(flags.gossipKey, \.gossipKey)
        set(flags.joinToken, \.joinToken)
        if !flags.peers.isEmpty { peers = flags.peers }
        if !flags.cniBinPaths.isEmpty { cniBinPaths = flags.cniBinPaths }
        if !flags.proxyTrustedRanges.isEmpty { proxyTrustedRanges = flags.proxyTrustedRanges }
        if !flags.allowedMounts.isEmpty { allowedMounts = flags.allowedMounts }
        if !flags.allowedRuntimes.isEmpty { allowedRuntimes = flags.allowedRuntimes }
        if !flags.registryHostsDirectories.isEmpty { registryHostsDirectories = flags.registryHostsDirectories }
        if !flags.nameserverClients.isEmpty { nameserverClients = flags.nameserverClients }
        if flags.containerAccess { containerAccess = true }
        if flags.metadataAccess { metadataAccess = true }
        set(flags.adminGroup, \.adminGroup)
        if flags.foreignRecords { foreignRecords = true }
        if flags.isInsecure { security = .none }
        if flags.debug { debug = true }
        problems += flags.labels.filter { !setLabel($0) }.map { "--label: \"\($0)\" is not KEY=VALUE" }
        let choices: [(String, String?, ConfigurationMember.Choice)] = [
            ("--connection-type", flags.connectionType, .connectionType), ("--overlay", flags.overlay, .overlay),
            ("--admission", flags.admission, .admission), ("--log-level", flags.logLevel, .logLevel),
            ("--log-format", flags.logFormat, .logFormat),
        ]
        for (flag, text, choice) in choices {
            if let problem = text.flatMap({ choice.apply($0, to: &self) }) { problems.append("\(flag): \(problem)") }
        }
        for (flag, text, path) in [
            ("--proxy-healthcheck-interval", flags.proxyHealthcheckInterval, \Self.proxyHealthcheckInterval),
            ("--cni-timeout", flags.cniTimeout, \Self.cniTimeout),
        ] {
            guard let text else { continue }
            guard let duration = GoDuration.parse(text), duration > .zero else {
                problems.append("\(flag): \"\(text)\" is not a duration such as 5s or 1m30s")
                continue
            }
            self[keyPath: path] = duration
        }
        Self.replace(&clusterAddress, host: flags.bindAddress, port: flags.bindPort)
        // A node that listens on every address announces the detected one.
        let bound = flags.bindAddress.flatMap { HostPort(host: $0, port: 1).isEveryAddress ? nil : $0 }
        Self.replace(
            &advertiseAddress,
            host: flags.advertiseAddress ?? bound,
            port: flags.advertisePort ?? flags.bindPort
        )
        Self.replace(&grpcAddress, host: flags.agentAddress ?? flags.bindAddress, port: flags.agentPort)
        guard problems.isEmpty else { throw ConfigurationError(problems) }
    }

    /// Sets a node label. Returns false if the text is not `KEY=VALUE`.
    private mutating func setLabel(_ label: String) -> Bool {
        guard let (key, value) = Labels.split(label) else { return false }
        nodeLabels[key] = value
        return true
    }

    /// Checks the configuration before the daemon starts, and reports all problems at once.
    package func validate() throws(ConfigurationError) {
        var problems: [String] = []
        if nodeID.isEmpty { problems.append("NodeID is empty; set it, or use --node-name") }
        if !gatewayAddress.isEmpty, HostPort(gatewayAddress) == nil {
            problems.append("GatewayAddress: \"\(gatewayAddress)\" is not host:port, such as 10.0.1.33:9001")
        }
        if HostPort(grpcAddress) == nil {
            problems.append(
                "GRPCAddress: \"\(grpcAddress)\" is not host:port with a port of 1-65535, such as 10.0.1.33:9000"
            )
        }
        problems += gossipProblems
        for address in upstreamDNSAddress.split(separator: ",").map({ String($0.filter { $0 != " " }) })
        where HostPort(address, defaultPort: 53) == nil {
            problems.append("UpstreamDNSAddr: \"\(address)\" is not host:port, such as 1.1.1.1:53")
        }
        if !domain.isEmpty, !Name.isHostName(domain) {
            problems.append("Domain: \"\(domain)\" is not a domain such as apps.example.com")
        }
        // IFNAMSIZ is 16 with the terminating zero (linux/if.h).
        // The name is part of the names of firewall tables.
        if !Name.isAlias(bridge) || bridge.utf8.count > 15 {
            problems.append(
                "Bridge: \"\(bridge)\" is not an interface name (1-15 letters, digits, hyphens, underscores or dots)"
            )
        }
        do {
            _ = try IPv4Subnet.parse(subnet).nodeSubnets()
        } catch {
            problems.append("Subnet: \(error)")
        }
        for (name, port) in [("VXLANPort", vxlanPort), ("WireGuardPort", wireguardPort)]
        where !(1...65_535).contains(port) { problems.append("\(name): \(port) is not a port (1-65535)") }
        if !Self.vxlanIDs.contains(vxlanID) {
            problems.append("VXLANID: \(vxlanID) is not in \(Self.vxlanIDs.lowerBound)-\(Self.vxlanIDs.upperBound)")
        }
        for text in nameserverClients {
            do {
                _ = try IPv4Subnet.parse(text)
            } catch {
                problems.append("NameserverClients: \(error)")
            }
        }
        for text in proxyTrustedRanges where !text.isCIDRRange {
            problems.append("ProxyTrustedRanges: \"\(text)\" is not a CIDR range such as 10.0.0.0/24 or 2001:db8::/32")
        }
        if !proxyACMEDirectory.isEmpty, !proxyACMEDirectory.hasPrefix("https://") {
            problems.append("ProxyACMEDirectory: \"\(proxyACMEDirectory)\" is not a URL that begins with https://")
        }
        if cniTimeout <= .zero { problems.append("CNITimeout: must be a positive duration, such as 20s") }
        if tlsServerCertificate.isEmpty != tlsServerKey.isEmpty {
            problems.append("TLSServerCertificate and TLSServerKey must be used together; set both or neither")
        }
        if !tlsServerClientCA.isEmpty, tlsServerCertificate.isEmpty {
            problems.append("TLSServerClientCA needs TLSServerCertificate and TLSServerKey; set all three, or none")
        }
        for (name, path) in [("DataDir", dataDirectory), ("StateDir", stateDirectory)] where !path.hasPrefix("/") {
            problems.append("\(name): \"\(path)\" is not an absolute path")
        }
        if socketPath.utf8.count > Self.maximumSocketPathBytes {
            problems.append(
                "StateDir: \"\(stateDirectory)\" is too long: the socket's path has \(socketPath.utf8.count) "
                    + "bytes, and the limit is \(Self.maximumSocketPathBytes)"
            )
        }
        guard problems.isEmpty else { throw ConfigurationError(problems) }
    }

    private var gossipProblems: [String] {
        var problems: [String] = []
        for (name, flag, text) in [
            ("ClusterAddress", "--bind-addr", clusterAddress),
            ("AdvertiseAddress", "--advertise-addr", advertiseAddress),
        ] {
            guard let address = HostPort(text) else {
                problems.append("\(name): \"\(text)\" is not host:port with a port of 1-65535, such as 10.0.1.33:7946")
                continue
            }
            if !address.isNumeric {
                problems.append("\(name): \"\(address.host)\" is not an IP address; fix it, or use \(flag)")
            }
        }
        if let advertised = HostPort(advertiseAddress), advertised.isEveryAddress {
            problems.append(
                "AdvertiseAddress: other nodes cannot reach this one at \(advertised.host); set its address with --advertise-addr"
            )
        }
        for peer in peers where PeerAddress(peer) == nil {
            problems.append("Peers: \"\(peer)\" is not HOST, HOST:PORT, an IPv6 address or [IPv6]:PORT")
        }
        if clusterName.utf8.count > Self.maximumClusterNameBytes {
            problems.append(
                "ClusterName: has \(clusterName.utf8.count) bytes, and the limit is \(Self.maximumClusterNameBytes)"
            )
        }
        return problems
    }

    /// memberlist stores the length of a label in one byte.
    private static let maximumClusterNameBytes = 255

    /// sockaddr_un has room for 108 bytes with the terminating zero (unix(7)).
    private static let maximumSocketPathBytes = 107

    private mutating func set<Value>(_ value: Value?, _ path: WritableKeyPath<DaemonConfiguration, Value>) {
        if let value { self[keyPath: path] = value }
    }

    private static func replace(_ address: inout String, host: String?, port: Int?) {
        guard host != nil || port != nil else { return }
        // Leave an invalid address unchanged; validate() reports it.
        let old = HostPort(address)
        guard let newHost = host ?? old?.host, let newPort = port ?? old?.port else { return }
        address = HostPort(host: newHost, port: newPort).description
    }
}

extension String {
    fileprivate var isCIDRRange: Bool {
        let parts = split(whereSeparator: { $0 == "/" })
        guard parts.count == 2, let length = UInt8(parts[1]), self == "\(parts[0])/\(length)" else { return false }
        switch try? SocketAddress(ipAddress: String(parts[0]), port: 0) {
        case .v4: return length <= 32
        case .v6: return length <= 128 && !contains("%")
        default: return false
        }
    }
}
