import StellarCore
import StellarState
import StellarSystem

/// The values of the daemon's settings. It has a property for each declaration in ``DaemonSettings``.
@dynamicMemberLookup
package struct DaemonConfiguration: Sendable {
    let hostName: String
    let hostAddress: String
    /// The overlay that is saved with the node's identity.
    var savedOverlay: OverlayKind?
    /// The values that differ from their defaults, by key.
    private var values: [String: any Sendable] = [:]

    package subscript<Value>(dynamicMember path: KeyPath<DaemonSettings, Setting<Value>>) -> Value {
        get { self[DaemonSettings.shared[keyPath: path]] }
        set { self[DaemonSettings.shared[keyPath: path]] = newValue }
    }

    subscript<Value>(setting: Setting<Value>) -> Value {
        get { values[setting.key] as? Value ?? setting.defaultValue(self) }
        set { values[setting.key] = newValue == setting.defaultValue(self) ? nil : newValue }
    }

    /// The gossip timing profile.
    package enum ConnectionType: String, CaseIterable, SettingValue {
        case local, lan, wan
    }

    /// The severity of a log message.
    package enum LogLevel: String, CaseIterable, SettingValue { case debug, info, notice, warning, error }

    /// The format of log messages.
    package enum LogFormat: String, CaseIterable, SettingValue {
        /// Human-readable lines.
        case text
        /// One JSON object per line.
        case json
    }

    /// The transport for container traffic between nodes.
    package enum OverlayKind: String, CaseIterable, SettingValue {
        /// Static routes, for nodes on the same link.
        case routes
        /// Encrypted UDP encapsulation, for nodes on any network.
        case wireguard
    }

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
        self.hostName = hostName
        hostAddress = address
    }

    /// The path of the API's Unix socket.
    package var socketPath: String { "\(self.stateDirectory)/stellar.sock" }

    /// The path of the HTTP gateway's Unix socket, which `sctl dashboard` tunnels to.
    var gatewaySocketPath: String { "\(self.stateDirectory)/gateway.sock" }

    /// The file that stores the current gossip keys.
    package var keyringPath: String { "\(self.dataDirectory)/gossip-keys.json" }

    /// The directory that stores this node's certificate and the cluster's CA.
    package var identityPath: String { "\(self.dataDirectory)/pki" }

    /// The file of previously seen peers, which lets the node rejoin the cluster after a restart.
    package var knownPeersPath: String { "\(self.dataDirectory)/known-peers" }

    /// Replaces the host of a `HOST:PORT` with this node's tunnel address; nil without WireGuard.
    func insideTunnel(_ address: String) -> String? {
        guard self.overlay == .wireguard, let port = HostPort(address)?.port else { return nil }
        return "\(IPv4Address.tunnel(of: self.nodeID)):\(port)"
    }

    /// The `HOST:PORT` at which other nodes reach the API.
    ///
    /// If the API listens on all addresses, or on the same one as gossip, this uses the advertised host, which may be a
    /// NAT's external address.
    package var announcedAddress: String {
        if let address = insideTunnel(self.grpcAddress) { return address }
        guard let api = HostPort(self.grpcAddress), let advertised = HostPort(self.advertiseAddress) else {
            return self.grpcAddress
        }
        let isTranslated = api.host == HostPort(self.clusterAddress)?.host
        guard api.isEveryAddress || isTranslated else { return self.grpcAddress }
        return HostPort(host: advertised.host, port: api.port).description
    }
}
