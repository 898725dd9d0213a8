import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes

/// Each call is a round trip, so a deploy asks for a plan only if a question needs it, and then only once.
@Suite(.timeLimit(.minutes(5)))
struct DeployCallTests {
    private static func shop(_ settings: String) -> String {
        "{name: shop, services: {web: {\(settings)}}, volumes: {data: {}}}"
    }

    private static let migrating = "ports: ['8080:80'], pre_start: [{command: [migrate]}]"
    private static let withData = "\(migrating), volumes: ['data:/data']"

    /// Runs `body` with a project, and returns the requests that it has made.
    private func requests(
        for settings: String,
        over deployed: App? = nil,
        plan: @escaping @Sendable () throws -> ApplicationPlanResponse = { ApplicationPlanResponse() },
        _ body: (ClusterClient, ComposeProject) async throws -> Void
    ) async throws -> [String] {
        var requests: [String] = []
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) -> ApplicationGetResponse in
                    guard let deployed else { throw RPCError(.notFound, "no such app") }
                    return .with { $0.application.definition = ApplicationCreateRequest(AppSpec(deployed)) }
                },
                daemon.unary(StellarMethods.Application.plan) { (_: ApplicationPlanRequest) in try plan() },
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    try await writer.send(ApplicationProgress.with { $0.result.outcome = .succeeded })
                },
                daemon.accepts(StellarMethods.Volumes.list, VolumeListRequest.self),
                daemon.unary(StellarMethods.Volumes.create) { (_: VolumeCreateRequest) -> Google_Protobuf_Empty in
                    throw RPCError(.resourceExhausted, "the disk is full")
                },
            ]
        } _: { address, daemon in
            try await TemporaryDirectory.with { directory in
                let project = try ComposeProject(contents: Array(Self.shop(settings).utf8), directory: directory)
                try await ClusterClient.withClient(to: .address(address)) { try await body($0, project) }
            }
            requests = daemon.requests
        }
        return requests
    }

    private func methods(of requests: [String]) -> [String] { requests.map { String($0.prefix { $0 != ":" }) } }

    /// The app as the cluster stores it, if its image was pushed.
    private func deployed(_ settings: String) async throws -> App {
        var app = try await TemporaryDirectory.with {
            try ComposeProject(contents: Array(Self.shop("image: 'web:1', \(settings)").utf8), directory: $0).app
        }
        app.services[0].image = try #require(ImageReference("web:1")?.pushed(for: "shop")).description
        return app
    }

    @Test(arguments: [
        (withData, "image: 'web:1'"), (withData, "image: 'web:1', environment: {A: b}"), (migrating, "image: 'web:2'"),
        ("ports: ['8080:80'], volumes: ['data:/data']", "image: 'web:2'"),
    ])
    func anUpdateWithoutAPossibleQuestionNeedsNoPlan(kept: String, changed: String) async throws {
        let made = try await requests(for: "\(changed), \(kept)", over: deployed(kept)) { try await $0.deploy($1) }
        #expect(methods(of: made) == ["Get", "Create"])
    }

    @Test func allQuestionsAndADryRunShareOnePlan() async throws {
        let settings = "image: 'web:0', privileged: true, " + Self.withData.replacing("8080", with: "9090")
        let made = try await requests(for: settings, over: deployed(Self.withData)) {
            var plan = ApplicationPlanResponse()
            plan.firewalledPorts = [.with { $0.name = "shop.web" }]
            plan.newPrivileges = ["privileged"]
            plan.migrationRisk = "the data is newer"
            return plan
        } _: { client, project in
            let plan = try await client.prepare(project).recentPlan()
            #expect(plan.risks.map(\.kind) == [.unguardedPort, .newPrivileges, .migratedData])
            #expect(plan.questions.count == 3)
        }
        #expect(methods(of: made) == ["Get", "Plan"])
    }

    @Test func aRefusedPlanIsNotRequestedAgain() async throws {
        let made = try await requests(for: "image: db, ports: ['5432:5432'], volumes: ['/srv:/srv:ro']") {
            throw RPCError(.failedPrecondition, "a secret is missing")
        } _: { client, project in
            let error = await #expect(throws: StellarError.self) { try await client.prepare(project) }
            #expect(error?.message == "a secret is missing")
        }
        #expect(methods(of: made) == ["Get", "Plan"])
    }

    /// Another app may have taken the port since the preparation, and a refused deploy must leave no volume behind.
    @Test(arguments: [nil, 0] as [Int?]) func newVolumesArePlacedByANewPlan(version: Int?) async throws {
        let made = try await requests(for: "image: web, ports: ['8080:80'], volumes: ['./uploads:/uploads']") {
            var step = ApplicationPlanStep()
            (step.replica, step.node, step.action) = ("shop.web.0", "n2", "create")
            return ApplicationPlanResponse.with { [step] in $0.steps = [step] }
        } _: { client, project in
            let error = await #expect(throws: StellarError.self) {
                try await client.deploy(project, options: DeployOptions(expectedVersion: version))
            }
            #expect(error?.message == "the disk is full")
        }
        #expect(methods(of: made).count { $0 == "Plan" } == 2, "\(methods(of: made))")
        #expect(made.last?.contains(#"node: "n2""#) == true)
    }
}
