import StellarAPI
import StellarCore
import StellarPlanning
import StellarRPC
import StellarStore
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarHost
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// What `sctl volumes list`, `ps`, `why` and `cluster health` say about volumes, as seen from n1.
struct VolumesViewTests {
    private static let now: Int64 = 1_000_000
    private let data = VolumeID(app: "demo", name: "data")

    private func view(_ nodes: FakeNodes) async throws -> VolumesView {
        let node = try nodes["n1"]
        return VolumesView(cache: node.reconciler.cache, nodes: await node.apps.context.nodes(), now: Self.now)
    }

    private func rows(_ nodes: FakeNodes, _ names: String...) async throws -> [String] {
        try await view(nodes).list(.with { $0.names = names }).volumes.map {
            "\($0.id) \($0.node) \($0.role.word) \($0.use.word)"
        }
    }

    /// Tells n1 that a node has data that is five minutes old.
    private func publish(
        _ claim: VolumeClaim,
        as role: VolumeStatus.Role,
        on node: String,
        _ nodes: FakeNodes
    )
        async throws
    {
        var status = VolumeStatus(claim: claim, role: role, createdAt: 0)
        if role != .primary {
            status.updatedAt = Self.now - 300
            status.size = 4096
        }
        try await nodes["n1"].store.write([claim.write, Tables.volumes.put(status, at: NestedKey(node, claim.volume))])
    }

    private func app(volume: String = "data") -> App {
        var service = Service.sample("db")
        service.volumes = [Volume(name: volume, destination: "/data")]
        return .sample("demo", [service])
    }

    /// Deploys demo.db with its primary on n2 and a copy on n3.
    private func deploy(_ nodes: FakeNodes) async throws {
        _ = try await nodes["n1"].apps.volumes.create("demo.data", on: "n2")
        try await nodes["n1"].apps.commands.run(.deploy(app(), keepingScaleOf: [])) { _ in }
        let claim = try #require(nodes["n1"].reconciler.cache.volumeCatalog().primary(of: data))
        try await publish(claim, as: .copy, on: "n3", nodes)
    }

    @Test func unreachablePrimaryIsExplainedWithRemedies() async throws {
        try await FakeNodes.with { nodes in
            try await deploy(nodes)
            try await expectEqual(rows(nodes), ["demo.data n2 primary used", "demo.data n3 copy used"])
            try await expectEqual(view(nodes).health.problems, [])
            nodes.takeDown("n2")
            let problem =
                "volume demo.data is on n2, which is unreachable. Wait for n2. Or use the copy on n3 (5 minutes old): "
                + "`sctl volumes promote demo.data --node n3`. "
                + "If the data is lost for good and you have backups: `sctl backups restore demo.data`"
            try await expectEqual(rows(nodes), ["demo.data n2 unreachable used", "demo.data n3 copy used"])
            try await expectEqual(view(nodes).health.problems, [problem])
            try await expectEqual(view(nodes).list(.with { $0.node = "n2" }).problems, [problem])
            try await expectEqual(view(nodes).list(.with { $0.node = "n1" }).problems, [])

            // Forgetting the node does not make the choice, but waiting for it is no longer an option.
            for isForgotten in [false, true] {
                for value in [[UInt8(1)], nil] where isForgotten {
                    try await nodes["n1"].store.write([StoreChange(Tables.nodeInfo.storeKey("n2"), value)])
                }
                let why = try await nodes["n1"].view.why("demo")
                #expect(
                    why.last?.hasPrefix("demo.db.0 is waiting for a volume: volume demo.data is on n2") == true,
                    "\(why)"
                )
                #expect(why.first == "demo: the state of its replica is unknown because n2 is unreachable.")
                #expect(why.last?.contains("Wait for n2") == !isForgotten, "\(why)")
                #expect(!why.contains { $0.contains("is rescheduled") || $0.contains("node remove --gone") }, "\(why)")
                let status = try await nodes["n1"].view.application("demo").replicas[0].status
                #expect(status.volumeProblems.count == 1)
                #expect(status.reason.contains("sctl volumes reset demo.data") == isForgotten)
                #expect(status.reason.contains("sctl volumes promote demo.data --node n3"))
            }
        }
    }

    @Test func onlyUnreferencedVolumesAreUnused() async throws {
        try await FakeNodes.with { nodes in
            try await deploy(nodes)
            let old = VolumeClaim(
                volume: VolumeID(app: "demo", name: "old"),
                id: "a",
                epoch: 0,
                generation: 1,
                node: "n3"
            )
            try await publish(old, as: .primary, on: "n3", nodes)
            try await nodes["n1"].apps.commands.run(.stop("demo")) { _ in }
            let stopped = ["demo.data n2 primary stopped", "demo.data n3 copy stopped"]
            try await expectEqual(rows(nodes, "demo"), stopped + ["demo.old n3 primary unused"])
            try await expectEqual(rows(nodes, "demo.db"), stopped)
            try await expectEqual(rows(nodes, "demo.dta"), [])
            await #expect(throws: StellarError.self) { try await rows(nodes, "a b") }

            // A stopped service needs its volume, but an unused volume must not keep the cluster unhealthy.
            nodes.takeDown("n2")
            nodes.takeDown("n3")
            let health = try await view(nodes).health
            #expect(health.problems.map { $0.prefix(16) } == ["volume demo.data"])
            #expect(health.warnings.map { $0.prefix(15) } == ["volume demo.old"])
        }
    }

    @Test func missingDivergedAndConflictingDataHaveTheirOwnRoles() async throws {
        try await FakeNodes.with { nodes in
            let first = VolumeClaim(volume: data, id: "a", epoch: 0, generation: 1, node: "n2")
            try await nodes["n1"].store.write([first.write])
            try await expectEqual(rows(nodes), ["demo.data n2 missing unused"])
            try await publish(first, as: .primary, on: "n2", nodes)
            var second = VolumeClaim(volume: data, id: "b", epoch: 0, generation: 1, node: "n3")
            try await publish(second, as: .primary, on: "n3", nodes)
            try await expectEqual(
                rows(nodes).sorted(),
                ["demo.data n2 conflict unused", "demo.data n3 conflict unused"]
            )
            second.epoch = 1
            try await publish(second, as: .primary, on: "n3", nodes)
            try await expectEqual(rows(nodes), ["demo.data n3 primary unused", "demo.data n2 diverged unused"])
            let health = try await view(nodes).health
            #expect(health.problems == [])
            #expect(health.warnings.map { $0.prefix(20) } == ["n2 has diverged data"])
            let report = try #require(
                nodes["n1"].reconciler.cache.volumeReports(nodes: await nodes["n1"].apps.context.nodes()).first
            )
            let warning = report.warnings(standby: StandbyPolicy(copies: 1, every: .seconds(300)), now: 0).first
            #expect(warning?.contains("n2 cannot hold a standby copy") == true)
            let hint = "sctl volumes list --size demo.data"
            #expect(health.warnings.first?.contains(hint) == true)
            await expectError(hint) {
                try await nodes["n1"].apps.volumes.promote("demo.data", on: "n2", isConfirmed: false)
            }
            nodes.takeDown("n3")
            try await expectValue(view(nodes).list(VolumeListRequest()).problems.first) { $0?.contains(hint) == true }
        }
    }

    @Test func theTrashShowsWhichItemWasThePrimary() async throws {
        try await FakeNodes.with { nodes in
            let claim = VolumeClaim(volume: data, id: "a", epoch: 0, generation: 1, node: "n2")
            // A delete marks the primary and its copies as diverged. Only the primary records the deletion.
            let copy = VolumeStatus(claim: claim, role: .diverged, createdAt: 0)
            var primary = copy
            primary.handover = [VolumeClaim(volume: data, id: "b", epoch: 1, generation: 1, node: nil)]
            for (node, status) in [("n2", primary), ("n3", copy)] {
                let item = TrashedVolume(id: node, status: status, reason: .deleted, time: 0)
                try await nodes["n1"].store.write([Tables.volumeTrash.put(item, at: NestedKey(node, item.id))])
            }
            let trash = try await view(nodes).list(.with { $0.trash = true }).trash
            #expect(trash.map { "\($0.node) \($0.wasPrimary)" } == ["n3 false", "n2 true"])
        }
    }

    @Test func backupAndRestoreNeverChooseOtherDataByThemselves() async throws {
        try await FakeNodes.with { nodes in
            try await deploy(nodes)
            let commands = try nodes["n1"].apps.volumes
            try await expectEqual(commands.backupSource("demo.db", on: nil).node, "n2")
            await expectError("is in use by demo.db.0") { try await commands.restoreTarget("demo.db", on: nil) }
            await expectError("(see: `sctl volumes list --all-apps`)") {
                try await commands.restoreTarget("demo.dta", on: "n1")
            }
            try await nodes["n1"].apps.commands.run(.stop("demo")) { _ in }
            try await expectEqual(commands.restoreTarget("demo.db", on: nil).node, "n2")
            await expectError("is on n2") { try await commands.restoreTarget("demo.db", on: "n3") }
            nodes.takeDown("n2")
            await expectError("add --node n3") { try await commands.backupSource("demo.db", on: nil) }
            await expectError("with --node") { try await commands.restoreTarget("demo.db", on: nil) }
            try await expectEqual(commands.restoreTarget("demo.db", on: "n3").node, "n3")
        }
    }

    @Test func aDryRunChecksForEmptyVolumesAndNamesThem() async throws {
        try await FakeNodes.with { nodes in
            try await deploy(nodes)
            var request = ApplicationPlanRequest.with { $0.create = ApplicationCreateRequest(app(volume: "other")) }
            await expectError("--allow empty-volumes") { try await nodes["n1"].apps.plan(request) }
            request.create.allowEmptyVolumes = true
            let notes = try await nodes["n1"].apps.plan(request).steps.map(\.note).joined(separator: "\n")
            #expect(notes.contains("keeps unused volume demo.data; creates volume demo.other"), "\(notes)")
        }
    }

    @Test func aMoveWithoutATargetRespectsTheAppFileOfAStoppedService() async throws {
        try await FakeNodes.with { nodes in
            var app = app()
            app.services[0].node = "n1"
            let apps = try nodes["n1"].apps
            try await apps.commands.run(.deploy(app, keepingScaleOf: [])) { _ in }
            try await apps.commands.run(.stop("demo")) { _ in }
            await expectError("no other node is available for") {
                try await apps.volumes.move("demo", to: nil) { _ in }
            }
            app.services[0].node = nil
            app.services[0].mounts = [Mount(type: "bind", source: "/srv", destination: "/srv")]
            try await apps.commands.run(.deploy(app, keepingScaleOf: [])) { _ in }
            await expectError("bind mounts") { try await apps.volumes.move("demo", to: nil) { _ in } }
        }
    }

    @Test func requestsAreLimitedInSize() throws {
        let longest = String(repeating: "a", count: VolumeService.maximumNameBytes)
        try VolumeService.checkSize(of: VolumeRenameRequest.with { $0.newName = longest })
        #expect(throws: AppError.self) {
            try VolumeService.checkSize(of: VolumeRenameRequest.with { $0.newName = longest + "a" })
        }
        #expect(throws: AppError.self) {
            let names = Array(repeating: "a", count: VolumeService.maximumNames + 1)
            try VolumeService.checkSize(of: VolumeListRequest.with { $0.names = names })
        }
    }

    private func expectError<Result>(
        _ text: String,
        sourceLocation: SourceLocation = #_sourceLocation,
        _ body: () async throws -> Result
    ) async {
        let error = await #expect(throws: AppError.self, sourceLocation: sourceLocation) { try await body() }
        #expect(error?.message.contains(text) == true, "\(error?.message ?? "")", sourceLocation: sourceLocation)
    }
}
