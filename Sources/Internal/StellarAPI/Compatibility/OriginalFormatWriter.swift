public import StellarCore
import StellarPlatform
import SwiftProtobuf

// Writes the protobuf fields that the original Stellar's clients read. This format gets no new settings.

extension RuntimeService {
    package init(inOriginalFormat service: Service) {
        self.init()
        name = service.name
        image = service.image
        runtime = service.runtime
        snapshotter = service.snapshotter
        node = service.node ?? ""
        if let uid = service.process.uid { process.uid = uid }
        if let gid = service.process.gid { process.gid = gid }
        process.args = service.process.args
        process.env = service.process.env
        labels = service.labels.list
        network = service.network
        mounts = service.mounts.map { RuntimeMount($0) }
        endpoints = service.endpoints.map { RuntimeEndpoint($0) }
        replicas = UInt64(max(0, service.replicas))
        if let preference = service.placementPreference {
            placementPreference.nodeIds = preference.nodeIDs
            placementPreference.labels = preference.labels.dictionary
        }
        restart = service.restart.condition != .never
    }
}

extension RuntimeMount {
    init(_ mount: Mount) {
        self.init()
        type = mount.type
        source = mount.source
        destination = mount.destination
        options = mount.options
    }
}

extension RuntimeEndpoint {
    /// Creates a protobuf message from an endpoint, in the original Stellar's format.
    ///
    /// HTTP settings are packed into `endpointConfig` as a `RadiantServer`. Settings that the format lacks are dropped.
    public init(_ endpoint: Endpoint) {
        self.init()
        service = endpoint.service
        switch endpoint.protocol {
        case .tcp: self.protocol = .tcp
        case .udp: self.protocol = .udp
        case .http: self.protocol = .http
        }
        host = endpoint.host ?? ""
        port = UInt32(endpoint.port)
        if let http = endpoint.http {
            endpointConfig = .bare(RadiantServer.bareTypeURL, RadiantServer(http))
        }
    }
}

extension RadiantServer {
    /// The message's type URL without the `type.googleapis.com/` prefix, as used by clients of the original Stellar.
    public static let bareTypeURL = "io.stellarproject.radiant.api.v1.Server"

    init(_ http: Endpoint.HTTP) {
        self.init()
        tls = http.tls
        if let value = http.timeouts { timeouts = .init(clamping: value) }
        if let value = http.proxyTryDuration { proxyTryDuration = .init(clamping: value) }
        if let value = http.proxyFailTimeout { proxyFailTimeout = .init(clamping: value) }
        limits = http.limits
        proxyUpstreamHeaders = http.proxyUpstreamHeaders
        path = http.path
        policy = RadiantPolicy(http.policy)
        insecureSkipVerify = http.skipsVerification
    }
}

extension RadiantPolicy {
    init(_ policy: Endpoint.HTTP.Policy) {
        switch policy {
        case .random: self = .random
        case .leastConnections: self = .leastConn
        case .roundRobin: self = .roundRobin
        // The original format has no cookie policy, so this is the closest one.
        case .clientHash, .cookie: self = .ipHash
        case .pathHash: self = .uriHash
        }
    }

    /// The policy's name in an app file. Unsupported policies also get a name, so that validation can report them.
    var word: String {
        switch self {
        case .first: "first"
        case .header: "header"
        default: Endpoint.HTTP.Policy.allCases.first { RadiantPolicy($0) == self }?.rawValue ?? "\(rawValue)"
        }
    }
}

extension Google_Protobuf_Any {
    /// Packs a message into an `Any` whose type URL has no `type.googleapis.com/` prefix.
    static func bare(_ typeURL: String, _ message: some Message) -> Google_Protobuf_Any {
        var any = Google_Protobuf_Any()
        any.typeURL = typeURL
        any.value = Data(message.deterministicBytes())
        return any
    }
}

extension Message {
    /// Serializes the message with its maps sorted by key.
    func deterministicBytes() -> [UInt8] {
        var options = BinaryEncodingOptions()
        options.useDeterministicOrdering = true
        // why: encoding throws only for missing required fields, which proto3 does not have.
        return (try? serializedBytes(options: options)) ?? []
    }
}

extension Google_Protobuf_Duration {
    /// Creates the duration in whole nanoseconds, clamped to the range of Go's durations.
    package init(clamping duration: Duration) {
        let nanoseconds = GoDuration.nanoseconds(of: duration)
        self.init(seconds: nanoseconds / 1_000_000_000, nanos: Int32(nanoseconds % 1_000_000_000))
    }
}
