import StellarAPI
import StellarCore
import StellarGossip
import StellarPlanning
import StellarStore
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

@Suite(.timeLimit(.minutes(10)))
struct SecretCommandTests {
    private let input = SecretInput(clusterKey: GossipKey([UInt8](repeating: 7, count: 32)))

    private func app(source: SecretSource? = .generate) -> App {
        var service = Service.sample("db")
        service.node = "n1"
        service.process.env = ["PW=secret://pw"]
        var app = App(name: "demo", services: [service])
        app.secrets["pw"] = source
        return app
    }

    private func value(on apps: Orchestrator) throws -> [UInt8] {
        let version = try apps.context.cache.current.desired("demo").app.secretVersions["pw"]
        return try #require(apps.secrets.secrets(of: "demo").value(of: "pw", version: version)).bytes
    }

    private func set(_ text: String, on apps: Orchestrator) async throws {
        guard let command = try await apps.secrets.set("pw", of: "demo", to: Array(text.utf8), replaces: true) else {
            return
        }
        try await apps.commands.run(command) { _ in }
    }

    @Test func nodesThatGenerateASecretAtOnceAgree() async throws {
        try await FakeNodes.with { nodes in
            var pins: [[String: String]] = []
            var values: Set<[UInt8]> = []
            for name in ["n1", "n2"] {
                var secrets = try nodes[name].apps.secrets.secrets(of: "demo")
                pins.append(try secrets.pin(app(), isRollback: false, input: input, now: 1).secretVersions)
                values.formUnion(secrets.changes.compactMap(\.value))
            }
            // One value and one record of the current version.
            #expect(pins[0] == pins[1] && pins[0].count == 1 && values.count == 2)
        }
    }

    @Test func aDeployRefusesAReferenceThatWouldStayLiteral() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            let text = "requirepass secret://pw"
            let upload = FileTree.file(mode: 0o644, bytes: Array(text.utf8)).encoded
            let digest = FileTree.digest(of: upload)
            for content in [ServiceFile.Content.text(text), .digest(digest)] {
                var spec = app()
                spec.services[0].files = [ServiceFile(content, destination: "/redis.conf")]
                var draft = ChangeRequest(.deploy(spec), by: .daemon)
                draft.files = [digest: upload]
                let request = draft
                let error = await #expect(throws: AppError.self) {
                    try await apps.commands.run(request) { _ in }
                }
                #expect(error?.message.contains("would stay as it is") == true, "\(error?.message ?? "")")
            }
            #expect(apps.context.cache.current.apps.isEmpty)
        }
    }

    @Test func aValueThatBreaksItsURLIsRefused() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            var draft = app(source: nil)
            draft.services[0].process.env = ["URL=postgres://app:secret://pw@db/app"]
            let spec = draft
            try await set("p@ss/w#rd", on: apps)
            await #expect(throws: AppError.self) { try await apps.commands.run(.deploy(spec)) { _ in } }
            // The dry run of a deploy that uploads a better value has only its name.
            var request = ChangeRequest(.deploy(spec), by: .daemon)
            request.secrets = SecretInput(values: ["pw": []])
            _ = try await apps.commands.dryRun(request)
            try await apps.commands.run(.deploy(spec), secrets: SecretInput(values: ["pw": Array("p%40ss".utf8)])) {
                _ in
            }
            await #expect(throws: AppError.self) { try await set("a/b", on: apps) }
            try expectEqual(value(on: apps), Array("p%40ss".utf8))
        }
    }

    @Test func aGeneratedSecretStaysUntilItIsDeleted() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            try await apps.commands.run(.deploy(app()), secrets: input) { _ in }
            let first = try value(on: apps)
            await #expect(throws: AppError.self) { try await apps.secrets.delete("pw", of: "demo") }
            try await apps.commands.run(.delete("demo")) { _ in }
            // Without the key, a second generation would give another value.
            try await apps.commands.run(.deploy(app())) { _ in }
            try expectEqual(value(on: apps), first)
            #expect(first.count == 32)
            try await apps.commands.run(.delete("demo")) { _ in }
            try await apps.secrets.delete("pw", of: "demo")
            try await apps.commands.run(.deploy(app()), secrets: input) { _ in }
            try expectNotEqual(value(on: apps), first)
        }
    }

    @Test func lastDeployedSecretValueIsCurrent() async throws {
        try await FakeNodes.with { nodes in
            let node = try nodes["n1"]
            let apps = node.apps
            try await set("one", on: apps)
            try await apps.commands.run(.deploy(app(source: nil))) { _ in }
            for _ in 1...2 { try await set("two", on: apps) }
            try expectEqual(node.view.history(of: "demo").map(\.changes), [["db: secret pw"], []])
            // A rollback restores code, and keeps the values of secrets.
            await #expect(throws: AppError.self) { try await apps.rollback("demo", to: "1") { _ in } }
            var changed = app(source: nil)
            changed.services[0].process.args = ["changed"]
            try await apps.commands.run(.deploy(changed)) { _ in }
            try await set("rotated", on: apps)
            try await apps.rollback("demo", to: "") { _ in }
            try expectNotEqual(apps.context.cache.current.desired("demo").app.services[0].process.args, ["changed"])
            try expectEqual(value(on: apps), Array("rotated".utf8))
            try await set("three", on: apps)
            try await apps.commands.run(.delete("demo")) { _ in }
            try await apps.commands.run(.deploy(app(source: nil))) { _ in }
            try expectEqual(value(on: apps), Array("three".utf8))
        }
    }

    @Test(arguments: ["", "\n"]) func anEmptyUploadDoesNotReplaceAValue(blank: String) async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            func deploy(_ bytes: [UInt8]) async throws {
                try await apps.commands.run(.deploy(app(source: nil)), secrets: SecretInput(values: ["pw": bytes])) {
                    _ in
                }
            }
            func plan(empty: Set<String>) async throws {
                var request = ChangeRequest(.deploy(app(source: nil)))
                request.secrets = SecretInput(values: ["pw": []])
                _ = try await apps.commands.dryRun(request, emptySecrets: empty)
            }
            // An optional secret may be empty from the start.
            for _ in 1...2 { try await deploy([]) }
            try await plan(empty: ["pw"])
            try await deploy([65])
            try await plan(empty: [])
            await #expect(throws: (any Error).self) { try await plan(empty: ["pw"]) }
            let error = await #expect(throws: AppError.self) { try await deploy(Array(blank.utf8)) }
            #expect(error?.message.contains("demo.pw") == true)
            try expectEqual(value(on: apps), [65])
        }
    }

    @Test func badInputIsRefused() async throws {
        try await FakeNodes.with { nodes in
            let apps = try nodes["n1"].apps
            func message(_ body: () async throws -> Void) async -> String {
                await #expect(throws: AppError.self) { try await body() }?.message ?? ""
            }
            for (source, text) in [(nil, "sctl secrets set demo.pw"), (SecretSource.file("/etc/shadow"), "only sctl")] {
                await expectValue(message { try await apps.commands.run(.deploy(app(source: source))) { _ in } }) {
                    $0.contains(text)
                }
            }
            let large = String(repeating: "x", count: Secret.maximumSize + 1)
            await expectValue(message { try await set(large, on: apps) }) { $0.contains("the limit is") }
            let many = SecretInput(values: Dictionary(uniqueKeysWithValues: (0...100).map { ("s\($0)", [1]) }))
            let tooMany = await message { try await apps.commands.run(.deploy(app()), secrets: many) { _ in } }
            #expect(tooMany.contains("at most 100"))
            let limited = Requester(role: .deploy, apps: ["other"])
            let refusal = await message {
                _ = try await apps.secrets.set("pw", of: "demo", to: Array("x".utf8), replaces: true, by: limited)
            }
            #expect(refusal.contains("limited to the apps other") && refusal.contains("-p APP"))
            #expect(apps.secrets.secrets(of: "demo").versions.isEmpty)
        }
    }
}
