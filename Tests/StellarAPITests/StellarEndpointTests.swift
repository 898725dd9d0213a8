import StellarCore
import StellarRPC
import StellarTestKit
import Testing

@testable import StellarAPI

@Suite("The daemon's address")
struct StellarEndpointTests {
    private func endpoint(
        _ address: String = "h:1",
        cert: String? = nil,
        key: String? = nil,
        ca: String? = nil,
        skipVerify: Bool = false
    ) throws -> StellarEndpoint {
        let tls = ClientTLS(certificate: cert, key: key, authorities: ca, skipVerification: skipVerify)
        return try StellarEndpoint(address, tls: tls)
    }

    @Test(
        "Host and port, host alone, IPv6, unix",
        arguments: [
            ("10.0.1.33:9000", RPCAddress.tcp(host: "10.0.1.33", port: 9000)),
            ("node-1", .tcp(host: "node-1", port: 9000)),
            ("[::1]:77", .tcp(host: "::1", port: 77)),
            ("unix:///run/stellar/stellar.sock", .unix(path: "/run/stellar/stellar.sock")),
        ]
    )
    func addresses(_ text: String, _ address: RPCAddress) throws {
        try expectEqual(endpoint(text).address, address)
    }

    @Test("Invalid addresses are refused", arguments: ["", "unix://", "h:99999", ":9000:9000"])
    func refused(_ text: String) {
        #expect(throws: StellarError.self) { try endpoint(text) }
    }

    @Test("Without files it is plaintext")
    func plaintext() throws {
        try expectNil(endpoint().tls)
    }

    @Test("A certificate alone verifies the daemon")
    func certAlone() throws {
        let tls = try #require(try endpoint(cert: "ca.pem").tls)
        #expect(tls.trustRoots == .file("ca.pem"))
        #expect(tls.identity == nil)
        #expect(!tls.skipVerification)
    }

    @Test("A certificate with a key is a client certificate, and the system's trust roots are used")
    func identity() throws {
        let tls = try #require(try endpoint(cert: "c.pem", key: "k.pem").tls)
        #expect(tls.trustRoots == .system)
        #expect(tls.identity == .init(certificateChainFile: "c.pem", privateKeyFile: "k.pem"))
    }

    @Test("Verification can be skipped with or without a client certificate")
    func skipVerify() throws {
        try expectEqual(endpoint(skipVerify: true).tls?.skipVerification, true)
        try expectEqual(endpoint(cert: "c", key: "k", skipVerify: true).tls?.skipVerification, true)
    }

    @Test("A CA file works with a client certificate, which requires its key")
    func authority() throws {
        try expectEqual(endpoint(cert: "c", key: "k", ca: "ca").tls?.trustRoots, .file("ca"))
        #expect(throws: StellarError.self) { try endpoint(cert: "c", ca: "ca") }
        #expect(throws: StellarError.self) { try endpoint(key: "k") }
    }
}
