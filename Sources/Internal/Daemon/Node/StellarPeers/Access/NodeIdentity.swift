import FoundationEssentials
import Glibc
package import Logging
package import StellarAPI
import StellarCore
package import StellarGossip
import StellarPlatform
package import StellarRPC
import StellarSystem
import SwiftProtobuf
import Synchronization
import SystemPackage

/// This node's certificate and key, and the cluster's CA, as stored in `DataDir/pki`.
package struct NodeIdentity: Sendable {
    /// The node's name, role and cluster id.
    package let own: AccessIdentity
    /// Whether this node created the cluster during this start.
    package var isFounder = false
    /// Whether the identity was created for an existing database, such as a restored one.
    package var hasEarlierState = false
    /// The SHA-256 hash of the node's public key, in hexadecimal.
    package var fingerprint: String { current.state.withLock { $0.fingerprint } }
    package let clock = CertificateClock()
    private let directory: String
    private let current: Current

    /// Also locks the files, so that a renewal never signs with a CA that is being replaced.
    private final class Current: Sendable {
        struct State {
            var expiry: Int64
            var fingerprint: String
            /// The key for the next CA, in PEM format. It is saved only with that CA, so no earlier copy of the disk has it.
            var nextKey = ""
        }

        let state: Mutex<State>

        init(_ state: State) { self.state = Mutex(state) }
    }

    /// - Returns: nil if the directory does not exist.
    /// - Throws: ``StartError``, naming the file.
    package init?(in directory: String) throws {
        guard access(directory, F_OK) == 0 else { return nil }
        let certificate = Certificate(pem: try Self.read(NodeCertificate.certificateFile, in: directory))
        guard let certificate, let own = certificate.uris.lazy.compactMap(AccessIdentity.init).first else {
            throw StartError(
                "\(directory)/\(NodeCertificate.certificateFile) is not a valid node certificate",
                status: .badConfiguration
            )
        }
        self.own = own
        self.directory = directory
        current = Current(
            .init(expiry: certificate.expiry, fingerprint: Digest.sha256(certificate.publicKey).hexadecimal)
        )
        try Disk.requireSecret("\(directory)/\(NodeCertificate.authorityFile)")
        _ = try authority
    }

    private static func read(_ name: String, in directory: String) throws -> String {
        guard let text = ProcFile.read("\(directory)/\(name)") else {
            let reason = Errno(rawValue: errno).description
            throw StartError(
                "cannot read \(directory)/\(name), which this node needs to connect to its cluster: \(reason)",
                status: .badConfiguration
            )
        }
        return text
    }

    private static func write(_ text: String, to name: String, in directory: String) throws {
        try Disk.replace("\(directory)/\(name)", with: text, mode: 0o600, isDurable: true)
    }

    /// The cluster's CA. It is read on every access, because a restore or a rotation replaces the file.
    package var authority: CertificateAuthority {
        get throws {
            guard
                let authority = CertificateAuthority(file: try Self.read(NodeCertificate.authorityFile, in: directory))
            else {
                throw StartError(
                    "\(directory)/\(NodeCertificate.authorityFile) does not contain the CA's private key",
                    status: .badConfiguration
                )
            }
            return authority
        }
    }

    /// The expiry time of the node's certificate, in seconds since 1970.
    package var expiry: Int64 { current.state.withLock { $0.expiry } }

    /// The node's key pair, which changes only with the CA, while the daemon starts.
    package var keyPair: KeyPair {
        get throws {
            guard let key = KeyPair(pem: try Self.read(NodeCertificate.keyFile, in: directory)) else {
                throw StartError(
                    "\(directory)/\(NodeCertificate.keyFile) is not a valid private key",
                    status: .badConfiguration
                )
            }
            return key
        }
    }

    /// The file with the CA that this node installs at its next start.
    private var nextAuthorityPath: String { "\(directory)/next-authority.pem" }
    private var nextKeyPath: String { "\(directory)/next.key" }

    /// The key that this node uses once the CA is replaced. It is the same for as long as the daemon runs.
    var nextKeyPair: KeyPair {
        get throws {
            let pem = try current.state.withLock { state in
                if state.nextKey.isEmpty { state.nextKey = try KeyPair().pem }
                return state.nextKey
            }
            guard let key = KeyPair(pem: pem) else { throw StellarError(.internalError, "cannot create a node key") }
            return key
        }
    }

    /// Saves the CA and ``nextKeyPair`` for ``installNext(preparing:)``. Throws if a CA is already saved.
    func saveNext(_ authority: CertificateAuthority) throws {
        let key = try nextKeyPair
        // A CA that cannot sign would keep the daemon from starting.
        guard let saved = CertificateAuthority(file: authority.file),
            (try? saved.issue(own, publicKey: key.publicKey, expiry: expiry)) != nil
        else { throw StellarError(.invalidArgument, "invalid CA: expected a certificate and its key, in PEM format") }
        let pem = key.pem
        try current.state.withLock { _ in
            guard access(nextAuthorityPath, F_OK) != 0 else {
                throw StellarError(.aborted, "\(own.name) is restarting for another rotation of the CA")
            }
            try Disk.replace(nextKeyPath, with: pem, mode: 0o600, isDurable: true)
            try Disk.replace(nextAuthorityPath, with: authority.file, mode: 0o600, isDurable: true)
        }
    }

    /// Replaces the CA and this node's key with the saved ones. Does nothing if no CA is saved.
    ///
    /// The node's certificate is public, so a copy of the old key would otherwise work with the new CA too.
    ///
    /// - Parameter prepare: Runs once the new key is in use, and again if the installation is interrupted.
    func installNext(
        preparing prepare: (_ old: CertificateAuthority, _ new: CertificateAuthority) async throws -> Void
    ) async throws {
        guard access(nextAuthorityPath, F_OK) == 0 else { return }
        guard let next = ProcFile.read(nextAuthorityPath).flatMap(CertificateAuthority.init(file:)) else {
            throw StartError("cannot read the cluster's new CA from \(nextAuthorityPath)", status: .badConfiguration)
        }
        guard rename(nextKeyPath, "\(directory)/\(NodeCertificate.keyFile)") == 0 || errno == ENOENT else {
            throw Disk.failure("rename", nextKeyPath)
        }
        let fingerprint = Digest.sha256(try keyPair.publicKey).hexadecimal
        current.state.withLock { $0.fingerprint = fingerprint }
        try await prepare(authority, next)
        try adopt(next, of: own.cluster)
        guard unlink(nextAuthorityPath) == 0 else { throw Disk.failure("delete", nextAuthorityPath) }
    }

    /// Replaces the CA, and issues a new certificate for this node. If `cluster` is another id, as in a restore, the daemon
    /// must restart afterwards.
    package func adopt(_ authority: CertificateAuthority, of cluster: String) throws {
        try current.state.withLock { state in
            let end = clock.now.expiry
            let member = AccessIdentity(cluster: cluster, role: .node, name: own.name)
            let certificate = try authority.issue(member, publicKey: keyPair.publicKey, expiry: end)
            // The certificate has the cluster's id, and is written last so that the id shows that both files are there.
            try Self.write(authority.file, to: NodeCertificate.authorityFile, in: directory)
            try Self.write(certificate, to: NodeCertificate.certificateFile, in: directory)
            state.expiry = end
        }
    }

    /// Signs a new certificate for the same key, if one is due.
    package func renewIfDue(now: CertificateTime, _ logger: Logger) throws {
        try current.state.withLock { state in
            guard now.isDue(state.expiry) else { return }
            let hasExpired = state.expiry < now.median
            let certificate = try authority.issue(own, publicKey: keyPair.publicKey, expiry: now.expiry)
            try Self.write(certificate, to: NodeCertificate.certificateFile, in: directory)
            state.expiry = now.expiry
            guard hasExpired else { return logger.info("renewed this node's certificate") }
            logger.notice("renewed this node's expired certificate; other nodes accept it unless this node was removed")
        }
    }

    /// Creates the CA of a new cluster, and this node's certificate.
    package static func found(node: String, overlay: String? = nil, in directory: String) throws -> NodeIdentity {
        var random = RandomSource.system
        let cluster = Base32.text(random.bytes(6))
        let (authority, key) = (try CertificateAuthority.make(cluster: cluster), try KeyPair())
        let own = AccessIdentity(cluster: cluster, role: .node, name: node)
        let certificate = try authority.issue(own, publicKey: key.publicKey, expiry: CertificateClock().now.expiry)
        return try save(certificate: certificate, key: key.pem, authority, overlay: overlay, in: directory)
    }

    /// Writes all identity files atomically.
    package static func save(
        certificate: String,
        key: String,
        _ authority: CertificateAuthority,
        admittedBy peer: AccessCredential? = nil,
        overlay: String? = nil,
        in directory: String
    ) throws -> NodeIdentity {
        let new = "\(directory).new"
        try Disk.removeDirectory(new)
        try Disk.makeDirectory(new, mode: 0o700)
        try write(certificate, to: NodeCertificate.certificateFile, in: new)
        try write(key, to: NodeCertificate.keyFile, in: new)
        try write(authority.file, to: NodeCertificate.authorityFile, in: new)
        if let peer { try write(peer.jsonString(), to: peerFile, in: new) }
        if let overlay { try write(overlay, to: overlayFile, in: new) }
        guard rename(new, directory) == 0 else { throw Disk.failure("make", directory) }
        guard let identity = try NodeIdentity(in: directory) else { throw Disk.failure("read", directory) }
        return identity
    }

    private static let peerFile = "admitted-by.json"

    /// The node that admitted this one, until ``forgetAdmittingPeer()``. An older database may not have its key.
    package var admittingPeer: AccessCredential? {
        ProcFile.read("\(directory)/\(Self.peerFile)").flatMap { try? AccessCredential(jsonString: $0) }
    }

    package func forgetAdmittingPeer() { unlink("\(directory)/\(Self.peerFile)") }

    /// The overlay is saved with the identity, so that a node never belongs to a cluster without knowing its overlay.
    private static let overlayFile: String = "overlay"

    /// The name of the cluster's overlay; nil if the cluster uses `routes` although nobody chose that.
    package static func overlay(in directory: String) throws -> String? {
        guard access("\(directory)/\(overlayFile)", F_OK) == 0 else { return nil }
        return try read(overlayFile, in: directory).filter { !$0.isWhitespace }
    }

    package func saveOverlay(_ name: String) throws { try Self.write(name, to: Self.overlayFile, in: directory) }

    private var files: NodeCertificate { NodeCertificate(owner: own, directory: directory) }

    private var earliestClock: TLSClock { TLSClock { [clock] in max(clock.now.earliest, 1) } }

    /// The server's TLS settings. A client without a certificate is let through, so that it can ask to join.
    package var server: RPCTLSConfiguration.Server {
        var server = RPCTLSConfiguration.Server(
            identity: files.identity,
            clientCertificates: .request(files.trustRoots)
        )
        (server.requiresTLS13, server.clock) = (true, earliestClock)
        return server
    }

    /// The TLS settings for calls to other nodes. ``NodeClients`` appends the node's name to the server URI.
    package var client: RPCTLSConfiguration.Client {
        var client = files.tls
        client.clock = earliestClock
        return client
    }
}

extension NodeIdentity {
    /// The key that generated secrets are derived from. It comes from the CA's key, which every node has from the moment it
    /// joins. Unlike a gossip key, that is never shown to users or written into a configuration file.
    package var secretSeed: GossipKey? {
        get throws { GossipKey(Digest.sha256(Array(try authority.key.filter { !$0.isWhitespace }.utf8))) }
    }

    /// The preshared key of all WireGuard tunnels, in base64. It changes with the CA, so a rotation ends the use of a copied
    /// WireGuard key at its next handshake, and the other tunnels keep their sessions.
    package var tunnelKey: String {
        get throws {
            let key = try authority.key.filter { !$0.isWhitespace }
            return Data(Digest.sha256(Array("stellar tunnel key\0\(key)".utf8))).base64EncodedString()
        }
    }
}
