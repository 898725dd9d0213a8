import StellarCore

/// A key of the configuration file, and the property of ``DaemonConfiguration`` that it sets.
struct ConfigurationMember: Sendable {
    typealias Path<Value> = any WritableKeyPath<DaemonConfiguration, Value> & Sendable

    /// The type of a key's value, and the property that stores it.
    enum Value: Sendable {
        case string(Path<String>)
        case bool(Path<Bool>)
        case port(Path<Int>)
        case strings(Path<[String]>)
        case map(Path<[String: String]>)
        case duration(Path<Duration>)
        case choice(Choice)
        case number(Path<Int>, ClosedRange<Int>)
    }

    /// A setting whose value is a case of an enum.
    struct Choice: Sendable {
        /// The setting's name in errors, such as `connection type`.
        private var kind: String
        private var words: [String]
        var get: @Sendable (DaemonConfiguration) -> String
        private var set: @Sendable (inout DaemonConfiguration, String) -> Bool

        init<Word: RawRepresentable<String> & CaseIterable & SendableMetatype>(_ kind: String, _ path: Path<Word>) {
            (self.kind, words) = (kind, Word.allCases.map(\.rawValue))
            get = { $0[keyPath: path].rawValue }
            set = { configuration, text in
                guard let word = Word(rawValue: text) else { return false }
                configuration[keyPath: path] = word
                return true
            }
        }

        /// Sets the value. Returns an error message if `text` is not a valid choice.
        func apply(_ text: String, to configuration: inout DaemonConfiguration) -> String? {
            guard !set(&configuration, text) else { return nil }
            return "unknown \(kind) \"\(text)\"; use \(words.dropLast().joined(separator: ", ")) or \(words.last ?? "")"
        }

        static let connectionType = Choice("connection type", \.connectionType)
        static let overlay = Choice("overlay", \.overlay)
        static let security = Choice("security", \.security)
        static let admission = Choice("admission", \.admission)
        static let logLevel = Choice("log level", \.logLevel)
        static let logFormat = Choice("log format", \.logFormat)
    }

    var name: String
    var value: Value

    init(_ name: String, _ value: Value) {
        self.name = name
        self.value = value
    }

    /// All keys, in the order in which `stellar config` prints them.
    static let all: [ConfigurationMember] = [
        ConfigurationMember("NodeID", .string(\.nodeID)),
        ConfigurationMember("NodeLabels", .map(\.nodeLabels)),
        ConfigurationMember("GRPCAddress", .string(\.grpcAddress)),
        ConfigurationMember("TLSServerCertificate", .string(\.tlsServerCertificate)),
        ConfigurationMember("TLSServerKey", .string(\.tlsServerKey)),
        ConfigurationMember("TLSClientCertificate", .string(\.tlsClientCertificate)),
        ConfigurationMember("TLSClientKey", .string(\.tlsClientKey)),
        ConfigurationMember("TLSInsecureSkipVerify", .bool(\.tlsInsecureSkipVerify)),
        ConfigurationMember("ContainerdAddr", .string(\.containerdAddress)),
        ConfigurationMember("Namespace", .string(\.namespace)),
        ConfigurationMember("DataDir", .string(\.dataDirectory)),
        ConfigurationMember("StateDir", .string(\.stateDirectory)),
        ConfigurationMember("Bridge", .string(\.bridge)),
        ConfigurationMember("UpstreamDNSAddr", .string(\.upstreamDNSAddress)),
        ConfigurationMember("NameserverClients", .strings(\.nameserverClients)),
        ConfigurationMember("ProxyHTTPPort", .port(\.proxyHTTPPort)),
        ConfigurationMember("ProxyHTTPSPort", .port(\.proxyHTTPSPort)),
        ConfigurationMember("ProxyTrustedRanges", .strings(\.proxyTrustedRanges)),
        ConfigurationMember("ProxyTLSEmail", .string(\.proxyTLSEmail)),
        ConfigurationMember("ProxyACMEDirectory", .string(\.proxyACMEDirectory)),
        ConfigurationMember("ProxyACMERoots", .string(\.proxyACMERoots)),
        ConfigurationMember("ProxyACMEAccount", .string(\.proxyACMEAccount)),
        ConfigurationMember("GatewayAddress", .string(\.gatewayAddress)),
        ConfigurationMember("EventsAddress", .string(\.eventsAddress)),
        ConfigurationMember("EventsClusterAddress", .string(\.eventsClusterAddress)),
        ConfigurationMember("EventsHTTPAddress", .string(\.eventsHTTPAddress)),
        ConfigurationMember("CNIBinPaths", .strings(\.cniBinPaths)),
        ConfigurationMember("AllowedRuntimes", .strings(\.allowedRuntimes)),
        ConfigurationMember("AllowedMounts", .strings(\.allowedMounts)),
        ConfigurationMember("ContainerAccess", .bool(\.containerAccess)),
        ConfigurationMember("MetadataAccess", .bool(\.metadataAccess)),
        ConfigurationMember("AdminGroup", .string(\.adminGroup)),
        ConfigurationMember("Domain", .string(\.domain)),
        ConfigurationMember("ForeignRecords", .bool(\.foreignRecords)),
        ConfigurationMember("CNITimeout", .duration(\.cniTimeout)),
        ConfigurationMember("ConnectionType", .choice(.connectionType)),
        ConfigurationMember("ClusterAddress", .string(\.clusterAddress)),
        ConfigurationMember("AdvertiseAddress", .string(\.advertiseAddress)),
        ConfigurationMember("Debug", .bool(\.debug)),
        ConfigurationMember("Peers", .strings(\.peers)),
        ConfigurationMember("Subnet", .string(\.subnet)),
        ConfigurationMember("ProxyHealthcheckInterval", .duration(\.proxyHealthcheckInterval)),
        ConfigurationMember("TLSServerClientCA", .string(\.tlsServerClientCA)),
        ConfigurationMember("ClusterName", .string(\.clusterName)),
        ConfigurationMember("GossipKey", .string(\.gossipKey)),
        ConfigurationMember("Security", .choice(.security)),
        ConfigurationMember("Admission", .choice(.admission)),
        ConfigurationMember("JoinToken", .string(\.joinToken)),
        ConfigurationMember("Overlay", .choice(.overlay)),
        ConfigurationMember("VXLANPort", .port(\.vxlanPort)),
        ConfigurationMember("VXLANID", .number(\.vxlanID, DaemonConfiguration.vxlanIDs)),
        ConfigurationMember("WireGuardPort", .port(\.wireguardPort)),
        ConfigurationMember("LogLevel", .choice(.logLevel)),
        ConfigurationMember("LogFormat", .choice(.logFormat)),
    ]
}
