import FoundationEssentials
import StellarCore
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarRuntime

struct RegistryAuthenticatorTests {
    @Test func passwordIsNotSentToPlainHTTPTokenServer() throws {
        let (plain, encrypted) = (try #require(URLParts("http://auth.example/token")), "https://registry.example/v2/")
        let password = Credentials.basic(user: "user", password: "password")
        #expect(RegistryAuthenticator.secrets(password, for: plain, of: encrypted) == .none)
        #expect(RegistryAuthenticator.secrets(password, for: plain, of: "http://registry.example/v2/") == password)
        let server = try #require(URLParts("https://auth.example/token"))
        #expect(RegistryAuthenticator.secrets(password, for: server, of: encrypted) == password)
    }

    @Test(arguments: [
        ("r.io/acme/web", "r.io/acme"), ("r.io/acme/db", "r.io/acme/db"), ("r.io/acme/db/tools", "r.io/acme/db"),
        ("r.io/acme-labs/web", "r.io"),
    ])
    func usesTheLoginWithTheLongestPath(image: String, login: String) async throws {
        var logins: [String: Credentials] = [:]
        for name in ["r.io", "r.io/acme", "r.io/acme/db"] { logins[name] = .registryToken(name) }
        let authority = RegistryAuthenticator(
            reference: try ImageReference.parse(image),
            configs: [],
            lookedIn: [],
            logins: logins,
            environment: [:],
            http: CurlClient()
        )
        let endpoint = RegistryEndpoint(base: "https://r.io", capabilities: [], namespace: nil)
        let challenges = AuthChallenge.parse("Bearer realm=\"r\"")
        _ = try await authority.renew(
            challenges,
            from: endpoint,
            refused: nil,
            template: HTTPRequest(.get, endpoint.base)
        )
        await expectEqual(authority.header(for: endpoint), "Bearer \(login)")
        await expectValue(authority.explanation(for: endpoint)) { $0.contains("`sctl images login \(login)`") }
    }

    @Test func parsesLoginScopes() throws {
        try expectEqual(LoginScope("index.docker.io/acme/").name, "docker.io/acme")
        try expectEqual(LoginScope("localhost:5000").name, "localhost:5000")
        for text in ["", "acme", "acme/web", "https://r.io", "r.io/Acme", "r.io/web:1", "pushed.stellar/web"] {
            #expect(throws: StellarError.self) { try LoginScope(text) }
        }
    }

    /// An HTTPS registry can redirect anywhere, including to a host for which the node has a password.
    @Test(arguments: [false, true]) func aRedirectOutOfEncryptionGetsNoPassword(_ isUnprotected: Bool) async throws {
        let config = Data(#"{"auths":{"other.example:5000":{"auth":"dTpw"}}}"#.utf8)
        let authority = RegistryAuthenticator(
            reference: try ImageReference.parse("registry.example/a"),
            configs: [try DockerConfig(parsing: config, file: "config.json")],
            lookedIn: ["config.json"],
            environment: [:],
            http: CurlClient()
        )
        var place = RegistryEndpoint(base: "http://other.example:5000", capabilities: [], namespace: "registry.example")
        place.isUnprotected = isUnprotected
        let (challenges, request) = (AuthChallenge.parse("Basic realm=\"r\""), HTTPRequest(.get, place.base))
        let isRenewed = try await authority.renew(challenges, from: place, refused: nil, template: request)
        #expect(isRenewed == !isUnprotected)
        await expectEqual(authority.header(for: place), (isUnprotected ? nil : "Basic dTpw"))
        await expectEqual(authority.explanation(for: place).contains("password was not sent"), isUnprotected)
    }
}
