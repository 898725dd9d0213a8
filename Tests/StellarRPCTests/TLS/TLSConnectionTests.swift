import Logging
import NIOCore
import StellarRPC
import StellarTestKit
import Testing

/// A client and a server on loopback; one of them or both use TLS.
@Suite struct TLSConnectionTests {
    /// The error of a call of the client.
    private func outcome(
        server: RPCTLSConfiguration.Server?,
        client: RPCTLSConfiguration.Client?
    ) async throws -> RPCError? {
        try await withLoopback(
            echoMethods,
            server: RPCServerConfiguration(tls: server),
            client: RPCClientConfiguration(tls: client)
        ) { client, _ in
            await failure { try await client.unary(method("Unary"), ByteBuffer()) }
        }
    }

    @Test func connectsIfBothSidesAgreeOnTLS() async throws {
        try await TLSFixture.with { fixture in
            let good = try await outcome(server: fixture.serverConfiguration, client: fixture.clientConfiguration)
            #expect(good == nil)
            try await expectNil(outcome(server: nil, client: nil))
        }
    }

    @Test func revokedClientsCannotDisplaceAValidOne() async throws {
        struct Authorizer: RPCAuthorizer {
            func authorize(_ caller: Caller, calling method: RPCMethod) {}
            func recognizes(_ caller: Caller) -> Bool { caller.certificate?.commonName != "revoked" }
        }
        try await TLSFixture.with { fixture in
            var server = RPCServerConfiguration(tls: fixture.mutualServerConfiguration)
            server.limits.maxConnections = 2
            let valid = RPCClientConfiguration(tls: fixture.mutualClientConfiguration)
            var revoked = valid
            revoked.tls?.identity = try await fixture.identity(
                fixture.authority.issue("revoked", names: ["DNS:revoked"], for: .client)
            )
            let methods: [RPCMethodHandler] = [
                .unary(bytes: "Ends") { _, call in ByteBuffer(string: "\(call.caller.ends as Any)") }
            ]
            try await withLoopback(methods, authorizer: Authorizer(), server: server, client: valid) { client, _ in
                let connection = try await client.unary(method("Ends"), ByteBuffer())
                let others = (1...3).map { _ in RPCClient(address: client.address, configuration: revoked) }
                for other in others { _ = await failure { try await other.unary(method("Ends"), ByteBuffer()) } }
                try await expectEqual(client.unary(method("Ends"), ByteBuffer()), connection)
                for other in others { await other.close() }
            }
        }
    }

    @Test func plaintextClientReportsTLSRequired() async throws {
        try await TLSFixture.with { fixture in
            let error = try await outcome(server: fixture.mutualServerConfiguration, client: nil)
            #expect(error?.code == .unavailable)
            #expect(error?.tls == RPCTLSError(.tlsRequired, "the server speaks TLS"), "\(error as Any)")
            #expect(error?.message.hasPrefix("cannot connect to 127.0.0.1:") == true)
        }
    }

    @Test func tlsClientReportsPlaintextServer() async throws {
        try await TLSFixture.with { fixture in
            let error = try await outcome(server: nil, client: fixture.clientConfiguration)
            #expect(error?.code == .unavailable)
            #expect(error?.tls == RPCTLSError(.notTLS, "the peer does not speak TLS"), "\(error as Any)")
        }
    }

    /// With TLS 1.3 the client finishes before the server checks its certificate, and gets the error with its first
    /// call.
    @Test func clientReportsMissingCertificate() async throws {
        try await TLSFixture.with { fixture in
            let error = try await outcome(
                server: fixture.mutualServerConfiguration,
                client: fixture.clientConfiguration
            )
            #expect(error?.tls?.code == .certificateRequired, "\(error as Any)")
        }
    }

    @Test(arguments: [
        ("stellar://c1/node/ctr-01", true), ("stellar://c1/node/", true), ("stellar://c1/node/ctr-0", false),
        ("stellar://c2/node/", false), ("stellar://c1/node/ctr-01/", false),
    ])
    func aServerIsVerifiedByItsURI(uri: String, isRight: Bool) async throws {
        try await TLSFixture.with { fixture in
            let node = try await fixture.authority.issue("node", names: ["URI:stellar://c1/node/ctr-01"], for: .server)
            let server = RPCTLSConfiguration.Server(identity: fixture.identity(node))
            var client = fixture.clientConfiguration
            client.serverURI = uri
            let error = try await outcome(server: server, client: client)
            #expect(error?.tls?.code == (isRight ? nil : .wrongName), "\(error as Any)")
        }
    }

    @Test func aMissingFileIsNamed() async throws {
        try await TLSFixture.with { fixture in
            var configuration = fixture.clientConfiguration
            configuration.trustRoots = .file("/none.pem")
            let error = try await outcome(server: fixture.serverConfiguration, client: configuration)
            #expect(error?.code == .unavailable)
            #expect(error?.tls?.message == "CA certificate /none.pem cannot be read: No such file or directory")
        }
    }

    @Test(
        arguments: [("a", false, nil), ("b", false, .wrongName), ("a", true, .untrusted)]
            as [(String, Bool, RPCTLSError.Code?)]
    )
    func clientsShareFilesAndRefuseRevokedServers(name: String, isRevoked: Bool, code: RPCTLSError.Code?) async throws {
        try await TLSFixture.with { fixture in
            let node = try await fixture.authority.issue("node", names: ["URI:stellar://c1/node/a"], for: .server)
            var tls = fixture.clientConfiguration
            tls.serverURI = "stellar://c1/node/"
            var client = RPCClientConfiguration(tls: tls)
            client.tls?.serverURI = "stellar://c1/node/\(name)"
            client.tlsSource = try TLSContextSource(
                client: tls,
                isRevoked: { _ in isRevoked },
                logger: Logger(label: "test")
            )
            let server = RPCServerConfiguration(tls: .init(identity: fixture.identity(node)))
            let error = try await withLoopback(echoMethods, server: server, client: client) { client, _ in
                await failure { try await client.unary(method("Unary"), ByteBuffer()) }
            }
            #expect(error?.tls?.code == code && (error == nil) == (code == nil), "\(error as Any)")
        }
    }
}
