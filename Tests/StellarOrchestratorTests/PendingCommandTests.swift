import StellarAPI
import StellarCore
import StellarPlanning
import StellarStore
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Tests commands that are still pulling images and have no record yet. Every node can see and cancel them.
@Suite struct PendingCommandTests {
    private let app = App.sample("demo", [.sample("web", replicas: 3)])

    /// Runs `body` while the first pull on another node waits.
    private func whilePulling(
        _ nodes: FakeNodes,
        _ command: @escaping @Sendable () async throws -> Void,
        _ body: () async throws -> Void
    ) async throws -> (any Error)? {
        nodes.state.withLock {
            $0.tamper = { call, _ in if call == "prepare" { try await Task.sleep(for: .seconds(3600)) } }
        }
        async let outcome = failure(command)
        try await eventually("the others know of it") {
            try await nodes.exchangeAll()
            return try nodes["n3"].store.pendingCommands(on: ["n1"], AppCache()).isEmpty ? nil : true
        }
        try await body()
        return await outcome
    }

    private func failure(_ body: () async throws -> Void) async -> (any Error)? {
        do {
            try await body()
            return nil
        } catch {
            return error
        }
    }

    @Test func pendingFirstDeployCanBeSeenAndCancelledFromAnotherNode() async throws {
        try await FakeNodes.with { nodes in
            let (one, other) = (try nodes["n1"], try nodes["n3"])
            let error = try await whilePulling(nodes, { try await one.apps.create(app) { _ in } }) {
                let shown = try await other.view.application("demo")
                #expect(shown.replicas.map(\.status.state) == ["pulling", "pulling", "pulling"])
                try expectEqual(App(request: shown.definition), app)
                await expectEqual(other.view.applications().map(\.name), ["demo"])
                try await expectValue(other.view.why("demo").joined()) { $0.contains("sctl rm demo") }
                try await other.apps.delete("demo") { _ in }
                try await nodes.exchangeAll()
            }
            #expect((error as? AppError)?.code == .aborted)
            try await nodes.exchangeAll()
            await expectEmpty(other.view.applications())
            for name in ["n1", "n2", "n3"] { try expectEmpty(nodes[name].host.things) }
            await #expect(throws: AppError.self) { try await other.apps.delete("demo") { _ in } }
        }
    }

    @Test func aDeployWithoutABackupCancelsOneThatWaitsForTheStorage() async throws {
        try await FakeNodes.with { nodes in
            let one = try nodes["n1"]
            try await one.apps.create(app) { _ in }
            let settings = BackupSettings(location: BackupLocation(url: "/backups", password: "secret"), series: 1)
            try await one.store.write([Tables.backupSettings.put(settings, at: .only)])
            one.apps.context.backUpApps {
                try await Task.sleep(for: .seconds(100))
                return "late"
            }
            async let first = failure { try await one.apps.commands.run(.deploy(app), backsUp: true) { _ in } }
            try await eventually("it is pending") {
                !one.store.pendingCommands(on: ["n1"], one.apps.context.cache.current).isEmpty
            }
            let isWaiting = Mutex(false)
            async let second = failure {
                try await one.apps.commands.run(.deploy(app), backsUp: true) { _ in isWaiting.withLock { $0 = true } }
            }
            try await eventually("the same deploy waits behind it") { isWaiting.withLock { $0 } }
            try await one.apps.commands.run(.deploy(app), backsUp: false) { _ in }
            for error in await [first, second] { #expect((error as? AppError)?.code == .aborted) }
        }
    }

    @Test func aDeployCancelsOnlyDifferentDeploysThatHaveJustArrived() async throws {
        try await FakeNodes.with { nodes in
            let one = try nodes["n1"]
            let queue = one.apps.commands.pending.queue
            let commands: [AppCommand] = [.deploy(.sample("demo", [.sample("other")])), .deploy(app), .stop("demo")]
            let tickets = commands.map { queue.add(ChangeRequest($0)) }
            try await one.apps.commands.run(.deploy(app)) { _ in }
            #expect(throws: AppError.self) { try queue.checkNotCancelled(tickets[0]) }
            let next = queue.add(ChangeRequest(.stop("demo")))
            #expect(queue.commands(before: next).map(\.ticket) == [tickets[1], tickets[2]])
        }
    }

    @Test func aChangeIsExplainedWhileItsImagesArePulled() async throws {
        try await FakeNodes.with { nodes in
            let one = try nodes["n1"]
            try await one.apps.create(app) { _ in }
            var changed = app
            changed.services[0].process.env = ["A=1"]
            let new = changed
            _ = try await whilePulling(nodes, { try await one.apps.create(new) { _ in } }) {
                let lines = try await nodes["n3"].view.why("demo")
                #expect(lines.contains { $0.contains("is pulling the images") && $0.contains("n1") }, "\(lines)")
                #expect(nodes.running.values.joined().count == 3)
                try await one.apps.delete("demo") { _ in }
            }
        }
    }

    /// A command that was acknowledged while an earlier one was pulling images must not be undone.
    @Test(arguments: ["n1", "n3"]) func aLaterCommandIsNotUndone(_ name: String) async throws {
        try await FakeNodes.with { nodes in
            let (one, other) = (try nodes["n1"], try nodes[name])
            try await one.apps.create(app) { _ in }
            try await nodes.exchangeAll()
            var changed = app
            changed.services[0].process.env = ["A=1"]
            let new = changed
            let error = try await whilePulling(nodes, { try await one.apps.create(new) { _ in } }) {
                if name == "n3" { try await other.apps.scale("demo", to: 2) { _ in } }
                try await other.apps.create(app) { _ in }
                try await nodes.exchangeAll()
            }
            #expect((error as? AppError)?.code == .aborted, "\(String(describing: error))")
            try await nodes.exchangeAll()
            var expected = app
            if name == "n3" { expected.setReplicas(of: "web", to: 2) }
            #expect(one.reconciler.cache.current.apps["demo"]?.app == expected)
        }
    }

    /// Two creates pull images at the same time, and the earlier one is done first.
    @Test func laterOfTwoDeploysWins() async throws {
        try await FakeNodes.with { nodes in
            let one = try nodes["n1"]
            let hasImages = Mutex(false)
            nodes.state.withLock {
                $0.tamper = { call, _ in
                    while call == "prepare", !hasImages.withLock({ $0 }) {
                        try await Task.sleep(for: .milliseconds(10))
                    }
                }
            }
            async let outcome = failure { try await one.apps.create(app) { _ in } }
            let earlier = try await eventually("the earlier one is pending") {
                one.store.pendingCommands(on: ["n1"], AppCache())["demo"]
            }
            let later = PendingCommand.table.put(.deploy(app), at: NestedKey("n3", "demo"))
            let stamp = StoreStamp(rawValue: earlier.write.stamp.rawValue + 1)
            try await one.store.take([StoreEntry(later.key, later.value, stamp: stamp, origin: "n3")])
            hasImages.withLock { $0 = true }
            let error = await outcome as? AppError
            #expect(
                error?.message.contains("superseded by a newer command (deploy) for demo from n3") == true,
                "\(String(describing: error))"
            )
        }
    }

    @Test(arguments: ["deploy", "start", "scale"]) func anInterruptedCommandIsNotResumed(verb: String) async throws {
        try await FakeNodes.with { nodes in
            let one = try nodes["n1"]
            if verb != "deploy" {
                try await one.apps.create(app) { _ in }
                try await one.apps.commands.run(.stop("demo")) { _ in }
            }
            let before = one.reconciler.cache.current.versions["demo"]
            let command: AppCommand =
                verb == "deploy" ? .deploy(app) : verb == "start" ? .start("demo") : .scale("demo", replicas: 3)
            let error = try await whilePulling(nodes, { try await one.apps.commands.run(command) { _ in } }) {
                try await nodes.restart("n1") { nodes.state.withLock { $0.tamper = nil } }
            }
            #expect(error != nil)
            try await eventually("nothing is under way") {
                try nodes["n1"].store.pendingCommands(on: ["n1"], AppCache()).isEmpty
            }
            try await nodes.settle()
            try expectEqual(nodes["n1"].reconciler.cache.current.versions["demo"], before)
            #expect(nodes.running.isEmpty)
        }
    }

    @Test func anInterruptedDeployDoesNotCancelTheNextOne() async throws {
        try await FakeNodes.with { nodes in
            let one = try nodes["n1"]
            _ = try await whilePulling(nodes, { try await one.apps.create(app) { _ in } }) {
                try await nodes.restart("n1") { nodes.state.withLock { $0.tamper = nil } }
            }
            try await nodes["n1"].apps.create(app) { _ in }
            #expect(nodes.running.values.joined().count == 3)
        }
    }

    /// A daemon that lost its disk receives the records of its old commands from other nodes.
    @Test(arguments: [false, true]) func aDaemonDeletesCommandsThatItIsNotRunning(wasDeleted: Bool) async throws {
        try await FakeNodes.with { nodes in
            let one = try nodes["n1"]
            if wasDeleted {
                try await one.apps.create(app) { _ in }
                try await one.apps.delete("demo") { _ in }
            }
            let key = NestedKey("n1", "demo")
            let pending = PendingCommand.table.put(.deploy(app), at: key)
            let stamp = StoreStamp(rawValue: 1 << 40)
            try await one.store.take([StoreEntry(pending.key, pending.value, stamp: stamp, origin: "n1")])
            try await eventually("the record is gone") { !one.store.contains(key, in: PendingCommand.table) }
            #expect(one.reconciler.cache.current.apps.isEmpty && nodes.running.isEmpty)
        }
    }
}
