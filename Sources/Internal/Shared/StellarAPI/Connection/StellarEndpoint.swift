public import StellarCore
import StellarPlatform
package import StellarRPC

/// The addresses and TLS settings for connecting to a cluster.
///
/// Use ``standard()`` to connect to the same cluster as `sctl`, ``context(_:)`` for a saved context, or
/// ``init(_:)`` for a specific daemon.
public struct StellarEndpoint: Sendable, Equatable, CustomStringConvertible {
    /// The address of a local daemon with the default configuration.
    package static let defaultAddress = "127.0.0.1:9000"
    private static let defaultPort = 9000
    /// The default path of the daemon's Unix socket, which root can use regardless of the TCP address.
    package static let defaultSocket = "/run/stellar/stellar.sock"

    /// The address of the local daemon's socket, or `nil` if it is missing or this user cannot access it.
    package static var socket: String? { access(defaultSocket, R_OK | W_OK) == 0 ? "unix://\(defaultSocket)" : nil }

    package private(set) var address: RPCAddress
    /// Other nodes of the same cluster, to try if ``address`` is unreachable.
    private(set) var others: [RPCAddress] = []
    /// The credentials for a TCP address. If they are nil, ``ClusterDialer`` looks for some. A socket needs none.
    package private(set) var tls: RPCTLSConfiguration.Client?

    /// The SSH host to tunnel through, if any. ``address`` is then a socket on that host.
    package private(set) var ssh: SSHHost?
    /// Other nodes of the same cluster, for when ``ssh`` or its daemon is down.
    private(set) var otherHosts: [SSHHost] = []

    /// The saved context that learns addresses from the connection.
    package private(set) var contextName: String?
    /// The ID of the cluster that an SSH host must belong to; empty to accept any.
    private(set) var cluster = ""
    /// Whether the context is that of a rehearsed restore; nil before its first connection.
    private(set) var isRehearsal: Bool?
    /// nil unless the endpoint is a login, or a context that knows its CA.
    private(set) var rotationCheck: RotationCheck?
    /// Whether the cluster is known to have no other node to ask.
    private(set) var hasOneNode = false
    /// Whether the user asked for this particular node.
    package private(set) var isChosenNode = true
    /// The name of this machine's node, if ``tls`` has that node's certificate.
    private(set) var localNode: String?

    /// All API addresses to try, in order.
    package var addresses: [RPCAddress] { [address] + others }

    /// The address of the first node to try, or its `ssh://` URL.
    public var description: String { ssh.map { "\($0)" } ?? "\(address)" }

    /// The cluster as a question names it, such as `cluster prod (ssh://root@host)`.
    package var clusterName: String { contextName.map { "cluster \($0) (\(self))" } ?? "the cluster at \(self)" }

    /// Creates an endpoint for a single daemon.
    ///
    /// For `HOST`, the credentials come from a saved context of the cluster that responds there. Root on one of that cluster's
    /// nodes needs none.
    ///
    /// - Parameter text: `HOST[:PORT]`, `unix:///PATH` or `ssh://[USER@]HOST[:PORT][/PATH/OF/SOCKET]`. The default port for
    ///   `HOST` is 9000.
    /// - Throws: `StellarError` with the code `invalid` if the address is malformed.
    public init(_ text: String) throws(StellarError) {
        ssh = SSHHost(text)
        let given = ssh.map { RPCAddress.unix(path: $0.socket) } ?? (text.hasPrefix("ssh:") ? nil : RPCAddress(text))
        guard let address = given ?? Self.withDefaultPort(text) else {
            throw StellarError(
                .invalidArgument,
                "invalid address \"\(text)\": use HOST:PORT, unix:///PATH or ssh://USER@HOST"
            )
        }
        self.address = address
    }

    /// Returns the endpoint that `sctl` uses when it is given no options.
    ///
    /// The first of these that is available is used:
    ///
    /// 1. The context named in the `STELLAR_CONTEXT` environment variable.
    /// 2. The address in the `STELLAR_ADDR` environment variable.
    /// 3. The local daemon's socket, `/run/stellar/stellar.sock`, if this user can access it.
    /// 4. The current context.
    ///
    /// Without any of them, only the local daemon's socket is tried. Any user or container could be listening on a TCP port.
    ///
    /// - Throws: `StellarError` if the named context does not exist, or the address is invalid.
    public static func standard() throws(StellarError) -> StellarEndpoint {
        if let name = environmentVariable("STELLAR_CONTEXT") { return try context(name) }
        if let address = environmentVariable("STELLAR_ADDR") ?? socket { return try known(address) }
        if let context = SavedContext.current() { return try context.endpoint() }
        let linked = RPCAddress(defaultAddress).flatMap(SocketLink.socket)
        return StellarEndpoint(address: linked ?? .unix(path: defaultSocket), others: [], tls: nil)
    }

    /// Like ``init(_:)``, but an address of the current login gets that login at once, so that messages can refer to it.
    package static func known(_ address: String) throws(StellarError) -> StellarEndpoint {
        let endpoint = try StellarEndpoint(address)
        let known = try endpoint.addingKnownCredentials()
        return known.isOfLogin ? known : endpoint
    }

    /// Finds the way to a bare TCP address without asking which cluster responds there: the socket of a local daemon with that
    /// address, or else the current login if it lists the address. A node prefers its certificate to a login, so it has to ask.
    func addingKnownCredentials() throws(StellarError) -> StellarEndpoint {
        guard needsCredentials else { return self }
        if let socket = SocketLink.socket(for: address) { return limited(to: socket) }
        guard let context = SavedContext.current(), case .login(let login) = context.content,
            NodeCertificate.local().isEmpty
        else { return self }
        let current = try context.endpoint()
        return (current.addresses + login.addresses).contains(address) ? current.limited(to: address) : self
    }

    /// Returns the endpoint of a saved context, as listed by `sctl context list`.
    ///
    /// - Throws: `StellarError` with the code `notFound` if there is no such context, or `invalid` if the
    ///   name or the saved address is invalid.
    public static func context(_ name: String) throws(StellarError) -> StellarEndpoint {
        try SavedContext.named(name).endpoint()
    }

    private init(address: RPCAddress, others: [RPCAddress], tls: RPCTLSConfiguration.Client?) {
        (self.address, self.others, self.tls) = (address, others, tls)
    }

    /// Returns an endpoint for the same daemon with different TLS settings.
    package func with(_ tls: RPCTLSConfiguration.Client) -> StellarEndpoint {
        StellarEndpoint(address: address, others: [], tls: tls)
    }

    /// Returns an endpoint for the same daemon that presents the certificate of this machine's node.
    func with(_ node: NodeCertificate) -> StellarEndpoint {
        var endpoint = with(node.tls)
        endpoint.localNode = node.owner.name
        return endpoint
    }

    /// Returns an endpoint for all of the nodes in a login file that has not been saved as a context.
    package static func of(_ login: LoginFile, path: String) -> StellarEndpoint {
        of(login, path: path, at: LearnedAddresses().candidates(for: login, domains: []))
    }

    private static func of(_ login: LoginFile, path: String, at addresses: [RPCAddress]) -> StellarEndpoint {
        var endpoint = StellarEndpoint(
            address: addresses[0],
            others: Array(addresses.dropFirst()),
            tls: LoginFile.tls(login.cluster, path: path)
        )
        endpoint.isChosenNode = false
        endpoint.rotationCheck = RotationCheck(
            authority: login.authority,
            addresses: (addresses + login.addresses).firstDistinct(.max),
            failure: StellarError(
                .unauthenticated,
                "this login has ended, because the cluster's CA was replaced. Ask an admin for a new login file, and run: "
                    + "\(Remedy("login"))"
            )
        )
        return endpoint
    }

    /// Returns an endpoint for all of the nodes that a context knows.
    static func of(_ context: SavedContext, domains: [String] = []) throws(StellarError) -> StellarEndpoint {
        let learned = context.learned
        var endpoint: StellarEndpoint
        switch context.content {
        case .login(let login):
            endpoint = of(login, path: context.path, at: learned.candidates(for: login, domains: domains))
        case .address(let address):
            endpoint = try ofContext(at: address)
            guard let first = endpoint.ssh else { return endpoint }
            let hosts = learned.candidates(startingWith: first, own: context.ownNodes)
            endpoint.ssh = hosts.first
            endpoint.otherHosts = Array(hosts.dropFirst())
            endpoint.cluster = learned.cluster
            endpoint.isChosenNode = false
            let add = Remedy("context", "add", context.name, "ssh://USER@HOST")
            endpoint.rotationCheck = learned.authority.nonEmpty.map {
                RotationCheck(
                    authority: $0,
                    addresses: learned.api.compactMap { RPCAddress($0) },
                    failure: StellarError(
                        .unauthenticated,
                        "the cluster's CA was replaced, so this context may lead to a stolen node. Ask the admin who "
                            + "replaced it which nodes remain, and run: \(add)"
                    )
                )
            }
        }
        endpoint.hasOneNode = learned.members.count == 1
        endpoint.contextName = context.name
        if !learned.cluster.isEmpty { endpoint.isRehearsal = learned.isRehearsal }
        return endpoint
    }

    /// Parses the address of a context that has no login. A bare TCP address would get the credentials of whichever cluster
    /// responds there, so the context's name could come to mean another cluster.
    static func ofContext(at address: String) throws(StellarError) -> StellarEndpoint {
        let endpoint = try StellarEndpoint(address)
        guard endpoint.needsCredentials else { return endpoint }
        throw StellarError(
            .invalidArgument,
            "a context cannot use \(address) without a login; use ssh://USER@HOST, or run \(Remedy("login")) with a login file"
        )
    }

    /// Returns an endpoint that also tries these DNS names, if it is a saved login.
    package func trying(domains: [String]) throws(StellarError) -> StellarEndpoint {
        guard let contextName, isOfLogin, !isChosenNode, !domains.isEmpty else { return self }
        return try Self.of(SavedContext.named(contextName), domains: domains)
    }

    /// Adds the nodes that the cluster has listed, unless the user chose one node.
    mutating func add(_ listing: AccessAddressesResponse) {
        guard !isChosenNode else { return }
        var learned = LearnedAddresses()
        learned.update(with: listing, from: "")
        if let ssh {
            let known = [ssh] + otherHosts
            otherHosts += learned.candidates(startingWith: ssh, own: [:]).filter { !known.contains($0) }
        } else {
            let known = addresses
            others += learned.api.compactMap { RPCAddress($0) }.filter { !known.contains($0) }
        }
    }

    /// Returns an endpoint for one node of the same cluster, with the same credentials.
    package func limited(to node: RPCAddress) -> StellarEndpoint {
        var endpoint = self
        if let ssh, case .tcp(let name, _) = node {
            endpoint.ssh = ([ssh] + otherHosts).first { $0.hostName == name } ?? ssh.moved(to: name)
        }
        endpoint.address = node
        endpoint.others = []
        endpoint.otherHosts = []
        endpoint.isChosenNode = true
        return endpoint
    }

    /// Whether the endpoint uses a login.
    package var isOfLogin: Bool { tls != nil && localNode == nil }

    /// Whether this is a TCP address without credentials.
    var needsCredentials: Bool {
        if case .tcp = address { tls == nil && ssh == nil } else { false }
    }

    /// Returns the address of `host` on the default port.
    private static func withDefaultPort(_ host: String) -> RPCAddress? {
        host.isEmpty || host.contains("/") ? nil : RPCAddress("\(host):\(defaultPort)")
    }
}
