import StellarCore
import Testing

@testable import StellarProxy

@Suite struct CaddyReverseProxyTests {
    @Test func hundredsOfClientsCanReuseTheConnectionsToAReplica() throws {
        let version = CaddyVersion(major: 2, minor: 6)
        let configuration = CaddyConfiguration(version: version, httpPort: 80, httpsPort: 443, pagesPort: 6)
        let handler = CaddyReverseProxy(configuration: configuration, name: "web").handler
        let pool = try #require(handler["transport"]?["keep_alive"])
        #expect(pool["max_idle_conns_per_host"]?.scalar == "1024")
        // Without this member, Caddy has no limit for all replicas together.
        #expect(pool["max_idle_conns"] == nil)
    }
}
