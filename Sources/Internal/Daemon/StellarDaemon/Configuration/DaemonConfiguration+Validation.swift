import NIOCore
import StellarCore
import StellarGossip
import StellarPeers
import StellarState
import StellarSystem

extension DaemonConfiguration {
    /// Checks the configuration before the daemon starts, and reports all problems at once.
    package func validate() throws(ConfigurationError) {
        var problems: [String] = []
        if self.nodeID.isEmpty { problems.append("NodeID is empty; set it, or use --node-name") }
        if !self.gatewayAddress.isEmpty, HostPort(self.gatewayAddress) == nil {
            problems.append("GatewayAddress: \"\(self.gatewayAddress)\" is not host:port, such as 10.0.1.33:9001")
        }
        if HostPort(self.grpcAddress) == nil {
            problems.append(
                "GRPCAddress: \"\(self.grpcAddress)\" is not host:port with a port of 1-65535, such as 10.0.1.33:9000"
            )
        }
        problems += gossipProblems
        if self.proxyHTTPPort == self.proxyHTTPSPort { problems.append("ProxyHTTPPort and ProxyHTTPSPort must differ") }
        for address in self.upstreamDNSAddress.split(separator: ",").map({ String($0.filter { $0 != " " }) })
        where HostPort(address, defaultPort: 53) == nil {
            problems.append("UpstreamDNSAddr: \"\(address)\" is not host:port, such as 1.1.1.1:53")
        }
        if !self.domain.isEmpty, !Name.isHostName(self.domain) {
            problems.append("Domain: \"\(self.domain)\" is not a domain such as apps.example.com")
        }
        // IFNAMSIZ is 16 with the terminating zero (linux/if.h).
        // The name is part of the names of firewall tables.
        let interfaces = [("Bridge", self.bridge)] + self.trustedInterfaces.map { ("TrustedInterfaces", $0) }
        for (key, name) in interfaces where !Name.isAlias(name) || name.utf8.count > 15 {
            problems.append(
                "\(key): \"\(name)\" is not an interface name (1-15 letters, digits, hyphens, underscores or dots)"
            )
        }
        do {
            _ = try IPv4Subnet.parse(self.subnet).nodeSubnets()
        } catch {
            problems.append("Subnet: \(error)")
        }
        for text in self.nameserverClients {
            do {
                _ = try IPv4Subnet.parse(text)
            } catch {
                problems.append("NameserverClients: \(error)")
            }
        }
        for text in self.proxyTrustedRanges where !text.isCIDRRange {
            problems.append("ProxyTrustedRanges: \"\(text)\" is not a CIDR range such as 10.0.0.0/24 or 2001:db8::/32")
        }
        if !self.proxyACMEDirectory.isEmpty, !self.proxyACMEDirectory.hasPrefix("https://") {
            problems.append("ProxyACMEDirectory: \"\(self.proxyACMEDirectory)\" is not a URL that begins with https://")
        }
        for (name, path) in [("DataDir", self.dataDirectory), ("StateDir", self.stateDirectory)]
        where !path.hasPrefix("/") {
            problems.append("\(name): \"\(path)\" is not an absolute path")
        }
        if socketPath.utf8.count > Self.maximumSocketPathBytes {
            problems.append(
                "StateDir: \"\(self.stateDirectory)\" is too long: the socket's path has \(socketPath.utf8.count) "
                    + "bytes, and the limit is \(Self.maximumSocketPathBytes)"
            )
        }
        guard problems.isEmpty else { throw ConfigurationError(problems) }
    }

    private var gossipProblems: [String] {
        var problems: [String] = []
        for (name, flag, text) in [
            ("ClusterAddress", "--bind-addr", self.clusterAddress),
            ("AdvertiseAddress", "--advertise-addr", self.advertiseAddress),
        ] {
            guard let address = HostPort(text) else {
                problems.append("\(name): \"\(text)\" is not host:port with a port of 1-65535, such as 10.0.1.33:7946")
                continue
            }
            if !address.isNumeric {
                problems.append("\(name): \"\(address.host)\" is not an IP address; fix it, or use \(flag)")
            }
        }
        if let advertised = HostPort(self.advertiseAddress), advertised.isEveryAddress {
            problems.append(
                "AdvertiseAddress: other nodes cannot reach this one at \(advertised.host); set its address with --advertise-addr"
            )
        }
        if AddressPolicy.Public(self.publicAddress) == nil {
            problems.append("PublicAddress: \"\(self.publicAddress)\" is not an IP address, a DNS name or none")
        }
        for peer in self.peers where PeerAddress(peer) == nil {
            problems.append("Peers: \"\(peer)\" is not HOST, HOST:PORT, an IPv6 address or [IPv6]:PORT")
        }
        if self.clusterName.utf8.count > Self.maximumClusterNameBytes {
            problems.append(
                "ClusterName: has \(self.clusterName.utf8.count) bytes, and the limit is \(Self.maximumClusterNameBytes)"
            )
        }
        return problems
    }

    /// memberlist stores the length of a label in one byte.
    private static let maximumClusterNameBytes = 255

    /// sockaddr_un has room for 108 bytes with the terminating zero (unix(7)).
    private static let maximumSocketPathBytes = 107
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
