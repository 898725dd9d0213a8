import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarCLI

struct DeployBuildTests {
    @Test func onlyNamedServicesAndTheirBasesAndDependenciesAreBuilt() async throws {
        let file = """
            name: shop
            services:
              web: {build: {dockerfile_inline: FROM shop-base}, depends_on: [db]}
              base: {build: {dockerfile_inline: FROM a}}
              db: {build: {dockerfile_inline: FROM b}}
              worker: {build: {dockerfile_inline: FROM c}}
            """
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) -> ApplicationGetResponse in
                    throw RPCError(.notFound, "no such app")
                }
            ]
        } _: { address, _ in
            try await TemporaryDirectory.with { directory in
                try TemporaryDirectory.write(file.utf8, to: "\(directory)/compose.yaml")
                try await ClusterClient.withClient(to: .address(address)) { client in
                    var options = DeployOptions()
                    options.builds = .using { _, _ in [] }
                    options.services = ["web"]
                    let deployment = try await client.prepare(ComposeProject(directory: directory), options: options)
                    #expect(deployment.builds.map(\.service) == ["shop.base", "shop.web", "shop.db"])
                    #expect(deployment.spec.app.services.map(\.name) == ["web", "db"])
                }
            }
        }
    }

    @Test func onlyAbandonedDirectoriesAreRemoved() async throws {
        try await TemporaryDirectory.with { parent in
            try await ChildProcess.check("mkdir", ["\(parent)/sctl-unrelated"])
            try ScratchDirectory.with(note: "tag", in: parent) { directory in
                // The copy has no lock, like the directory of a killed process.
                _ = try Program("cp").run(["-rT", "\(directory)/..", "\(parent)/sctl-killed"])
                #expect(ScratchDirectory.removeAbandoned(in: parent) == ["tag"])
                try TemporaryDirectory.write("still in use".utf8, to: "\(directory)/file")
            }
            try await expectEqual(ChildProcess.check("ls", [parent]).split(separator: "\n"), ["sctl-unrelated"])
        }
    }

    @Test func aMissingImageIsFoundBeforeAVolumeIsCreated() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) -> ApplicationGetResponse in
                    throw RPCError(.notFound, "no such app")
                },
                daemon.accepts(StellarMethods.Application.plan, ApplicationPlanRequest.self),
                daemon.accepts(StellarMethods.Images.list, Google_Protobuf_Empty.self),
                daemon.accepts(StellarMethods.Volumes.list, VolumeListRequest.self),
                daemon.accepts(StellarMethods.Volumes.create, VolumeCreateRequest.self),
            ]
        } _: { address, daemon in
            try await TemporaryDirectory.with { directory in
                let file = "{name: shop, services: {web: {build: ., volumes: ['./uploads:/uploads']}}}"
                try TemporaryDirectory.write(file.utf8, to: "\(directory)/compose.yaml")
                let status = await Transcript().sctl(
                    "-a",
                    address,
                    "deploy",
                    "-f",
                    "\(directory)/compose.yaml",
                    "--no-build"
                )
                #expect(status == .notFound)
                #expect(!daemon.requests.contains { $0.hasPrefix("Create") }, "\(daemon.requests)")
            }
        }
    }

    /// The new port makes the preparation ask for a plan.
    @Test func aPlanListsTheBuildsAndIsNotRepeatedBeforeThem() async throws {
        let old = App(name: "shop", services: [Service(name: "web", image: "nginx")])
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) in
                    ApplicationGetResponse.with {
                        $0.application.version = 1
                        $0.application.definition = ApplicationCreateRequest(AppSpec(old))
                    }
                },
                daemon.accepts(StellarMethods.Application.plan, ApplicationPlanRequest.self),
                daemon.accepts(StellarMethods.Images.platforms, Google_Protobuf_Empty.self),
            ]
        } _: { address, daemon in
            try await TemporaryDirectory.with { directory in
                let file = "name: shop\nservices:\n  web:\n    build: .\n    ports: ['8080:80']\n"
                try TemporaryDirectory.write(file.utf8, to: "\(directory)/compose.yaml")
                var options = DeployOptions()
                options.acceptedRisks = Set(DeployRisk.Kind.allCases)
                options.builds = .using { builds, _ in
                    builds.map { PushResult(name: $0.image, digest: "", totalBytes: 0, sentBytes: 0) }
                }
                try await ClusterClient.withClient(to: .address(address)) { client in
                    var deployment = try await client.prepare(ComposeProject(directory: directory), options: options)
                    let unbuilt = deployment
                    try await deployment.upload()
                    #expect(daemon.requests.count { $0.hasPrefix("Plan") } == 1)

                    let image = try #require(unbuilt.builds.first).image
                    let json = try await unbuilt.plan().jsonText().filter { !$0.isWhitespace }
                    #expect(json.contains(#""builds":["\#(image)"]"#))
                }
            }
        }
    }
}
