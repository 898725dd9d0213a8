import StellarTestKit
import Testing

@Suite(.requires(.root, .netns), .timeLimit(.minutes(10)))
struct AdviceTests {
    @Test func printedAdviceReachesTheClusterThatGaveIt() async throws {
        try await StellarCluster.with(2) { cluster in
            let (production, staging) = (cluster.nodes[0], cluster.nodes[1])
            var login = ""
            for (node, user) in [(production, "on-production"), (staging, "on-staging")] {
                node.flags = []
                try await node.start()
                login = try await node.sctl("access", "grant", user, "--role", "admin")
            }
            // Without options, sctl talks to production.
            let environment = try staging.sctlCommand(login: login).prefix(2) + ["STELLAR_ADDR=\(production.socket)"]
            func shell(_ line: String) async throws -> ChildProcess.Result {
                let script = "PATH=$(dirname \(BuiltProduct.path("sctl"))):$PATH; \(line)"
                return try await staging.inside(Array(environment) + ["sh", "-c", script])
            }
            let cases = [
                ("", "on-production"), ("--context default", "on-staging"), ("-a \(staging.socket)", "on-staging"),
            ]
            for (options, user) in cases {
                let refusal = try await shell("sctl \(options) access revoke nobody")
                let advice = try #require(refusal.errors.firstMatch(of: /see: (sctl .*)/), "\(refusal)")
                let list = try await shell(String(advice.1))
                #expect(list.status == 0 && list.output.contains(user), "\(advice.1): \(list)")
            }
        }
    }
}
