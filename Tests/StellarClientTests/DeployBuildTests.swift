import FoundationEssentials
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Synchronization
import Testing

@testable import ClientFakes

@Suite(.timeLimit(.minutes(5)))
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
                    let options = DeployOptions(services: ["web"])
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
            try ScratchDirectory.with(in: parent) { directory in
                // The copy has no lock, like the directory of a killed process.
                let locked = URL(filePath: directory).deletingLastPathComponent()
                try FileManager.default.copyItem(at: locked, to: URL(filePath: "\(parent)/sctl-killed"))
                ScratchDirectory.removeAbandoned(in: parent)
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
                let error = await #expect(throws: StellarError.self) {
                    try await ClusterClient.withClient(to: .address(address)) { client in
                        try await client.deploy(ComposeProject(directory: directory), options: .init(builder: nil))
                    }
                }
                #expect(error?.code == .notFound)
                #expect(!daemon.requests.contains { $0.hasPrefix("Create") }, "\(daemon.requests)")
            }
        }
    }

    /// Runs `body` with a project whose builder is a shell script, which gets the directory as `$dir`.
    private func withProject(
        builder script: String,
        ports: String = "",
        plan: @escaping @Sendable () async throws -> Void = {},
        _ body: (Deployment, _ directory: String) async throws -> Void
    ) async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) -> ApplicationGetResponse in
                    let old = App(name: "shop", services: [Service(name: "web", image: "nginx")])
                    return .with { $0.application.definition = ApplicationCreateRequest(AppSpec(old)) }
                },
                (
                    StellarMethods.Application.plan,
                    .unary(StellarMethods.Application.plan.name) { (_: ApplicationPlanRequest, _) in
                        try await plan()
                        return ApplicationPlanResponse()
                    }
                ),
                daemon.accepts(StellarMethods.Images.platforms, Google_Protobuf_Empty.self),
                daemon.accepts(StellarMethods.Images.versions, ImagesPushStart.self),
            ]
        } _: { address, _ in
            try await TemporaryDirectory.with { directory in
                try TemporaryDirectory.write(
                    "{name: shop, services: {web: {build: ., ports: [\(ports)]}}}".utf8,
                    to: "\(directory)/compose.yaml"
                )
                let program = "\(directory)/docker"
                try TemporaryDirectory.write("#!/bin/sh\n[ $1 = build ] || exit 0\n".utf8, to: "\(program).in")
                let text = "case $3 in --help) exit 1; esac; dir=\(directory); \(script)"
                try await ChildProcess.check(
                    "sh",
                    ["-c", #"{ cat $0.in; echo "$1"; } > $0; chmod +x $0"#, program, text]
                )
                try await ClusterClient.withClient(to: .address(address)) { client in
                    let options = DeployOptions(builder: LocalBuilder(program: program))
                    try await body(client.prepare(ComposeProject(directory: directory), options: options), directory)
                }
            }
        }
    }

    /// Records that it was terminated. It leaves a process behind that keeps its output open for a while.
    private static let endlessBuild =
        "trap 'touch $dir/stopped; exit 1' TERM; sleep 20 & echo started; while :; do sleep 0.05; done"

    @Test func aFailedBuildGivesItsOutputAsEventsAndInTheError() async throws {
        try await withProject(builder: "echo one; echo two >&2; printf three; exit 1") { deployment, _ in
            try await expectEqual(deployment.plan().builds, deployment.builds.map(\.image))
            let lines = Mutex<[String]>([])
            let error = await #expect(throws: BuildError.self) {
                try await deployment.run {
                    if case .image(.output(let line)) = $0 { lines.withLock { $0.append(line) } }
                }
            }
            #expect(error?.service == "shop.web" && error?.log == ["one", "two", "three"])
            #expect(lines.withLock { $0 } == error?.log)
        }
    }

    /// The new port makes the preparation ask for a plan.
    @Test func aPlanIsNotRepeatedDuringTheBuild() async throws {
        let plans = Atomic(0)
        try await withProject(builder: "sleep 0.5; exit 1", ports: "'8080:80'") {
            plans.add(1, ordering: .relaxed)
        } _: { deployment, _ in
            await #expect(throws: BuildError.self) { try await deployment.run() }
        }
        let count = plans.load(ordering: .relaxed)
        #expect(count == 1)
    }

    @Test func cancellingTheTaskStopsTheBuilder() async throws {
        try await withProject(builder: Self.endlessBuild) { deployment, directory in
            let (started, signal) = AsyncStream.makeStream(of: Void.self)
            let task = Task { try await deployment.run { if case .image(.output) = $0 { signal.finish() } } }
            for await _ in started {}
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }
            try await ChildProcess.check("test", ["-f", "\(directory)/stopped"])
        }
    }

    /// The plan is refused only once the build has started, so they must overlap.
    @Test func aRefusedPlanStopsTheBuilder() async throws {
        let (started, signal) = AsyncStream.makeStream(of: Void.self)
        try await withProject(builder: Self.endlessBuild) {
            for await _ in started {}
            throw RPCError(.failedPrecondition, "a secret is missing")
        } _: { deployment, directory in
            let error = await #expect(throws: StellarError.self) {
                try await deployment.run { if case .image(.output) = $0 { signal.finish() } }
            }
            #expect(error?.message == "a secret is missing")
            try await ChildProcess.check("test", ["-f", "\(directory)/stopped"])
        }
    }
}
