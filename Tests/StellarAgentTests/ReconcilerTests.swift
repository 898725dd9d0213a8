import StellarAPI
import StellarCore
import StellarPlanning
import StellarRPC
import StellarStore
import StellarSystem
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarNet
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

@Suite(.timeLimit(.minutes(10)))
struct ReconcilerTests {
    let app = App.sample("demo", [.sample("web", replicas: 2), .sample("db")])
    let ids = ["demo.db.0", "demo.web.0", "demo.web.1"]

    @Test func deployStartsAllReplicasAndDeleteCleansUp() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                let states = Mutex<[String: [SlotState]]>([:])
                try await daemon.apps.create(app) { event in
                    guard let progress = event.ofReplica else { return }
                    states.withLock { $0[progress.id.description, default: []].append(progress.state) }
                }
                #expect(node.host.running == ids)
                #expect(states.withLock { $0["demo.db.0"] } == [.waiting, .creating, .starting, .running])
                #expect(daemon.directory.records(of: "demo.web.stellar").filter { $0.type == .a }.count == 2)
                #expect(daemon.directory.records(of: "DEMO.WEB.1.stellar").map(\.type) == [.a, .txt])
                try await expectEmpty(node.stored().filter { $0.hasPrefix("journal") })

                try await daemon.apps.delete("demo") { _ in }
                #expect(node.host.things.isEmpty)
                let stored = try await node.stored()
                #expect(stored.isEmpty)
                #expect(daemon.directory.records().isEmpty)
                await expectEmpty(daemon.view.applications())
            }
        }
    }

    @Test func replicaIsDrainedEvenBeforeARestartedDaemonHasInspectedIt() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                _ = try await daemon.reconciler.writeStatus()
            }
            // This daemon's control plane never runs, so it inspects nothing.
            let peers = FakePeers(remote: { _ in NoNode() }, members: { [] }, isWaiting: { false })
            let own = Node(id: FakeNode.id, address: "127.0.0.1:9000")
            let daemon = try await SimulatedDaemon(own, on: node.host, database: node.database, peers: peers)
            let id = ContainerID(app: "demo", service: "web", replica: 1)
            daemon.reconciler.announceKnown()
            await expectEqual(daemon.reconciler.snapshot([:]).status(id, on: own.id)?.state, .known(.running))
            await daemon.reconciler.send(id) { $0.apply(nil) + $0.requestRemoval() }
            await expectNotNil(daemon.reconciler.machines[id]?.withdrawn)
        }
    }

    @Test func redeployingUnchangedAppIsANoOp() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                let pids = ids.map(node.host.pid)
                node.host.setFault(.none)
                try await daemon.apps.create(app) { _ in }
                #expect(ids.map(node.host.pid) == pids)
                // A pass of the reconciler may come between.
                let steps = node.host.state.withLock { $0.log.filter { $0 != .containers } }
                #expect(steps == [.container, .container, .container])
            }
        }
    }

    @Test func changedServiceIsRecreatedAndTheOthersStay() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                let before = ids.map(node.host.pid)
                var changed = app
                changed.services[1].process.env = ["A=1"]
                changed.services[0].replicas = 1
                try await daemon.apps.create(changed) { _ in }
                #expect(node.host.pid("demo.web.0") == before[1])
                #expect(node.host.pid("demo.db.0") != before[0])
                #expect(node.host.running == ["demo.db.0", "demo.web.0"])
            }
        }
    }

    @Test func redeployRecreatesMissingContainer() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                node.host.state.withLock { $0.containers["demo.web.1"] = nil }
                try await daemon.apps.create(app) { _ in }
                #expect(node.host.running == ids)
            }
        }
    }

    @Test func deployWithMissingImageFailsAndRemovesApp() async throws {
        try await FakeNode.with { node in
            node.host.state.withLock { _ = $0.missingImages.insert("nope") }
            try await node.run { daemon in
                let bad = App.sample("demo", [.sample("web"), .sample("db", image: "nope")])
                let error = await #expect(throws: AppError.self) { try await daemon.apps.create(bad) { _ in } }
                #expect(error?.code == .notFound)
                #expect(error?.message == "demo.db.0: image nope not found")
                #expect(node.host.things.isEmpty)
                let stored = try await node.stored()
                #expect(stored.isEmpty)
            }
        }
    }

    @Test func changeWhoseImageIsMissingLeavesTheAppAsItWas() async throws {
        try await FakeNode.with { node in
            node.host.state.withLock { _ = $0.missingImages.insert("nope") }
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                let pids = ids.map(node.host.pid)
                var changed = app
                changed.services[0].image = "nope"
                await #expect(throws: AppError.self) { try await daemon.apps.create(changed) { _ in } }
                #expect(ids.map(node.host.pid) == pids)
                try await daemon.apps.create(app) { _ in }
                #expect(ids.map(node.host.pid) == pids)
            }
        }
    }

    @Test func immediateExitIsReportedWithLastOutput() async throws {
        try await FakeNode.with { node in
            node.host.state.withLock { $0.exitsAtOnce["db"] = 3 }
            try await node.run { daemon in
                let logs = Mutex<[[String]]>([])
                let error = await #expect(throws: AppError.self) {
                    try await daemon.apps.create(app) { event in
                        guard let progress = event.ofReplica else { return }
                        if progress.state == .failed { logs.withLock { $0.append(progress.log) } }
                    }
                }
                #expect(error?.message.contains("demo.db.0: exited immediately with status 3") == true)
                #expect(error?.message.contains("last words of demo.db.0") == true)
                #expect(logs.withLock { $0 } == [["last words of demo.db.0"]])
                #expect(node.host.running == ["demo.web.0", "demo.web.1"])
            }
        }
    }

    @Test func completedJobSucceedsAndIsNotRepeated() async throws {
        try await FakeNode.with { node in
            node.host.state.withLock { $0.exitsAtOnce["job"] = 0 }
            try await node.run { daemon in
                try await daemon.apps.create(.sample("demo", [.sample("job", restart: .never)])) { _ in }
                await expectEqual(daemon.reconciler.statuses.values.map(\.state), [.stopped])
            }
            // A daemon restart does not repeat it either.
            node.host.setFault(.none)
            try await node.run { daemon in
                try await daemon.reconciler.recover()
                #expect(node.host.state.withLock { !$0.log.contains(.createTask) })
            }
        }
    }

    /// New records, changes to the app's other services and a subnet change must not restart the job.
    @Test func aFinishedJobStaysStoppedUntilItIsRequested() async throws {
        try await FakeNode.with { node in
            node.host.state.withLock { $0.exitsAtOnce["job"] = 0 }
            try await node.run { daemon in
                let app = App.sample("demo", [.sample("job", restart: .never), .sample("web", replicas: 2)])
                try await daemon.apps.create(app) { _ in }
                let first = node.host.pid("demo.job.0")
                await expectEmpty(daemon.reconciler.reconcile("demo", .noticed, { _ in }))
                try await daemon.apps.scale("demo.web", to: 3) { _ in }
                try await daemon.apps.delete("demo.web.1") { _ in }
                try await daemon.reconciler.readdress()
                try await eventually("the others have other addresses") {
                    let states = await daemon.reconciler.statuses
                    let journal = try await node.stored().filter { $0.hasPrefix("journal") }
                    return journal.isEmpty && states.values.filter { $0.state == .running }.count == 2
                }
                #expect(node.host.pid("demo.job.0") == first)
                try await expectEqual(daemon.reconciler.statuses[#require(ContainerID("demo.job.0"))]?.state, .stopped)
                try await daemon.apps.restarts.restart("demo.job") { _ in }
                #expect(node.host.pid("demo.job.0") != first)
            }
        }
    }

    /// A reconcile must not shorten a replica's restart backoff.
    @Test func reconcilesDoNotShortenTheBackOff() async throws {
        let slow = RestartPolicy(delay: .seconds(3600), maxDelay: .seconds(3600))
        try await FakeNode.with { node in
            node.host.state.withLock { $0.exitsAtOnce["job"] = 3 }
            try await node.run { daemon in
                let app = App.sample("demo", [.sample("job", restart: slow), .sample("web")])
                await expectNotNil(failure { try await daemon.apps.create(app) { _ in } })
                let first = node.host.pid("demo.job.0")
                await expectEmpty(daemon.reconciler.reconcile("demo", .noticed, { _ in }))
                try await daemon.apps.scale("demo.web", to: 2) { _ in }
                await daemon.reconciler.reconcile(try await node.host.containers())
                #expect(node.host.pid("demo.job.0") == first)
                let status = await daemon.reconciler.statuses[try #require(ContainerID("demo.job.0"))]
                #expect(status?.state == .restarting && status?.reason == "exited with status 3")
                #expect(status?.exitStatus == 3)
                // A requested start does not wait.
                await expectNotNil(failure { try await daemon.apps.restarts.restart("demo.job") { _ in } })
                #expect(node.host.pid("demo.job.0") != first)
            }
        }
    }

    @Test func containersAreListedAgainOnlyAfterAChange() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                try await eventually("a listing confirms the replicas") {
                    await daemon.reconciler.reconcile(try await node.host.containers())
                    return await daemon.reconciler.isListingCurrent
                }
                // No event reports this exit.
                node.host.end("demo.db.0", 1)
                await expectEqual(daemon.reconciler.isListingCurrent, false)
            }
        }
    }

    @Test func anUnresponsiveContainerdIsAProblemUntilItResponds() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.reconciler.recover()
                node.host.setFault(.crash(0))
                daemon.signals.yield(.resynchronize)
                let problem = try await eventually("it is reported") { await daemon.reconciler.problem }
                #expect(problem == "cannot list the containers: crashed at containers")
                node.host.setFault(.none)
                daemon.signals.yield(.resynchronize)
                try await eventually("it has ended") { await daemon.reconciler.problem == nil }
            }
        }
    }

    @Test func replicasKeepServingWhileContainerdIsDown() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                node.host.setFault(.crash(0))
                let failures = await daemon.reconciler.reconcile("demo", .requested) { _ in }
                #expect(!failures.isEmpty)
                let unaffected = await daemon.reconciler.reconcile("demo", .noticed) { _ in }
                #expect(unaffected.isEmpty)
                await expectNotNil(failure { try await daemon.apps.restarts.restart("demo.db") { _ in } })
                await expectEqual(Set(daemon.reconciler.statuses.values.map(\.state)), [.running])
            }
        }
    }

    /// A deploy must not report success while the replica still runs the previous spec.
    @Test func aReplicaToBeRecreatedDoesNotCountAsRunning() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                var changed = app
                changed.services[0].process.env = ["A=1"]
                let before = try #require(daemon.reconciler.cache.current.apps["demo"])
                var desired = before
                desired.app = changed
                // Act as a command does. Otherwise, the reconciler would apply the record by itself.
                try await daemon.reconciler.holding("demo") { [desired] in
                    try await daemon.store.write([StoreChange(StoreBucket.apps, "demo", desired.encoded)])
                    daemon.reconciler.cache.refresh("demo")
                    await daemon.reconciler.apply("demo")
                    let states = await daemon.reconciler.statuses.mapValues(\.state)
                    #expect(
                        states.filter { $0.value == .waiting }.keys.map(\.description).sorted() == [
                            "demo.web.0", "demo.web.1",
                        ]
                    )
                    await expectEmpty(daemon.reconciler.reconcile("demo", .noticed, { _ in }))
                    await expectValue(daemon.reconciler.statuses.values) { $0.allSatisfy { $0.state == .running } }
                }
            }
        }
    }

    @Test func aRestartThatCannotStopTheProcessIsRetried() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                // The first call checks that containerd responds.
                node.host.setFault(.before(1))
                let error = await #expect(throws: AppError.self) {
                    try await daemon.apps.restarts.restart("demo.db") { _ in }
                }
                #expect(error?.message.contains("fault before stop") == true)
                node.host.setFault(.none)
                try await eventually("it is seen to run") {
                    await daemon.reconciler.reconcile(try await node.host.containers())
                    return await daemon.reconciler.statuses.values.allSatisfy { $0.state == .running }
                }
                #expect(daemon.directory.records(of: "demo.db.0.stellar").count == 2)
            }
        }
    }

    /// The store's change feed may deliver a command's record to the cache before the command does.
    @Test func exitedProcessRestartsInTheSameContainer() async throws {
        try await FakeNode.with { node in
            let policy = RestartPolicy(delay: .milliseconds(1), maxDelay: .milliseconds(1))
            try await node.run { daemon in
                try await daemon.apps.create(.sample("demo", [.sample("web", restart: policy)])) { _ in }
                let first = node.host.pid("demo.web.0")
                node.host.end("demo.web.0", 1)
                daemon.signals.yield(.exited(id: "demo.web.0", status: 1))
                try await eventually("it runs again") {
                    node.host.running == ["demo.web.0"] && node.host.pid("demo.web.0") != first
                }
            }
        }
    }

    @Test func aRestartOfTheDaemonDisturbsNothing() async throws {
        try await FakeNode.with { node in
            try await node.run { _ = try await $0.apps.create(app) { _ in } }
            let pids = ids.map(node.host.pid)
            node.host.setFault(.none)
            try await node.run { daemon in
                try await daemon.reconciler.recover()
                try await eventually("all are adopted") {
                    await daemon.reconciler.statuses.values.allSatisfy { $0.state == .running }
                }
                #expect(daemon.directory.records(of: "demo.db.0.stellar").count == 2)
            }
            #expect(ids.map(node.host.pid) == pids)
            #expect(node.host.state.withLock { $0.stopped.isEmpty })
        }
    }

    /// `why` and `apps inspect` show a process's start time.
    @Test func processStartTimeSurvivesDaemonRestart() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                _ = try await daemon.apps.create(app) { _ in }
                // The deploy's last status report is still in flight.
                try await Task.sleep(for: Reconciler.statusDelay * 3)
                // As if it had been an hour ago.
                for id in await daemon.reconciler.statuses.keys {
                    let key = Tables.replicas.storeKey(NestedKey(daemon.store.node, id))
                    var status = try #require(daemon.store.status(of: id, on: daemon.store.node))
                    status.startedAt -= 3600
                    try await daemon.store.write([StoreChange(key, status.encoded)])
                }
            }
            try await node.run { daemon in
                try await daemon.reconciler.recover()
                try await eventually("all are adopted") {
                    await daemon.reconciler.statuses.values.allSatisfy { $0.state == .running }
                }
                let hourAgo = WallClock.now() - 3600
                await expectValue(daemon.reconciler.statuses.values) {
                    $0.allSatisfy { abs($0.startedAt - hourAgo) < 600 }
                }
                // A scale touches none of them.
                try await daemon.apps.scale("demo.web", to: 3) { _ in }
                let old = await daemon.reconciler.statuses.filter { ids.contains("\($0.key)") }
                #expect(old.count == 3 && old.values.allSatisfy { abs($0.startedAt - hourAgo) < 600 })
            }
        }
    }

    @Test func rebootBringsEverythingBack() async throws {
        try await FakeNode.with { node in
            try await node.run { _ = try await $0.apps.create(app) { _ in } }
            node.host.reboot()
            try await node.run { daemon in
                try await daemon.reconciler.recover()
                try await eventually("all run") { node.host.running == ids }
            }
            #expect(node.host.state.withLock { $0.attached.keys.sorted() } == ids)
        }
    }

    @Test(arguments: [
        ("demo.web", ["demo.db.0", "demo.web2.0"]), ("demo.web.1", ["demo.db.0", "demo.web.0", "demo.web2.0"]),
    ])
    func deleteRemovesExactlyTheNamedReplicas(_ name: String, _ left: [String]) async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                var wide = app
                wide.services.append(.sample("web2"))
                try await daemon.apps.create(wide) { _ in }
                try await daemon.apps.delete(name) { _ in }
                #expect(node.host.running == left)
            }
        }
    }

    @Test(arguments: ["nope", "demo.nope", "demo.web.7", "demo.we", "", "demo.web.0.1"])
    func unknownNamesAreNotFound(_ name: String) async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                let delete = await #expect(throws: AppError.self) { try await daemon.apps.delete(name) { _ in } }
                let restart = await #expect(throws: AppError.self) {
                    try await daemon.apps.restarts.restart(name) { _ in }
                }
                #expect(delete?.code == .notFound && restart?.code == .notFound)
                #expect(node.host.running == ids)
            }
        }
    }

    @Test func restartStartsANewProcess() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                let before = ids.map(node.host.pid)
                try await daemon.apps.restarts.restart("demo.web") { _ in }
                #expect(node.host.pid("demo.db.0") == before[0])
                #expect(node.host.pid("demo.web.0") != before[1])
                #expect(node.host.running == ids)
            }
        }
    }

    @Test func concurrentCreatesOfOneAppAreEachAtomic() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await withThrowingTaskGroup { group in
                    for replicas in 1...5 {
                        group.addTask {
                            let app = App.sample("demo", [.sample("web", replicas: replicas)])
                            do { try await daemon.apps.create(app) { _ in } } catch let error as AppError {
                                #expect(error.message == "superseded by a newer deploy of demo")
                            }
                        }
                    }
                    try await group.waitForAll()
                }
                let count = try #require(daemon.reconciler.cache.current.apps["demo"]?.app.services[0].replicas)
                #expect(node.host.running == (0..<count).map { "demo.web.\($0)" })
            }
        }
    }

    @Test func deleteCancelsHangingPull() async throws {
        let big = App.sample("demo", [.sample("web", image: "big")])
        let (gate, continuation) = AsyncStream.makeStream(of: Void.self)
        try await FakeNode.with(SimulatedHost.sample(pullGate: gate)) { node in
            try await node.run { daemon in
                async let created = failure { try await daemon.apps.create(big) { _ in } }
                try await eventually("the create waits for its images") {
                    daemon.apps.commands.pending.queue.slowSteps.isRunning("demo")
                }
                try await daemon.apps.delete("demo") { _ in }
                let error = await created as? AppError
                #expect(error?.code == .aborted)
                let stored = try await node.stored()
                #expect(stored.isEmpty)
            }
        }
        continuation.finish()
    }

    @Test func aReportThatTheStoreDroppedIsWrittenAgain() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                let reports = Task { await daemon.reconciler.reportStatus() }
                defer { reports.cancel() }
                try await daemon.apps.create(.sample("demo", [.sample("web")])) { _ in }
                let (id, own) = (try #require(ContainerID("demo.web.0")), daemon.store.node)
                _ = try await eventually("it is reported") { daemon.store.status(of: id, on: own) }
                try await daemon.store.write([StoreChange(Tables.replicas.storeKey(NestedKey(own, id)), nil)])
                daemon.signals.yield(.resynchronize)
                _ = try await eventually("it is reported again") { daemon.store.status(of: id, on: own) }
            }
        }
    }

    @Test func forgottenNodeReportsItsHardwareAfterRejoining() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                let capacity = NodeCapacity(platform: "linux/amd64", cpuMillis: 1000, memory: 1 << 30)
                let reports = Task { await daemon.reconciler.keepReporting(capacity) }
                defer { reports.cancel() }
                let (store, own) = (daemon.store, daemon.store.node)
                _ = try await eventually("it is reported") { store.capacity(of: own) }
                try await store.write([StoreChange(Tables.nodeInfo.storeKey(own), nil)])
                _ = try await eventually("it is reported again") { store.capacity(of: own) }
            }
        }
    }

    @Test func noReconcileTouchesTheAppDuringAPull() async throws {
        let image = "docker.io/library/nope:latest"
        let app = App.sample("demo", [.sample("web"), .sample("job", image: image)])
        let (gate, continuation) = AsyncStream.makeStream(of: Void.self)
        let host = SimulatedHost.sample(pullGate: gate)
        try await FakeNode.with(host) { node in
            try await node.run { daemon in
                try await daemon.reconciler.recover()
                async let created = failure { try await daemon.apps.create(app) { _ in } }
                try await eventually("the create waits for its images") {
                    host.state.withLock { $0.log.contains(.hasImage) }
                }
                host.state.withLock { _ = $0.missingImages.insert(image) }
                // The web service could run, but the app may still fail.
                await daemon.reconciler.reconcile([])
                await expectEmpty(daemon.reconciler.statuses)
                try await expectEmpty(node.stored())
                continuation.finish()
                await expectValue(created) { $0 is AppError }
                #expect(node.host.things.isEmpty)
                try await expectEmpty(node.stored())
            }
        }
    }

    @Test func aPlacementThatMatchesNoNodeIsRefused() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                var service = Service.sample("web")
                service.node = "elsewhere"
                let pinned = service
                let error = await #expect(throws: AppError.self) {
                    try await daemon.apps.create(.sample("demo", [pinned])) { _ in }
                }
                #expect(error?.code == .failedPrecondition)
                #expect(error?.message.contains("elsewhere") == true)
                let stored = try await node.stored()
                #expect(stored.isEmpty)
            }
        }
    }

    // MARK: State that survives a daemon restart

    @Test func resumedDeleteUsesTheServiceGracePeriod() async throws {
        try await FakeNode.with { node in
            var service = Service.sample("web")
            service.stopGracePeriod = .seconds(30)
            let app = App.sample("demo", [service])
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                node.host.setFault(.crash(0))
                _ = await failure { try await daemon.apps.delete("demo") { _ in } }
            }
            node.host.setFault(.none)
            try await node.run { daemon in
                try await daemon.reconciler.recover()
                try await eventually("it is removed") { node.host.things.isEmpty }
            }
            #expect(node.host.state.withLock { $0.graces["demo.web.0"] } == .seconds(30))
        }
    }

    /// A migration that has used up its restarts must not run again after every upgrade.
    @Test func serviceOutOfRestartsStaysStopped() async throws {
        try await FakeNode.with { node in
            node.host.state.withLock { $0.exitsAtOnce["job"] = 3 }
            var job = Service.sample("job")
            job.restart = RestartPolicy(condition: .always, maxRetries: 1, delay: .milliseconds(100))
            let app = App.sample("demo", [job])
            @Sendable func isOver(_ daemon: SimulatedDaemon) async throws {
                try await eventually("it has given up") {
                    await daemon.reconciler.statuses.values.allSatisfy { $0.isOver && $0.state == .failed }
                }
            }
            try await node.run { daemon in
                _ = await failure { try await daemon.apps.create(app) { _ in } }
                try await isOver(daemon)
                _ = try await daemon.reconciler.writeStatus()
            }
            let starts = node.host.state.withLock { $0.lastPID }
            try await node.run { daemon in
                try await daemon.reconciler.recover()
                try await isOver(daemon)
            }
            #expect(node.host.state.withLock { $0.lastPID } == starts)
        }
    }

    // MARK: Scale to 0

    @Test func aServiceWithoutReplicasStaysAndIsScaledUpAgain() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(.sample("demo", [.sample("web")])) { _ in }
                try await daemon.apps.scale("demo.web", to: 0) { _ in }
                #expect(node.host.things.isEmpty)
                #expect(daemon.directory.hasName("demo.web.stellar"))
                let app = try await daemon.view.application("demo")
                #expect(app.replicas.isEmpty && app.definition.decodedSpec?.services.map(\.replicas) == [0])
                try await expectValue(daemon.view.why("demo").first) { $0?.contains("demo.web has 0 replicas") == true }
                let error = await #expect(throws: AppError.self) {
                    try await daemon.apps.restarts.restart("demo") { _ in }
                }
                #expect(error?.code == .failedPrecondition)
                // Deploying the output of inspect gives the same app.
                try await daemon.apps.create(App(request: app.definition)) { _ in }
                #expect(node.host.running.isEmpty)
                try await daemon.apps.scale("demo", to: 2) { _ in }
                #expect(node.host.running == ["demo.web.0", "demo.web.1"])
                try await daemon.apps.scale("demo", to: 0) { _ in }
                try await daemon.apps.delete("demo") { _ in }
                #expect(daemon.reconciler.cache.current.apps["demo"] == nil)
                // Without replicas, the delete calls no node, so the reconciler learns of it from the store.
                try await eventually("the reconciler applies the delete") {
                    await daemon.reconciler.applied["demo"] == nil
                }
                #expect(!daemon.directory.hasName("demo.web.stellar"))
            }
        }
    }
}

extension ServiceDirectory {
    /// Whether the nameserver has the name, with or without records.
    fileprivate func hasName(_ name: String) -> Bool { zone.read { $0.exists(DNSName(name) ?? .root) } }
}
