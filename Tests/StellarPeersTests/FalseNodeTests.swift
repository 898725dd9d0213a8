import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarPeers

/// Tests a new node that tries to join through an attacker who impersonates a cluster node.
@Suite(.timeLimit(.minutes(5)))
struct FalseNodeTests {
    /// The attacker sends two nonces.
    ///
    /// - Parameter real: The CA of the new node's token. The attacker announces it before its own.
    /// - Returns: The error with which the new node gave up.
    private func attack(real: CertificateAuthority?) async throws -> RPCError {
        try await TemporaryDirectory.with { directory in
            let attacker = try NodeIdentity.found(node: "a", in: "\(directory)/attacker")
            let announced = try (real?.certificate ?? "") + attacker.authority.certificate
            let methods: [RPCMethodHandler] = [
                .unary(StellarMethods.Access.authority) { (_: Google_Protobuf_Empty, _) in
                    AccessAuthorityResponse.with { $0.certificate = announced }
                },
                .bidirectional(StellarMethods.Access.join) {
                    (requests: Admissions.Requests, responses: Admissions.Responses, _) in
                    var iterator = requests.makeAsyncIterator()
                    for _ in 0..<2 {
                        _ = try await iterator.next()
                        try await responses.send(.with { $0.nonce = Data(AdmissionCode.nonce()) })
                    }
                    _ = try await iterator.next()
                },
            ]
            let service = RPCService(name: StellarMethods.Access.serviceName, methods: methods)
            let server = RPCServer(services: [service], configuration: .init(tls: attacker.server))
            let address = try await server.bind(.tcp(host: "127.0.0.1", port: 0))
            let entry = ClusterJoiner(
                node: "new",
                addresses: [],
                token: real.map { JoinToken(authority: $0) },
                directory: "\(directory)/pki",
                keyringFile: KeyringFile(path: "\(directory)/keys"),
                logger: FakeClusterNode.silent
            )
            let error = await #expect(throws: (any Error).self) { try await entry.ask("\(address)") }
            await server.shutdown(grace: .zero)
            return RPCError(of: try #require(error))
        }
    }

    @Test func impostorDoesNotReceiveToken() async throws {
        try await expectEqual(attack(real: .make(cluster: "c1")).tls?.code, .untrusted)
    }

    @Test func impostorCannotChooseAdmissionCode() async throws {
        try await expectEqual(attack(real: nil).code, .aborted)
    }
}
