import StellarCore
import StellarTestKit
import Testing

@Suite struct ShortEndpointTests {
    private func app(_ endpoint: String) throws -> App {
        try AppFile.parse(#"{"name": "a", "services": [{"name": "b", "image": "c", "endpoints": [\#(endpoint)]}]}"#)
    }

    @Test(arguments: [
        ("shop.test:8080/http", #""host": "shop.test", "port": 8080"#),
        ("*.shop.test:80/https", #""host": "*.shop.test", "port": 80, "config": {"tls": true}"#),
        ("shop.test/api/v1:80/https", #""host": "shop.test", "port": 80, "config": {"tls": true, "path": "/api/v1"}"#),
    ])
    func equalsTheLongForm(_ short: String, _ members: String) throws {
        try expectEqual(app("\"\(short)\""), app(#"{"service": "http", "protocol": "http", \#(members)}"#))
    }

    @Test(arguments: [
        "", "shop.test", "shop.test:80", ":80/http", "shop.test:x/http", "shop.test:70000/http", "shop.test:80/tcp",
        "https://shop.test:80/https", "a b:80/http",
    ])
    func refuses(_ short: String) {
        let errors = #expect(throws: AppFileErrors.self) { try app("\"\(short)\"") }
        #expect(errors?.errors.map { $0.path.hasPrefix("services[0].endpoints[0]") } == [true])
    }
}
