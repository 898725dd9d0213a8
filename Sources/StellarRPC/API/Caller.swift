/// The client that made a call, as its connection identifies it.
public enum Caller: Sendable, Hashable {
    /// A process of this host, over the unix socket at `path`. The mode of the socket's file decides who can connect.
    /// `user` is the id of its user when it connected; nil where the system does not say.
    case unix(path: String, user: UInt32? = nil)
    /// A host that reached the port, over plain TCP.
    case tcp(Ends)
    /// The same over TLS. The certificate is nil where the client sent none; one that was sent is verified
    /// (``RPCTLSConfiguration/ClientCertificates``).
    case tls(Ends, certificate: RPCPeerCertificate?)
    /// A client of an HTTP gateway in this process, which has verified its bearer token. `identity` is the token's owner.
    case bearer(Ends, identity: String)

    /// Both ends of a connection, as `HOST:PORT`.
    public struct Ends: Sendable, Hashable {
        /// The remote one, such as `10.0.0.1:41200`.
        public var client: String
        /// The one that the client dialed, such as `10.0.0.2:9000`.
        public var server: String
        /// The id of the client's user, if the client is on this host (``RPCServerConfiguration/localUser``).
        public var user: UInt32?

        public init(client: String, server: String, user: UInt32? = nil) {
            (self.client, self.server, self.user) = (client, server, user)
        }
    }

    /// What carries a connection's bytes.
    public enum Transport: Sendable, Hashable {
        case tcp, unix
    }

    public var transport: Transport {
        switch self {
        case .unix: .unix
        case .tcp, .tls, .bearer: .tcp
        }
    }

    /// The remote address, such as `10.0.0.1:41200`; of a unix socket, which has none, its path: `unix:///run/x.sock`.
    public var address: String {
        switch self {
        case .unix(let path, _): RPCAddress.unix(path: path).description
        case .tcp(let ends), .tls(let ends, _), .bearer(let ends, _): ends.client
        }
    }

    /// Both ends of its connection; nil for a unix socket.
    public var ends: Ends? {
        switch self {
        case .unix: nil
        case .tcp(let ends), .tls(let ends, _), .bearer(let ends, _): ends
        }
    }

    /// The id of its user; nil unless it is known to be a process of this host.
    public var user: UInt32? {
        if case .unix(_, let user) = self { user } else { ends?.user }
    }

    public var usesTLS: Bool {
        if case .tls = self { true } else { false }
    }

    /// The verified certificate of the client; nil where it sent none.
    public var certificate: RPCPeerCertificate? {
        if case .tls(_, let certificate) = self { certificate } else { nil }
    }

    /// The subject of the client's verified certificate in the form of RFC 2253, such as `CN=admin,O=Stellar`; nil without one.
    public var subject: String? { certificate?.subject }
}

extension Caller: CustomStringConvertible {
    /// The address, and the certificate's subject where there is one.
    public var description: String { subject.map { "\(address) (\($0))" } ?? address }
}
