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
@testable import StellarCLI

/// Tests which numbers of replicas a deploy asks to replace earlier scaling.
struct StatedReplicasTests {
    private static let warning = "shop.web keeps the 3 replicas that were set with sctl scale"
    private static let file = """
        name: shop
        services:
          agent: {image: a, deploy: {mode: global}}
          web: {image: a, deploy: {replicas: 2}}
          worker: {image: a}
        """

    /// Runs `body` with a daemon's address and a project's directory, and returns the services that the requests state.
    @discardableResult
    private func stated(by body: (_ address: String, _ directory: String) async throws -> Void) async throws -> [String]
    {
        var services: [String] = []
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) -> ApplicationGetResponse in
                    throw RPCError(.notFound, "no such app")
                },
                daemon.unary(StellarMethods.Application.plan) { (_: ApplicationPlanRequest) in
                    ApplicationPlanResponse.with { $0.warnings = [Self.warning] }
                },
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    var progress = ApplicationProgress()
                    progress.result.outcome = .succeeded
                    progress.result.warnings = [Self.warning]
                    try await writer.send(progress)
                },
            ]
        } _: { address, daemon in
            try await TemporaryDirectory.with { directory in
                try TemporaryDirectory.write(Self.file.utf8, to: "\(directory)/compose.yaml")
                try await body(address, directory)
            }
            let request = try #require(daemon.requests.last { $0.contains("spec: ") })
            services = request.matches(of: /stated_replicas: "(\w+)"/).map { String($0.1) }
        }
        return services
    }

    @Test(arguments: [[], ["--dry-run"]], [[], ["web"]])
    func onlyTheScaleOptionStatesACountOfAFile(mode: [String], scaled: [String]) async throws {
        let services = try await stated { address, directory in
            let options = mode + scaled.flatMap { ["--scale", "\($0)=2"] }
            let arguments = ["-a", address, "deploy", "-f", "\(directory)/compose.yaml"] + options
            await expectEqual(SctlMain.run(arguments: arguments, console: Transcript().console), .ok)
        }
        #expect(services == scaled)
    }

    @Test func aProjectStatesItsEditedCountsAndThoseOfTheOptions() async throws {
        for (counts, expected) in [([:], ["worker"]), (["web": 2], ["web", "worker"])] {
            let services = try await stated { address, directory in
                var project = try ComposeProject(directory: directory)
                let index = try #require(project.app.services.firstIndex { $0.name == "worker" })
                project.app.services[index].replicas = 4
                var options = DeployOptions()
                options.replicas = counts
                _ = try await ClusterClient.withClient(to: .address(address)) { [project, options] client in
                    try await client.deploy(project, options: options)
                }
            }
            #expect(services == expected)
        }
    }

    @Test func anAppMadeInCodeStatesTheCountOfEachDeployedService() async throws {
        for (selected, expected) in [([], ["web", "worker"]), (["web"], ["web"])] {
            let services = try await stated { address, directory in
                let app = try ComposeProject(directory: directory).app
                var options = DeployOptions()
                options.services = Set(selected)
                _ = try await ClusterClient.withClient(to: .address(address)) { [options] client in
                    try await client.deploy(app: app, options: options)
                }
            }
            #expect(services == expected)
        }
    }

    @Test(arguments: [[], ["--dry-run"]])
    func remainingScalingIsReportedInQuietAndJSONOutput(mode: [String]) async throws {
        try await stated { address, directory in
            let arguments = ["-a", address, "deploy", "-f", "\(directory)/compose.yaml"] + mode
            let quiet = Transcript()
            await expectEqual(SctlMain.run(arguments: arguments + ["-q"], console: quiet.console), .ok)
            #expect(quiet.error.contains("shop.web keeps the 3 replicas"))
            let json = Transcript()
            await expectEqual(SctlMain.run(arguments: arguments + ["-o", "json"], console: json.console), .ok)
            #expect(json.out.contains(Self.warning))
        }
    }
}
