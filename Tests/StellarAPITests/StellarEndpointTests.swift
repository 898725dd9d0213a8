import StellarCore
import StellarRPC
import StellarTestKit
import Testing

@testable import StellarAPI

@Suite("The daemon's address")
struct StellarEndpointTests {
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
        try expectEqual(StellarEndpoint(text).address, address)
    }

    @Test("Invalid addresses are refused", arguments: ["", "unix://", "h:99999", ":9000:9000"])
    func refused(_ text: String) {
        #expect(throws: StellarError.self) { try StellarEndpoint(text) }
    }

    @Test("Only a TCP address needs credentials", arguments: [("h:1", true), ("unix:///s", false), ("ssh://h", false)])
    func credentials(_ text: String, _ areNeeded: Bool) throws {
        try expectEqual(StellarEndpoint(text).needsCredentials, areNeeded)
    }

    @Test("A node's certificate is presented only to nodes of its cluster")
    func nodeCertificate() throws {
        let node = NodeCertificate(owner: AccessIdentity(cluster: "c", role: .node, name: "a"), directory: "/pki")
        let endpoint = try StellarEndpoint("h:1").with(node)
        let tls = try #require(endpoint.tls)
        #expect(tls.trustRoots == .file("/pki/authority.pem") && tls.serverURI == "stellar://c/node/")
        #expect(!tls.skipVerification && !endpoint.isOfLogin && endpoint.localNode == "a")
    }
}
