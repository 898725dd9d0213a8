import StellarAPI
import StellarCore
import StellarPlanning
import StellarRPC
import StellarStore
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarDaemon
@testable import StellarGateway
@testable import StellarPeers
@testable import StellarState

@Suite struct GatewayTests {
    private let time = SteppedClock()
    private let viewer = Requester(name: "bob", role: .view, apps: [], policy: PrivilegePolicy())

    @Test(
        arguments: [
            ("127.0.0.1:5000", "http://127.0.0.1:5000", true), ("[::1]:5000", nil, true), ("Node-1:9001", nil, true),
            ("stellar.test", "https://stellar.test", true), ("stellar.test", "http://stellar.test", false),
            ("stellar.test", "https://shop.stellar.test", false), ("127.0.0.1:5000", "http://127.0.0.1:8080", false),
            ("127.0.0.1:5000", "null", false), ("127.0.0.1.evil.test", nil, false), ("", nil, false),
        ] as [(String, String?, Bool)]
    )
    func hostAndOriginMustMatchExactly(host: String, origin: String?, isAllowed: Bool) {
        let request = GatewayRequest(target: "/", host: host, origin: origin)
        #expect(((try? request.checkOrigin(node: "node-1", publishedHost: "stellar.test")) != nil) == isAllowed)
    }

    @Test func aMisspelledParameterIsNotIgnored() throws {
        let route = try #require(Route.all.first { $0.matches("/v1/apps/shop.web/scale") })
        func arguments(_ body: String) -> [String: String]? {
            try? route.arguments(
                of: GatewayRequest(method: "POST", target: "/v1/apps/shop%2Eweb/scale", body: Array(body.utf8))
            )
        }
        #expect(arguments(#"{"replicas": 2}"#) == ["name": "shop.web", "replicas": "2"])
        for body in ["", "{}", "2", #"{"replica": 2}"#, #"{"replicas": 1.5}"#, #"{"replicas": null}"#] {
            #expect(arguments(body) == nil)
        }
    }

    @Test func theOpenAPIDescriptionHasTheMembersOfResponses() {
        let document = OpenAPI.document
        func properties(_ schema: JSONNode?) -> JSONNode? {
            let name = schema?["$ref"]?.scalar?.trimmingPrefix("#/components/schemas/") ?? ""
            return document["components"]?["schemas"]?[String(name)]?["properties"]
        }
        let operation = document["paths"]?["/v1/apps"]?["get"]
        #expect(
            operation?["operationId"]?.scalar == "getApps" && Set(Route.all.map(\.operationID)).count == Route.all.count
        )
        let apps = properties(operation?["responses"]?["200"]?["content"]?["application/json"]?["schema"])
        let app = properties(apps?["items"]?["items"])
        let jobs = document["paths"]?["/v1/jobs"]?["get"]?["responses"]?["200"]?["content"]?["application/json"]
        let listing = properties(jobs?["schema"])
        #expect(properties(listing?["items"]?["items"])?["runs"] != nil && listing?["missing_nodes"] != nil)
        let status = properties(properties(app?["replicas"]?["items"])?["status"])
        #expect(
            status?["restarts"]?["type"]?.scalar == "integer" && app?["created_at"]?["format"]?.scalar == "date-time"
        )
    }

    private func withTokens(_ body: (BearerTokens, ReplicatedStore) async throws -> Void) async throws {
        try await FakeClusterNode.with(["a"]) { nodes in
            let store = try #require(nodes["a"]).store
            try await body(BearerTokens(store: store, cluster: "c", authority: { "key" }, clock: time.clock), store)
        }
    }

    private func link(_ tokens: BearerTokens) async throws -> String {
        try await tokens.createLink(for: viewer, caller: .unix(path: "/socket"), needsTunnel: true)
    }

    @Test func aLinkStartsOneSessionThatExpires() async throws {
        try await withTokens { tokens, store in
            let (code, late) = (try await link(tokens), try await link(tokens))
            #expect(tokens.owner(of: code, inTunnel: true) == nil)
            async let first = tokens.startSession(code: code)
            let sessions = try await [tokens.startSession(code: code), first].compactMap(\.self)
            try #require(sessions.count == 1)
            #expect(tokens.owner(of: sessions[0], inTunnel: true)?.description == "view bob")
            #expect(tokens.owner(of: sessions[0], inTunnel: false) == nil)
            try await expectNil(tokens.startSession(code: sessions[0]))
            // A restored store may have the sessions of another cluster.
            #expect(
                BearerTokens(store: store, cluster: "other", authority: { "key" }, clock: time.clock).owner(
                    of: sessions[0],
                    inTunnel: true
                )
                    == nil
            )

            time.advance(seconds: BearerTokens.linkLifetime)
            try await expectNil(tokens.startSession(code: late))
            time.advance(seconds: BearerTokens.sessionLifetime)
            #expect(tokens.owner(of: sessions[0], inTunnel: true) == nil)
        }
    }

    @Test func aViewerCannotFillTheStore() async throws {
        try await withTokens { tokens, store in
            await #expect(throws: StellarError.self) { for _ in 0..<100 { _ = try await link(tokens) } }
            #expect(store.rows(in: Tables.bearerTokens).count == BearerTokens.maximumSessions)
        }
    }
}
