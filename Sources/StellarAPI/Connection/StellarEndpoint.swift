import StellarPlatform
package import StellarRPC

/// A cluster to call: the address of a daemon, or of several of one cluster, and how a client verifies them.
public struct StellarEndpoint: Sendable, Equatable, CustomStringConvertible {
    /// The address of a daemon that nobody configured, as its own host sees it.
    package static let defaultAddress = "127.0.0.1:9000"
    private static let defaultPort = 9000
    /// Where a daemon with the default configuration listens for root, whatever its address is.
    package static let defaultSocket = "/run/stellar/stellar.sock"

    /// The socket of this machine's daemon; nil if this user cannot open one.
    package static var socket: String? { access(defaultSocket, R_OK | W_OK) == 0 ? "unix://\(defaultSocket)" : nil }

    package let address: RPCAddress
    /// More nodes of the same cluster, for when that one cannot be reached.
    private(set) var others: [RPCAddress] = []
    /// nil is plaintext.
    package let tls: RPCTLSConfiguration.Client?

    /// The host that leads to it through ssh, with ``address`` there.
    package private(set) var ssh: SSHHost?
    /// Other nodes of the same cluster, for when ``ssh`` or its daemon is down.
    var otherHosts: [SSHHost] = []

    public var description: String { ssh.map { "\($0)" } ?? "\(address)" }

    /// Creates the endpoint of one daemon.
    ///
    /// - Parameters:
    ///   - text: `HOST[:PORT]`, `unix:///PATH` or `ssh://[USER@]HOST[:PORT][/PATH/OF/SOCKET]`.
    ///   - tls: files of certificates; none is plaintext.
    /// - Throws: ``StellarEndpointError`` for another text, or if a file of `tls` is missing.
    public init(_ text: String, tls: ClientTLS = ClientTLS()) throws(StellarEndpointError) {
        ssh = SSHHost(text)
        let given = ssh.map { RPCAddress.unix(path: $0.socket) } ?? (text.hasPrefix("ssh:") ? nil : RPCAddress(text))
        guard let address = given ?? Self.withDefaultPort(text) else {
            throw StellarEndpointError(
                .invalid,
                "\(text): not an address; give HOST:PORT, unix:///PATH or ssh://USER@HOST"
            )
        }
        self.address = address
        self.tls = try Self.configuration(tls)
    }

    private static func configuration(
        _ tls: ClientTLS
    ) throws(StellarEndpointError) -> RPCTLSConfiguration.Client? {
        do throws(ClientTLS.Problem) {
            return try tls.configuration()
        } catch {
            throw StellarEndpointError(.invalid, "\(error)")
        }
    }

    /// The cluster that `sctl` calls without options: that of `STELLAR_CONTEXT` or `STELLAR_ADDR`, of this machine's daemon, or the
    /// context in use.
    public static func standard() throws(StellarEndpointError) -> StellarEndpoint {
        if let name = environmentVariable("STELLAR_CONTEXT") { return try context(name) }
        if let address = environmentVariable("STELLAR_ADDR") ?? socket { return try known(address) }
        guard let context = SavedContext.current() else { return try StellarEndpoint(defaultAddress) }
        return try context.endpoint()
    }

    /// An address; with the certificate of the context in use, if that is for it.
    package static func known(
        _ address: String,
        tls: ClientTLS = ClientTLS()
    ) throws(StellarEndpointError) -> StellarEndpoint {
        let endpoint = try StellarEndpoint(address, tls: tls)
        guard !address.hasPrefix("unix:"), let context = SavedContext.current(),
            case .login(let login) = context.content
        else { return endpoint }
        return endpoint.using(login, path: context.path)
    }

    /// A cluster that this machine knows by a name (`sctl context list`).
    ///
    /// - Throws: ``StellarEndpointError``; its code is `notFound` if there is no such context.
    public static func context(_ name: String) throws(StellarEndpointError) -> StellarEndpoint {
        try SavedContext.named(name).endpoint()
    }

    private init(address: RPCAddress, others: [RPCAddress], tls: RPCTLSConfiguration.Client?) {
        (self.address, self.others, self.tls) = (address, others, tls)
    }

    /// The same daemon, verified in another way.
    package func with(_ tls: RPCTLSConfiguration.Client) -> StellarEndpoint {
        StellarEndpoint(address: address, others: [], tls: tls)
    }

    /// The same daemon, through an open tunnel.
    func through(_ tunnel: SSHTunnel) -> StellarEndpoint {
        StellarEndpoint(address: .unix(path: tunnel.socket), others: [], tls: tls)
    }

    /// Any node of the cluster of a login.
    ///
    /// - Parameter path: of the login's file.
    static func of(_ login: LoginFile, path: String) -> StellarEndpoint {
        StellarEndpoint(
            address: login.addresses[0],
            others: Array(login.addresses.dropFirst()),
            tls: LoginFile.tls(login.cluster, path: path)
        )
    }

    /// The same address with the certificate of the login, if that is for it.
    private func using(_ login: LoginFile, path: String) -> StellarEndpoint {
        guard tls == nil, login.addresses.contains(address) else { return self }
        return StellarEndpoint(address: address, others: [], tls: LoginFile.tls(login.cluster, path: path))
    }

    /// Whether the cluster is known by a login: its nodes are verified by name, not by address.
    package var isOfLogin: Bool { tls?.serverURI != nil }

    /// The next node to try; nil after the last.
    var next: StellarEndpoint? {
        others.first.map { StellarEndpoint(address: $0, others: Array(others.dropFirst()), tls: tls) }
    }

    /// A host without a port.
    private static func withDefaultPort(_ host: String) -> RPCAddress? {
        host.isEmpty || host.contains("/") ? nil : RPCAddress("\(host):\(defaultPort)")
    }
}

/// Why a cluster cannot be found or reached.
public struct StellarEndpointError: Error, Sendable, Hashable, CustomStringConvertible {
    public enum Code: Sendable, Hashable {
        /// An address or a file is not valid.
        case invalid
        /// There is no context with this name.
        case notFound
        /// ssh does not reach the host, or no daemon responds there.
        case unavailable
    }

    public var code: Code
    /// What is wrong, and the fix.
    public var description: String

    init(_ code: Code, _ description: String) { (self.code, self.description) = (code, description) }
}
