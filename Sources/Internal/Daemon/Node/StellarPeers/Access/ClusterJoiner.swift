import FoundationEssentials
import Glibc
package import Logging
package import StellarAPI
import StellarCore
import StellarGossip
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarSystem
import SwiftProtobuf

/// Joins a cluster by asking each configured peer in turn until one admits this node.
package struct ClusterJoiner: Sendable {
    /// The delay between rounds. It is short because the operator is usually waiting for the node to join.
    private static let period = Duration.seconds(1)
    /// The timeout for calls that do not wait for an operator.
    private static let limit = Duration.seconds(10)

    /// Detects a lost peer while this node waits for approval.
    private static let keepalive = RPCKeepalive(interval: .seconds(30), timeout: .seconds(20))

    package var node: String
    /// The peers' API addresses, as `host:port`.
    package var addresses: [String]
    package var token: JoinToken?
    /// The name of the overlay in this node's configuration; nil to follow the cluster.
    package var overlay: String?
    /// Whether this host has what WireGuard needs.
    package var supportsWireGuard: Bool = false
    /// Whether this node advertises the address of a NAT that forwards its ports.
    package var advertisesNAT = false
    /// The directory in which to save the node's identity.
    package var directory: String
    var keyringFile: KeyringFile
    private let clock = HostClock.system
    package var logger: Logger

    package init(
        node: String,
        addresses: [String],
        token: JoinToken? = nil,
        directory: String,
        keyringFile: KeyringFile,
        logger: Logger
    ) {
        self.node = node
        self.addresses = addresses
        self.token = token
        self.directory = directory
        self.keyringFile = keyringFile
        self.logger = logger
    }

    /// Whether any peer already belongs to a cluster. It gives up quickly, because on a new installation none does.
    package func isCluster() async -> Bool {
        let end = clock.now + Self.limit
        while !addresses.isEmpty, clock.now < end {
            if await authority() != nil { return true }
            try? await clock.sleep(for: Self.period)
        }
        return false
    }

    /// Returns the unverified CA certificate of the first peer that belongs to a cluster.
    private func authority() async -> CertificateAuthority? {
        let anyone = RPCTLSConfiguration.Client(skipVerification: true)
        for address in addresses {
            let authority = try? await withClient(address, anyone, limit: Self.period) {
                try await $0.access.authority()
            }
            if let authority { return CertificateAuthority(announced: authority) }
        }
        return nil
    }

    /// Retries until a peer admits this node. There is no timeout.
    ///
    /// - Throws: ``StartError`` for a failure that retrying cannot fix.
    package func run() async throws -> NodeIdentity {
        var reported: [String: String] = [:]
        while true {
            for address in addresses {
                do {
                    return try await ask(address)
                } catch {
                    let error = RPCError(of: error)
                    if let final = Self.final(error, address) { throw final }
                    if reported[address] != error.message {
                        reported[address] = error.message
                        logger.warning(
                            "not admitted yet; retrying",
                            metadata: ["peer": "\(address)", "error": "\(error.message)"]
                        )
                    }
                }
            }
            try await clock.sleep(for: Self.period)
        }
    }

    /// Returns a ``StartError`` if the failure is permanent, or nil if it is worth retrying.
    private static func final(_ error: RPCError, _ address: String) -> StartError? {
        guard error.code == .permissionDenied || error.code == .invalidArgument else { return nil }
        return StartError("\(address) refused to admit this node: \(error.message)", status: .badConfiguration)
    }

    package func ask(_ address: String) async throws -> NodeIdentity {
        // The CA is not trusted yet. The admission code or the token authenticates it.
        let anyone = RPCTLSConfiguration.Client(skipVerification: true)
        let certificate = try await withClient(address, anyone) { try await $0.access.authority() }
        let authority = CertificateAuthority(announced: certificate)
        if let token, !token.isFor(authority) {
            throw StellarError(.permissionDenied, "the token belongs to another cluster")
        }
        let path = "\(directory).authority"
        try Disk.replace(path, with: authority.certificate, mode: 0o600)
        defer { unlink(path) }
        var nodes = RPCTLSConfiguration.Client(trustRoots: .file(path), serverURI: AccessIdentity.scheme)
        // A new host's clock may be wrong. All of a cluster's certificates are valid in the first second of 1970.
        nodes.clock = TLSClock { 1 }
        let key = try KeyPair()
        let (publicKey, privateKey) = (key.publicKey, key.pem)
        let admission = try await withClient(address, nodes, limit: nil) { client in
            try await join(client, authority, publicKey, address)
        }
        // Save the identity last, so that its presence means that the other files exist too.
        try keyringFile.save(try Keyring(admission.gossipKeys.compactMap { GossipKey(Array($0)) }))
        let identity = try NodeIdentity.save(
            certificate: admission.certificate,
            key: privateKey,
            CertificateAuthority(certificate: admission.authorityCertificate, key: admission.authorityKey),
            admittedBy: admission.hasPeer ? admission.peer : nil,
            overlay: overlay ?? admission.overlay.nonEmpty,
            in: directory
        )
        logger.notice("admitted to the cluster", metadata: ["cluster": "\(identity.own.cluster)"])
        return identity
    }

    private func join(
        _ client: APIClient,
        _ authority: CertificateAuthority,
        _ publicKey: [UInt8],
        _ address: String
    ) async throws -> AccessJoinResponse.Admission {
        try await client.access.join { call in
            let nonce = AdmissionCode.nonce()
            try await call.send(
                .with {
                    ($0.hello.name, $0.hello.publicKey) = (node, Data(publicKey))
                    $0.hello.commitment = Data(AdmissionCode.commitment(to: nonce))
                    if let token { $0.hello.token = token.text }
                    $0.hello.usesWireguard = overlay == "wireguard"
                    $0.hello.acceptsWireguard = overlay == nil && supportsWireGuard
                    if !advertisesNAT { $0.hello.addresses = AddressDetection.candidates().map(\.address.description) }
                }
            )
            var code: AdmissionCode?
            for try await response in call.responses {
                switch response.step {
                case .nonce(let other):
                    // The peer knows our nonce after the first one, and could use a second one to choose the code.
                    guard code == nil else {
                        throw StellarError(.aborted, "the peer sent two nonces; the connection may be intercepted")
                    }
                    code = AdmissionCode(authority: authority, publicKey: publicKey, nonces: (nonce, Array(other)))
                    try await call.send(.with { $0.nonce = Data(nonce) })
                case .code:
                    // Show the locally computed code, never the one that the peer sent.
                    logger.notice(
                        "waiting to be admitted; if a cluster node shows the same code, run this command there",
                        metadata: [
                            "peer": "\(address)",
                            "command": "\(Remedy("cluster", "admit", node, code?.text ?? "CODE").commandLine())",
                        ]
                    )
                case .admission(let admission): return admission
                case nil: break
                }
            }
            throw StellarError(.unavailable, "the peer ended the call without admitting this node")
        }
    }

    private func withClient<Result: Sendable>(
        _ address: String,
        _ tls: RPCTLSConfiguration.Client,
        limit: Duration? = Self.limit,
        _ body: (APIClient) async throws -> Result
    ) async throws -> Result {
        guard let endpoint = HostPort(address) else {
            throw StellarError(.invalidArgument, "invalid address \"\(address)\": expected host:port")
        }
        var configuration = RPCClientConfiguration(tls: tls)
        configuration.keepalive = Self.keepalive
        let rpc = RPCClient(
            address: .tcp(host: endpoint.host, port: endpoint.port),
            configuration: configuration,
            logger: logger
        )
        do {
            let result = try await body(APIClient(rpc, options: RPCCallOptions(timeout: limit)))
            await rpc.close()
            return result
        } catch {
            await rpc.close()
            throw error
        }
    }
}
