/// A service's membership of a network. A network exists for as long as a service uses it, and spans all nodes.
///
/// The settings follow the `networks` element of the Compose specification.
public struct ServiceNetwork: Sendable, Hashable {
    /// The network of all services that name none. Services of different apps need their full DNS names on it.
    public static let clusterDefault = ServiceNetwork(name: "default", isExternal: true)
    /// The maximum length of ``name``, in bytes.
    public static let maximumNameLength = 128
    /// The maximum number of networks that one service can join.
    public static let maximumCount = 64

    /// The name, which consists of letters, digits, `_`, `-` and `.`.
    public var name: String
    /// Whether ``name`` is a cluster-wide name. Otherwise the network belongs to the service's app.
    public var isExternal: Bool
    /// Whether the network has no route to the outside. It applies to all members, and is ignored on another app's network.
    public var isInternal: Bool
    /// Additional DNS names of the service, for members of this network only.
    public var aliases: [String]

    /// Creates a membership. The values are checked when the app is validated.
    public init(name: String, isExternal: Bool = false, isInternal: Bool = false, aliases: [String] = []) {
        self.name = name
        self.isExternal = isExternal
        self.isInternal = isInternal
        self.aliases = aliases
    }

    /// Returns the cluster-wide name. For an app's own network it is `APP_NAME`, as in Docker Compose.
    public func clusterName(in app: String) -> String { isExternal ? name : "\(app)_\(name)" }
}

extension Service {
    /// The service whose network namespace this one joins. A service that has one is called a sidecar.
    package var networkOwner: String? { if case .service(let name) = networkMode { name } else { nil } }

    /// The networks that the service is a member of, including the default.
    package var joinedNetworks: [ServiceNetwork] {
        guard networkMode == .cluster else { return [] }
        return networks.isEmpty ? [.clusterDefault] : networks
    }
}
