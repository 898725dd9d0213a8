import CStellarOpenSSL
import FoundationEssentials
import StellarTestKit
import Testing

@testable import StellarRPC

/// A client with one file for its certificate, its authorities and its key.
@Suite struct TLSLoginTests {
    private func login(
        _ parts: [String],
        _ fixture: TLSFixture,
        mode: String = "600"
    ) async throws
        -> RPCTLSConfiguration.Client
    {
        let path = "\(fixture.directory)/login"
        let texts = try parts.map { try String(contentsOfFile: $0, encoding: .utf8) }
        try TemporaryDirectory.write(("address: 10.0.0.1:9000\n" + texts.joined()).utf8, to: path)
        try await ChildProcess.check("chmod", [mode, path])
        return .init(trustRoots: .file(path), identity: .init(certificateFile: path, privateKeyFile: path))
    }

    @Test func pemBlocksMayBeInAnyOrder() async throws {
        try await TLSFixture.with { fixture in
            let (own, key, authority) = (fixture.client.certificate, fixture.client.key, fixture.authority.certificate)
            // During a rotation, the authority that counts may be the second.
            let other = fixture.server.certificate
            for parts in [
                [own, authority, key], [own, other, authority, key], [own, key, authority], [key, own, authority],
            ] {
                var pair = try TLSPair(try await login(parts, fixture), fixture.mutualServerConfiguration)
                pair.exchange()
                let (client, server) = (pair.atClient, pair.atServer)
                #expect(client.established != nil, "\(parts)")
                #expect(server.established?.peerCertificate?.commonName == "node1", "\(parts)")
            }
        }
    }

    /// In the order of `sctl access grant`.
    @Test func aLoginIsReadInOnePass() async throws {
        try await TLSFixture.with { fixture in
            let (own, key, authority) = (fixture.client.certificate, fixture.client.key, fixture.authority.certificate)
            for (parts, isTaken) in [([own, authority, key], true), ([own, key, authority], false)] {
                _ = try await login(parts, fixture)
                let context = try #require(SSL_CTX_new(TLS_method()))
                defer { SSL_CTX_free(context) }
                #expect(TLSLogin.load("\(fixture.directory)/login", into: context) == isTaken)
            }
        }
    }

    @Test func serverFromAnotherCAIsRejected() async throws {
        try await TLSFixture.with { fixture in
            try await TLSFixture.with { foreign in
                let parts = [fixture.client.certificate, fixture.authority.certificate, fixture.client.key]
                var pair = try TLSPair(try await login(parts, fixture), foreign.serverConfiguration)
                pair.exchange()
                let error = pair.atClient.error
                #expect(error?.code == .untrusted)
            }
        }
    }

    @Test func invalidLoginFileReportsReason() async throws {
        try await TLSFixture.with { fixture in
            let (own, key, authority) = (fixture.client.certificate, fixture.client.key, fixture.authority.certificate)
            let (garbage, empty) = ("\(fixture.directory)/garbage", "\(fixture.directory)/empty")
            try TemporaryDirectory.write(
                "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n".utf8,
                to: garbage
            )
            try TemporaryDirectory.write("-----BEGIN PRIVATE KEY-----\n-----END PRIVATE KEY-----\n".utf8, to: empty)
            let cases = [
                ([own, authority, key], "644", "run: chmod 600"),
                ([own, authority, fixture.server.key], "600", "does not match"),
                ([garbage, authority, key], "600", "cannot be used"),
                ([own, garbage, key], "600", "cannot be used"),
                ([own, authority, empty], "600", "key "),
                ([], "600", "is not PEM"),
            ]
            for (parts, mode, text) in cases {
                let configuration = try await login(parts, fixture, mode: mode)
                let error = #expect(throws: RPCTLSError.self) {
                    try TLSContextSource(client: configuration, logger: .silent)
                }
                #expect(error?.message.contains(text) == true, "\(parts) \(error?.message ?? "")")
            }
        }
    }
}
