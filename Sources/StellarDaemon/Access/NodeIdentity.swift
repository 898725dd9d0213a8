import Glibc
import Logging
import StellarAPI
import StellarRPC
import StellarSystem
import Synchronization

/// Who this node is in its cluster, and the cluster's authority: the files in `DataDir/pki`.
struct NodeIdentity: Sendable {
    /// The node, in the cluster.
    let own: AccessIdentity
    /// The cluster began with this start of the node.
    var isFounder = false
    /// SHA-256 of its public key, in hexadecimal.
    let fingerprint: String
    let clock = CertificateClock()
    private let directory: String
    private let current: Current

    /// The lock of the files: a renewal must not sign with an authority that is being replaced.
    private final class Current: Sendable {
        let expiry: Mutex<Int64>

        init(expiry: Int64) { self.expiry = Mutex(expiry) }
    }

    private static let (certificate, key, authority) = ("node.pem", "node.key", "authority.pem")

    /// - Returns: nil where there is no such directory.
    /// - Throws: ``StartError``, naming the file.
    init?(in directory: String) throws {
        guard access(directory, F_OK) == 0 else { return nil }
        let certificate = Certificate(pem: try Self.read(Self.certificate, in: directory))
        guard let certificate, let own = certificate.uris.lazy.compactMap(AccessIdentity.init).first else {
            throw StartError("\(directory)/\(Self.certificate) is no certificate of a node", status: .badConfiguration)
        }
        self.own = own
        self.directory = directory
        fingerprint = Digest.sha256(certificate.publicKey).hexadecimal
        current = Current(expiry: certificate.expiry)
        try Disk.requireSecret("\(directory)/\(Self.authority)")
        _ = try authority
    }

    private static func read(_ name: String, in directory: String) throws -> String {
        guard let text = ProcFile.read("\(directory)/\(name)") else {
            let reason = String(cString: strerror(errno))
            throw StartError(
                "cannot read \(directory)/\(name), which this node needs to be in its cluster: \(reason)",
                status: .badConfiguration
            )
        }
        return text
    }

    /// It can change while the daemon runs.
    var authority: CertificateAuthority {
        get throws {
            guard let authority = CertificateAuthority(file: try Self.read(Self.authority, in: directory)) else {
                throw StartError("\(directory)/\(Self.authority) has no key", status: .badConfiguration)
            }
            return authority
        }
    }

    /// Of the node's certificate, in seconds since 1970.
    var expiry: Int64 { current.expiry.withLock { $0 } }

    /// The node keeps it for life.
    var keyPair: KeyPair {
        get throws {
            guard let key = KeyPair(pem: try Self.read(Self.key, in: directory)) else {
                throw StartError("\(directory)/\(Self.key) is no key", status: .badConfiguration)
            }
            return key
        }
    }

    /// Changes the authority. Servers and clients read the files again when they connect (``RPCTLSConfiguration``).
    ///
    /// - Parameter renews: whether it also signs a new certificate of this node.
    func change(to authority: CertificateAuthority, renews: Bool) throws {
        try current.expiry.withLock { expiry in
            // Both authorities are accepted now, so the certificate may come first.
            if renews { expiry = try renew(by: authority, now: clock.now) }
            try Disk.replace("\(directory)/\(Self.authority)", with: authority.file, mode: 0o600, isDurable: true)
        }
    }

    /// Signs a new certificate for the same key, if one is due.
    func renewIfDue(now: CertificateTime, _ logger: Logger) throws {
        try current.expiry.withLock { expiry in
            guard now.isDue(expiry) else { return }
            let hasExpired = expiry < now.median
            expiry = try renew(by: authority, now: now)
            guard hasExpired else { return logger.info("renewed this node's certificate") }
            logger.notice(
                "this node's certificate had expired; it has a new one for its old key, which the other nodes accept unless it was removed"
            )
        }
    }

    /// - Returns: the new expiry.
    private func renew(by authority: CertificateAuthority, now: CertificateTime) throws -> Int64 {
        let certificate = try authority.issue(own, publicKey: keyPair.publicKey, expiry: now.expiry)
        try Disk.replace("\(directory)/\(Self.certificate)", with: certificate, mode: 0o600, isDurable: true)
        return now.expiry
    }

    /// Makes the authority of a new cluster, and this node's certificate.
    static func found(node: String, in directory: String, random: RandomSource = .system) throws -> NodeIdentity {
        var random = random
        let cluster = Base32.text(random.bytes(6))
        let (authority, key) = (try CertificateAuthority.make(cluster: cluster), try KeyPair())
        let own = AccessIdentity(cluster: cluster, role: .node, name: node)
        let certificate = try authority.issue(own, publicKey: key.publicKey, expiry: CertificateClock().now.expiry)
        return try save(certificate: certificate, key: key.pem, authority, in: directory)
    }

    /// Writes all files, or none.
    static func save(
        certificate: String,
        key: String,
        _ authority: CertificateAuthority,
        in directory: String
    ) throws -> NodeIdentity {
        let new = "\(directory).new"
        try Disk.removeDirectory(new)
        try Disk.makeDirectory(new, mode: 0o700)
        let files = [(Self.certificate, certificate), (Self.key, key), (Self.authority, authority.file)]
        for (name, text) in files { try Disk.replace("\(new)/\(name)", with: text, mode: 0o600, isDurable: true) }
        guard rename(new, directory) == 0 else { throw Disk.failure("make", directory) }
        guard let identity = try NodeIdentity(in: directory) else { throw Disk.failure("read", directory) }
        return identity
    }

    private var files: RPCTLSConfiguration.Identity {
        .init(certificateFile: "\(directory)/\(Self.certificate)", privateKeyFile: "\(directory)/\(Self.key)")
    }

    private var roots: RPCTLSConfiguration.TrustRoots { .file("\(directory)/\(Self.authority)") }

    private var earliestClock: TLSClock { TLSClock { [clock] in max(clock.now.earliest, 1) } }

    /// Clients without a certificate, or without TLS, are for ``MembersOnly`` to judge.
    var server: RPCTLSConfiguration.Server {
        var server = RPCTLSConfiguration.Server(
            identity: files,
            clientCertificates: .request(roots),
            allowsPlaintext: true
        )
        (server.requiresTLS13, server.clock) = (true, earliestClock)
        return server
    }

    /// To call other nodes: ``NodeClients`` adds the name of the node to the URI.
    var client: RPCTLSConfiguration.Client {
        let nodes = AccessIdentity.prefix(cluster: own.cluster, .node)
        var client = RPCTLSConfiguration.Client(trustRoots: roots, serverURI: nodes, identity: files)
        client.clock = earliestClock
        return client
    }
}
