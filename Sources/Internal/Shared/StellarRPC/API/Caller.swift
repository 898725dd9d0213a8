/// The client that made a call, as identified by its connection.
public enum Caller: Sendable, Hashable {
    /// A local process connected to the Unix socket at `path`. The socket's file mode controls access. `user` is the
    /// process's user ID at connect time, or nil if the system does not report it.
    case unix(path: String, user: UInt32? = nil)
    /// A client connected over plaintext TCP.
    case tcp(Ends)
    /// A client connected over TLS. `certificate` is the verified client certificate, or nil if the client sent none.
    /// See ``RPCTLSConfiguration/ClientCertificates``.
    case tls(Ends, certificate: RPCPeerCertificate?)
    /// A client whose bearer token was verified by an in-process HTTP gateway. `identity` is the token's owner.
    case bearer(Ends, identity: String)

    /// The two addresses of a TCP connection, each as `HOST:PORT`.
    public struct Ends: Sendable, Hashable {
        /// The client's address, such as `10.0.0.1:41200`.
        public var client: String
        /// The server address that the client connected to, such as `10.0.0.2:9000`.
        public var server: String

        public init(client: String, server: String) {
            self.client = client
            self.server = server
        }
    }

    /// The kind of socket that a connection uses.
    public enum Transport: Sendable, Hashable {
        case tcp, unix
    }

    public var transport: Transport {
        switch self {
        case .unix: .unix
        case .tcp, .tls, .bearer: .tcp
        }
    }

    /// The client's address, such as `10.0.0.1:41200`, or the socket path, such as `unix:///run/x.sock`.
    public var address: String {
        switch self {
        case .unix(let path, _): RPCAddress.unix(path: path).description
        case .tcp(let ends), .tls(let ends, _), .bearer(let ends, _): ends.client
        }
    }

    /// The addresses of the TCP connection, or nil for a Unix socket.
    public var ends: Ends? {
        switch self {
        case .unix: nil
        case .tcp(let ends), .tls(let ends, _), .bearer(let ends, _): ends
        }
    }

    /// The client's user ID, or nil unless the client uses a Unix socket.
    public var user: UInt32? {
        if case .unix(_, let user) = self { user } else { nil }
    }

    /// The client's verified certificate, or nil if it sent none.
    public var certificate: RPCPeerCertificate? {
        if case .tls(_, let certificate) = self { certificate } else { nil }
    }

    /// The subject of the client's verified certificate in RFC 2253 format, such as `CN=admin,O=Stellar`.
    public var subject: String? { certificate?.subject }
}

extension Caller: CustomStringConvertible {
    /// The client's address, followed by its certificate subject if it has one.
    public var description: String { subject.map { "\(address) (\($0))" } ?? address }
}
