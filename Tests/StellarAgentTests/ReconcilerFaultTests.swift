import StellarCore
import StellarPlanning
import StellarStore
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarSimulator
@testable import StellarState

/// Each step of create and delete fails once, and the daemon dies at each step once.
@Suite(.timeLimit(.minutes(20)))
struct ReconcilerFaultTests {
    let app = App.sample("demo", [.sample("web"), .sample("job", image: "new")])

    /// More steps than any operation of this app has.
    private static let manySteps = 0..<40

    @Test(arguments: [false, true])
    func createThatFailsAtAnyStepLeavesNothing(afterItsWork: Bool) async throws {
        for number in Self.manySteps {
            try await FakeNode.with { node in
                try await node.run { daemon in
                    try await daemon.reconciler.recover()
                    node.host.setFault(afterItsWork ? .after(number) : .before(number))
                    let outcome = await failure { try await daemon.apps.create(app) { _ in } }
                    node.host.setFault(.none)
                    if outcome != nil {
                        // The other replica may be running. A delete removes it, and ignores the replica that was
                        // undone.
                        if daemon.reconciler.cache.current.apps["demo"] != nil {
                            try await daemon.apps.delete("demo") { _ in }
                        }
                        #expect(node.host.things.isEmpty, "step \(number)")
                        try await expectEmpty(node.stored(), "step \(number)")
                    }
                }
            }
        }
    }

    @Test func daemonThatDiesAtAnyStepOfACreateFinishesOrUndoesIt() async throws {
        for number in Self.manySteps {
            try await FakeNode.with { node in
                try await node.run { daemon in
                    try await daemon.reconciler.recover()
                    node.host.setFault(.crash(number))
                    _ = await failure { try await daemon.apps.create(app) { _ in } }
                }
                node.host.setFault(.none)
                try await node.run { daemon in
                    try await daemon.reconciler.recover()
                    let wanted = await daemon.reconciler.slots.map(\.id.description).sorted()
                    try await eventually("all desired slots run, after step \(number)") {
                        let journal = try await node.stored().filter { $0.hasPrefix("journal") }
                        return node.host.running == wanted && journal.isEmpty
                    }
                    if !wanted.isEmpty { try await daemon.apps.delete("demo") { _ in } }
                }
                #expect(node.host.things.isEmpty, "step \(number)")
                try await expectEmpty(node.stored(), "step \(number)")
            }
        }
    }

    @Test func daemonThatDiesAtAnyStepOfADeleteFinishesIt() async throws {
        for number in Self.manySteps {
            try await FakeNode.with { node in
                try await node.run { daemon in
                    try await daemon.apps.create(app) { _ in }
                    node.host.setFault(.crash(number))
                    _ = await failure { try await daemon.apps.delete("demo") { _ in } }
                }
                node.host.setFault(.none)
                try await node.run { daemon in
                    try await daemon.reconciler.recover()
                    try await eventually("nothing is left, after step \(number)") {
                        let stored = try await node.stored()
                        return node.host.things.isEmpty && stored.isEmpty
                    }
                }
            }
        }
    }

    @Test func aReconcileDuringAFailingCreateLeavesNothing() async throws {
        for number in Self.manySteps {
            try await FakeNode.with { node in
                try await node.run { daemon in
                    try await daemon.reconciler.recover()
                    node.host.setFault(.crash(number))
                    async let created = failure { try await daemon.apps.create(app) { _ in } }
                    // As after an event of containerd: failed slots start again while the create continues.
                    for _ in 0..<200 {
                        await daemon.reconciler.reconcile([])
                        await Task.yield()
                    }
                    node.host.setFault(.none)
                    _ = await created
                    try await eventually("it runs, or nothing of it is left, after step \(number)") {
                        let wanted = await daemon.reconciler.slots.map(\.id.description).sorted()
                        await daemon.reconciler.reconcile([])
                        let isWhole = node.host.running == wanted && (!wanted.isEmpty || node.host.things.isEmpty)
                        let stored = try await node.stored().filter { !wanted.isEmpty ? $0.hasPrefix("journal") : true }
                        return isWhole && stored.isEmpty
                    }
                }
            }
        }
    }

    /// After a disk is lost, only the other nodes have records of the running containers.
    @Test func onlyOrphanCleanupWaitsForOtherNodes() async throws {
        try await FakeNode.with { node in
            let app = App.sample("demo", [.sample("web"), .sample("job")])
            let record = try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                return try #require(daemon.store.value(StoreBucket.apps, "demo"))
            }
            let before = node.host.state.withLock { state in
                state.containers["old.web.0"] = SimulatedHost.Container(
                    service: .sample("web"),
                    pid: 7,
                    isRunning: true
                )
                return state
            }
            try await FakeNode.with(node.host) { replaced in
                let hasReceived = Mutex(false)
                try await replaced.run(awaitsOthers: { hasReceived.withLock { !$0 } }) { daemon in
                    try await daemon.reconciler.recover()
                    try await daemon.apps.create(.sample("new", [.sample("web")])) { _ in }
                    #expect(node.host.running == ["demo.job.0", "demo.web.0", "new.web.0", "old.web.0"])
                    try await daemon.store.take([record])
                    try await eventually("the record has arrived, and they are adopted") {
                        let states = await daemon.reconciler.statuses.values.map(\.state)
                        return states == [.running, .running, .running]
                    }
                    #expect(node.host.state.withLock { $0.stopped.isEmpty })
                    hasReceived.withLock { $0 = true }
                    try await eventually("unknown containers are removed") {
                        node.host.running == ["demo.job.0", "demo.web.0", "new.web.0"]
                    }
                    // They were not touched, and keep their addresses.
                    for id in ["demo.job.0", "demo.web.0"] {
                        #expect(node.host.pid(id) == before.containers[id]?.pid)
                        await expectEqual(
                            daemon.addresses.address(of: id, node: FakeNode.id),
                            (before.attached[id] ?? nil)
                        )
                    }
                    #expect(node.host.state.withLock { $0.stopped } == ["old.web.0"])
                }
            }
        }
    }

    /// The record of a node that has just started may be older than that of the others.
    @Test func commandAfterStartupWaitsForStoreSync() async throws {
        try await FakeNode.with { node in
            let hasReceived = Mutex(false)
            try await node.run(awaitsOthers: { hasReceived.withLock { !$0 } }) { daemon in
                async let scaled = failure { try await daemon.apps.scale("demo.web", to: 2) { _ in } }
                try await Task.sleep(for: .milliseconds(50))
                let assignment = try Placement.assign(app, to: [daemon.reconciler.node])
                let record = DesiredApp(app: app, assignment: assignment, createdAt: 1)
                try await daemon.reconciler.store.write([StoreChange(StoreBucket.apps, "demo", record.encoded)])
                hasReceived.withLock { $0 = true }
                await expectNil(scaled)
                #expect(node.host.running.contains("demo.web.1"))
            }
        }
    }

    @Test func orphanCleanupStopsWaitingForUnreachableNodes() async throws {
        try await FakeNode.with { node in
            node.host.state.withLock { _ = $0.directories.insert("old.web.0") }
            try await node.run(awaitsOthers: { true }, recordsWait: .milliseconds(1)) { daemon in
                try await daemon.reconciler.recover()
                try await eventually("it is removed") { node.host.things.isEmpty }
            }
        }
    }

    /// If two containers share an address, such as after restoring an old disk, one of them gets a new address.
    @Test func containerAddressesAreUnique() async throws {
        try await FakeNode.with { node in
            _ = try await node.run { daemon in
                try await daemon.apps.create(.sample("demo", [.sample("web"), .sample("job")])) { _ in }
            }
            let address = try #require(node.host.state.withLock { $0.attached["demo.web.0"] ?? nil })
            node.host.state.withLock { $0.attached["demo.job.0"] = address }
            try await FakeNode.with(node.host) { replaced in
                try await replaced.run { daemon in
                    _ = try await daemon.addresses.allocate(["x.y.0"], node: FakeNode.id)
                    try await daemon.reconciler.readAddresses(of: [])
                    let given = await [
                        daemon.addresses.address(of: "demo.job.0", node: FakeNode.id),
                        daemon.addresses.address(of: "demo.web.0", node: FakeNode.id),
                    ]
                    #expect(given == [address, nil])
                }
            }
        }
    }

    @Test func orphanedContainersAreRemovedAtStartup() async throws {
        try await FakeNode.with { node in
            node.host.state.withLock { state in
                state.containers["old.web.0"] = SimulatedHost.Container(
                    service: .sample("web"),
                    pid: 7,
                    isRunning: true
                )
                state.namespaces = ["old.web.0", "lost.web.0"]
                state.attached = ["lost.web.0": IPv4Address(172, 16, 0, 9)]
                state.directories = ["gone.web.0"]
            }
            try await node.run { daemon in
                _ = try await daemon.addresses.allocate(["leaked.web.0"], node: FakeNode.id)
                try await daemon.reconciler.recover()
            }
            #expect(node.host.things.isEmpty)
            try await expectEmpty(node.stored())
        }
    }
}
