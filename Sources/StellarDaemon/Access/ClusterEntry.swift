import FoundationEssentials
import Glibc
import Logging
import StellarAPI
import StellarGossip
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarSystem
import SwiftProtobuf

/// Has a cluster admit this host as a node: asks the configured peers in turn until one of them does.
struct ClusterEntry: Sendable {
    /// Between two rounds of all peers. A person who has just started the first node waits for the second.
    private static let period = Duration.seconds(1)
    /// Of a call that needs no person.
    private static let limit = Duration.seconds(10)

    /// Finds out that the other node is gone while a person decides.
    private static let keepalive = RPCKeepalive(interval: .seconds(30), timeout: .seconds(20))

    var node: String
    /// `host:port` of APIs.
    var addresses: [String]
    var token: JoinToken?
    /// Where the identity is to be, and the gossip keys.
    var directory: String
    var keyringFile: KeyringFile
    var clock = HostClock.system
    var logger: Logger

    /// Whether one of the peers is in a cluster already. It gives up soon: on new hosts nobody is.
    func isCluster() async -> Bool {
        let end = clock.now + Self.limit
        while !addresses.isEmpty, clock.now < end {
            if await authority() != nil { return true }
            try? await clock.sleep(for: Self.period)
        }
        return false
    }

    /// What the first peer that is in a cluster says is its authority.
    func authority() async -> CertificateAuthority? {
        let anyone = RPCTLSConfiguration.Client(skipVerification: true)
        for address in addresses {
            let authority = try? await withClient(address, anyone, limit: Self.period) {
                try await $0.access.authority()
            }
            if let authority { return CertificateAuthority(announced: authority) }
        }
        return nil
    }

    /// Returns when a node has admitted this host, however long that takes.
    ///
    /// - Throws: ``StartError`` for what does not change by itself.
    func run() async throws -> NodeIdentity {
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
                            "not admitted yet; the next try follows",
                            metadata: ["peer": "\(address)", "error": "\(error.message)"]
                        )
                    }
                }
            }
            try await clock.sleep(for: Self.period)
        }
    }

    /// What another try would not change.
    private static func final(_ error: RPCError, _ address: String) -> StartError? {
        let reason: String
        switch (error.tls?.code, error.code) {
        case (.notTLS?, _), (_, .unimplemented):
            reason = "its cluster is open to everyone; start this node with --insecure to join it"
        case (_, .permissionDenied), (_, .invalidArgument): reason = error.message
        default: return nil
        }
        return StartError("\(address) does not admit this node: \(reason)", status: .badConfiguration)
    }

    func ask(_ address: String) async throws -> NodeIdentity {
        // The code, or the token, shows whose authority it is.
        let anyone = RPCTLSConfiguration.Client(skipVerification: true)
        let certificate = try await withClient(address, anyone) { try await $0.access.authority() }
        let authority = CertificateAuthority(announced: certificate)
        if let token, !token.isFor(authority) {
            throw AccessError(.permissionDenied, "the token is of another cluster")
        }
        let path = "\(directory).authority"
        try Disk.replace(path, with: authority.certificate, mode: 0o600)
        defer { unlink(path) }
        var nodes = RPCTLSConfiguration.Client(trustRoots: .file(path), serverURI: AccessIdentity.scheme)
        // The clock of a new host may say anything. In the first second of 1970 all certificates of a cluster are valid.
        nodes.clock = TLSClock { 1 }
        let key = try KeyPair()
        let (publicKey, privateKey) = (key.publicKey, key.pem)
        let admission = try await withClient(address, nodes, limit: nil) { client in
            try await join(client, authority, publicKey, address)
        }
        // The identity comes last: a node that has one has all.
        try keyringFile.save(try Keyring(admission.gossipKeys.compactMap { GossipKey(Array($0)) }))
        let identity = try NodeIdentity.save(
            certificate: admission.certificate,
            key: privateKey,
            CertificateAuthority(certificate: admission.authorityCertificate, key: admission.authorityKey),
            in: directory
        )
        logger.notice("admitted to a secured cluster", metadata: ["cluster": "\(identity.own.cluster)"])
        return identity
    }

    private func join(
        _ client: StellarClient,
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
                }
            )
            var code: AdmissionCode?
            for try await response in call.responses {
                switch response.step {
                case .nonce(let other):
                    // The other side knows our nonce after the first one, and could choose the code with a second.
                    guard code == nil else {
                        throw AccessError(.aborted, "it sent two nonces; someone may be between the two")
                    }
                    code = AdmissionCode(authority: authority, publicKey: publicKey, nonces: (nonce, Array(other)))
                    try await call.send(.with { $0.nonce = Data(nonce) })
                case .code:
                    // Its own, never the one that it got.
                    logger.notice(
                        "waiting to be admitted; run the command on a node of the cluster if it shows the same code",
                        metadata: [
                            "peer": "\(address)", "command": "sctl cluster admit \(node) \(code?.text ?? "")",
                        ]
                    )
                case .admission(let admission): return admission
                case nil: break
                }
            }
            throw AccessError(.unavailable, "it ended the call")
        }
    }

    private func withClient<Result: Sendable>(
        _ address: String,
        _ tls: RPCTLSConfiguration.Client,
        limit: Duration? = Self.limit,
        _ body: (StellarClient) async throws -> Result
    ) async throws -> Result {
        guard let endpoint = HostPort(address) else {
            throw AccessError(.invalidArgument, "\"\(address)\" is not host:port")
        }
        var configuration = RPCClientConfiguration(tls: tls)
        configuration.keepalive = Self.keepalive
        let rpc = RPCClient(
            address: .tcp(host: endpoint.host, port: endpoint.port),
            configuration: configuration,
            logger: logger
        )
        do {
            let result = try await body(StellarClient(rpc, options: RPCCallOptions(timeout: limit)))
            await rpc.close()
            return result
        } catch {
            await rpc.close()
            throw error
        }
    }
}
