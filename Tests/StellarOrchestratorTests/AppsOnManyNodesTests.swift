import SeededRandom
import StellarAPI
import StellarCore
import StellarPlanning
import StellarRPC
import StellarStore
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarPeers
@testable import StellarSimulator
@testable import StellarState

@Suite(.timeLimit(.minutes(10)))
struct AppsOnManyNodesTests {
    /// The full reference, as in every app from a file.
    static let image = "docker.io/library/img:latest"
    let app = App.sample("demo", [.sample("web", image: Self.image, replicas: 3)])
    let spread = ["n1": ["demo.web.0"], "n2": ["demo.web.1"], "n3": ["demo.web.2"]]

    @Test func createRunsOnAllNodesAndEveryNodeListsTheReplicas() async throws {
        try await FakeNodes.with { nodes in
            let log = ProgressLog()
            try await nodes["n1"].apps.create(app, log.report)
            #expect(nodes.running == spread)
            #expect(log.last == ["demo.web.0": .running, "demo.web.1": .running, "demo.web.2": .running])
            #expect(Set(log.all.map(\.node)) == ["n1", "n2", "n3"])
            // The node that accepted the command knows about the other nodes' replicas immediately.
            let seen = try await nodes["n1"].view.applications().first?.replicas.map(\.status.state)
            #expect(seen == ["running", "running", "running"])
            // Any node can accept the next command.
            try await nodes["n3"].apps.delete("demo") { _ in }
            #expect(nodes.running.isEmpty)
            for name in ["n1", "n2", "n3"] { try expectEmpty(nodes[name].host.things) }
        }
    }

    /// The stores do not sync between commands, so each write is still in flight when the next command starts.
    @Test func commandBuildsOnPreviousCommandFromAnyNode() async throws {
        try await FakeNodes.with { nodes in
            var app = App.sample("demo", [.sample("web", image: Self.image)])
            try await nodes["n1"].apps.create(app) { _ in }
            #expect(nodes.running == ["n1": ["demo.web.0"]])
            // A node that has not received the app.
            try await nodes["n3"].apps.restarts.restart("demo.web.0") { _ in }
            try await nodes["n2"].apps.scale("demo", to: 3) { _ in }
            #expect(nodes.running == spread)
            try await nodes["n3"].apps.delete("demo.web.2") { _ in }
            try await nodes["n3"].apps.delete("demo.web.1") { _ in }
            // A node that has an older revision must not undo the change.
            app.services[0].process.args = ["run", "faster"]
            try await nodes["n1"].apps.create(app) { _ in }
            var plan = ApplicationPlanRequest()
            plan.scale.name = "demo"
            plan.scale.replicas = 2
            // The deploy has brought back the removed replicas, and kept the scale.
            try await expectEqual(nodes["n2"].apps.plan(plan).steps.map(\.action), ["keep", "keep", "remove"])
            try await nodes["n2"].apps.scale("demo", to: 2) { _ in }
            for name in ["n1", "n2"] {
                let desired = try #require(nodes[name].reconciler.cache.current.apps["demo"])
                #expect(desired.app.services[0].process.args == ["run", "faster"])
                #expect(desired.app.services[0].replicas == 2)
            }
            // A node that has not received the delete.
            try await nodes["n1"].apps.delete("demo") { _ in }
            for name in ["n2", "n3"] {
                let error = await #expect(throws: AppError.self) {
                    try await nodes[name].apps.scale("demo", to: 2) { _ in }
                }
                #expect(error?.code == .notFound)
            }
            #expect(nodes.running.isEmpty)
        }
    }

    /// The node with the app is down, detected or not: the command does not wait for it.
    @Test(arguments: [false, true])
    func anAppThatOnlyADeadNodeKnowsIsNotFound(_ isSeen: Bool) async throws {
        try await FakeNodes.with { nodes in
            for name in ["n2", "n3"] { nodes.takeDown(name) }
            try await nodes["n1"].apps.create(.sample("demo", [.sample("web", image: Self.image)])) { _ in }
            nodes.takeDown("n1", isSeen: isSeen)
            for name in ["n2", "n3"] { nodes.bringBack(name) }
            let error = await #expect(throws: AppError.self) {
                try await nodes["n3"].apps.scale("demo", to: 2) { _ in }
            }
            #expect(error?.code == .notFound)
        }
    }

    @Test func repeatedDeployOnAnotherNodeIsANoOp() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app) { _ in }
            let pids = try ["n1", "n2", "n3"].map { try nodes[$0].host.state.withLock { $0.lastPID } }
            try await nodes.exchange("n1", "n2")
            try await nodes["n2"].apps.create(app) { _ in }
            #expect(nodes.running == spread)
            try expectEqual(["n1", "n2", "n3"].map { try nodes[$0].host.state.withLock { $0.lastPID } }, pids)
        }
    }

    @Test func scaleMovesNothingAndRemovesTheLastReplicas() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app) { _ in }
            try await nodes["n1"].apps.scale("demo.web", to: 5) { _ in }
            #expect(nodes.running.values.flatMap { $0 }.count == 5)
            for (node, slots) in spread { #expect(nodes.running[node]?.starts(with: slots) == true) }
            try await nodes["n2"].apps.scale("demo", to: 1) { _ in }
            #expect(nodes.running == ["n1": ["demo.web.0"]])
            for (name, code) in [
                ("demo.nope", StellarError.Code.notFound), ("nope", .notFound), ("demo.web.0", .invalidArgument),
            ] {
                let error = await #expect(throws: AppError.self) {
                    try await nodes["n1"].apps.scale(name, to: 2) { _ in }
                }
                #expect(error?.message.hasSuffix("one of: demo.web") == (name == "demo.nope"))
                #expect(error?.code == code)
            }
            try await nodes["n3"].apps.scale("demo.web", to: 0) { _ in }
            #expect(nodes.running.isEmpty)
            try await nodes["n1"].apps.scale("demo.web", to: 3) { _ in }
            #expect(nodes.running == spread)
        }
    }

    /// An acknowledged command takes effect even if its node had not received the previous command.
    @Test func commandFromALaggingNodeTakesEffect() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app) { _ in }
            nodes.takeDown("n2")
            try await nodes["n1"].apps.scale("demo", to: 2) { _ in }
            nodes.bringBack("n2")
            // Its own record has three replicas already.
            try await nodes["n2"].apps.scale("demo", to: 3) { _ in }
            for pair in [("n1", "n2"), ("n2", "n3"), ("n1", "n3")] { try await nodes.exchange(pair.0, pair.1) }
            try await eventually("three run") { nodes.running == spread }
        }
    }

    @Test func anImageThatOneNodeCannotPullChangesNothing() async throws {
        try await FakeNodes.with { nodes in
            try nodes["n2"].host.state.withLock { _ = $0.missingImages.insert("docker.io/library/new:latest") }
            let bad = App.sample("demo", [.sample("web", image: "docker.io/library/new:latest", replicas: 3)])
            let error = await #expect(throws: AppError.self) { try await nodes["n1"].apps.create(bad) { _ in } }
            #expect(error?.message == "demo.web.1: image docker.io/library/new:latest not found")
            #expect(nodes.running.isEmpty && !nodes.calls.contains { $0.hasPrefix("apply") })
            try expectEmpty(nodes["n1"].store.entries(StoreBucket.apps))
        }
    }

    @Test func deadNodesGetNoReplicasAndAnUndetectedDeathDelaysNothing() async throws {
        try await FakeNodes.with { nodes in
            nodes.takeDown("n2")
            nodes.takeDown("n3", isSeen: false)
            try await nodes["n1"].apps.create(app) { _ in }
            #expect(nodes.running == ["n1": ["demo.web.0", "demo.web.1", "demo.web.2"]])
        }
    }

    @Test func aNodeWithoutContainerdGetsNoReplicas() async throws {
        for broken in ["n1", "n2"] {
            try await FakeNodes.with { nodes in
                try await nodes[broken].reconciler.recover()
                try nodes[broken].host.setFault(.crash(0))
                try await nodes["n1"].apps.create(app) { _ in }
                #expect(nodes.running[broken] == nil)
                #expect(nodes.running.values.flatMap { $0 }.sorted() == spread.values.flatMap { $0 }.sorted())
            }
        }
    }

    @Test func replicasOfADeadNodeStayThereAndAreReported() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app) { _ in }
            nodes.takeDown("n3")
            let log = ProgressLog()
            var changed = app
            changed.services[0].process.env = ["A=1"]
            try await nodes["n1"].apps.create(changed, log.report)
            #expect(log.last["demo.web.2"] == .waiting)
            #expect(!log.words.isEmpty)
            #expect(log.words.allSatisfy { $0.hasPrefix("demo.web.2: ") && $0.contains("n3 is down") }, "\(log.words)")
            let seen = try await nodes["n1"].view.application("demo").replicas.map(\.status)
            #expect(seen.map(\.state) == ["running", "running", "unknown"] && seen[2].nodeStatus == "dead")
            let why = try await nodes["n1"].view.why("demo.web.2")
            #expect(why.contains { $0.hasPrefix("demo.web.2 is waiting for its node: n3 is down") }, "\(why)")

            // It receives the record when it is back, from any node.
            let before = try nodes["n3"].host.pid("demo.web.2")
            nodes.bringBack("n3")
            try await nodes.exchangeAll()
            try await eventually("it is recreated") {
                let pid = try nodes["n3"].host.pid("demo.web.2")
                return pid != nil && pid != before
            }
        }
    }

    @Test func deleteIsFinishedWhenADeadNodeReturns() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app) { _ in }
            nodes.takeDown("n2")
            let log = ProgressLog()
            try await nodes["n3"].apps.delete("demo", log.report)
            #expect(nodes.running == ["n2": ["demo.web.1"]])
            #expect(
                log.words.count == 1 && log.words[0].hasPrefix("demo.web.1: ") && log.words[0].contains("n2 is down")
            )
            nodes.bringBack("n2")
            try await nodes.exchange("n3", "n2")
            try await eventually("it is removed") { try nodes["n2"].host.things.isEmpty }
        }
    }

    @Test(arguments: 0..<8)
    func concurrentCreatesOnTwoNodesConvergeToOne(seed: UInt64) async throws {
        try await FakeNodes.with { nodes in
            let apps = ["n1", "n2"].map { name in
                var service = Service.sample("web", image: Self.image, replicas: name == "n1" ? 3 : 2)
                service.process.env = ["BY=\(name)"]
                return App.sample("demo", [service])
            }
            // Some calls are delayed.
            let random = Mutex(SplitMix64(seed: seed))
            nodes.state.withLock {
                $0.tamper = { _, _ in
                    for _ in 0..<random.withLock({ Int.random(in: 0..<20, using: &$0) }) { await Task.yield() }
                }
            }
            async let one = failure { try await nodes["n1"].apps.create(apps[0]) { _ in } }
            async let two = failure { try await nodes["n2"].apps.create(apps[1]) { _ in } }
            let (first, second) = await (one, two)
            let outcomes = [first as? AppError, second as? AppError]
            for outcome in outcomes {
                #expect(outcome == nil || outcome?.code == .aborted, "\(String(describing: outcome))")
            }
            for pair in [("n1", "n2"), ("n2", "n3"), ("n1", "n3")] { try await nodes.exchange(pair.0, pair.1) }
            let record = try #require(try nodes["n3"].store.value(StoreBucket.apps, "demo"))
            let winner = try DesiredApp(decoding: record.value ?? [])
            #expect(outcomes[record.origin == "n1" ? 0 : 1] == nil)
            let wanted = Dictionary(grouping: winner.assignment.entries, by: \.node).mapValues {
                $0.map(\.slot.description)
            }
            try await eventually("all of the newer one runs") { () -> Bool? in
                guard nodes.running == wanted else { return nil }
                for name in ["n1", "n2", "n3"] {
                    let services = try nodes[name].host.state.withLock { $0.containers.values.map(\.service) }
                    guard services.allSatisfy({ $0.process.env == ["BY=\(record.origin)"] }) else { return nil }
                }
                return true
            }
        }
    }

    /// The coordinating node is cut off at each of its calls in turn. The other nodes must finish from the record
    /// alone.
    @Test(arguments: 0..<4)
    func nodesFinishIfTheCoordinatorIsCutOffAtAnyCall(number: Int) async throws {
        try await FakeNodes.with { nodes in
            let count = Mutex(0)
            nodes.state.withLock {
                $0.tamper = { [weak nodes] _, _ in
                    let isLast = count.withLock { count in
                        defer { count += 1 }
                        return count == number
                    }
                    guard isLast else { return }
                    nodes?.takeDown("n2")
                    nodes?.takeDown("n3")
                    throw RPCError(.unavailable, "gone")
                }
            }
            _ = await failure { try await nodes["n1"].apps.create(app) { _ in } }
            for name in ["n2", "n3"] { nodes.bringBack(name) }
            nodes.state.withLock { $0.tamper = nil }
            for pair in [("n1", "n2"), ("n1", "n3")] { try await nodes.exchange(pair.0, pair.1) }
            try await eventually("all nodes match the record") {
                let record = try nodes["n2"].store.value(StoreBucket.apps, "demo")
                let wanted = try record.map { try DesiredApp(decoding: $0.value ?? []).assignment.entries } ?? []
                let expected = Dictionary(grouping: wanted, by: \.node).mapValues { $0.map(\.slot.description) }
                return nodes.running == expected
            }
        }
    }

    /// Each step fails once. The error must name the failed replica, and repeating the command must complete it.
    @Test func failedDeployIsReportedAndCanBeRetried() async throws {
        for number in 0..<12 {
            try await FakeNodes.with { nodes in
                try await nodes["n2"].reconciler.recover()
                try nodes["n2"].host.setFault(.before(number))
                let outcome = await failure { try await nodes["n1"].apps.create(app) { _ in } }
                try nodes["n2"].host.setFault(.none)
                if let outcome { #expect("\(outcome)".contains("demo.web.1"), "step \(number): \(outcome)") }
                try await nodes["n3"].apps.create(app) { _ in }
                let all = nodes.running.values.flatMap { $0 }.sorted()
                #expect(all == spread.values.flatMap { $0 }.sorted(), "step \(number)")
                // If the node cannot even look up an image, other nodes get its replicas.
                #expect(nodes.running.count == (number == 0 ? 2 : 3), "step \(number)")
                try await nodes["n3"].apps.delete("demo") { _ in }
                for name in ["n1", "n2", "n3"] { try expectEmpty(nodes[name].host.things, "step \(number)") }
            }
        }
    }

    @Test func imagesAreOnlyPlacedOnMatchingPlatforms() async throws {
        try await FakeNodes.with(["n1", "n2"]) { nodes in
            for (name, platform) in [("n1", "linux/amd64"), ("n2", "linux/arm64")] {
                let capacity = NodeCapacity(platform: platform, cpuMillis: 4000, memory: 8 << 30)
                try await nodes[name].store.update(name, in: Tables.nodeInfo, to: NodeInfo(capacity))
            }
            try await nodes.exchange("n1", "n2")
            let image = "docker.io/library/arm:latest"
            try nodes["n1"].host.state.withLock { _ = $0.missingImages.insert(image) }
            try await nodes["n1"].apps.create(.sample("demo", [.sample("web", image: image, replicas: 2)])) { _ in }
            #expect(nodes.running == ["n2": ["demo.web.0", "demo.web.1"]])
        }
    }

    /// The deploy never tries the node of the other platform, and the rescheduler does not pull before it decides.
    @Test func aReplicaIsNotRescheduledToAnotherPlatform() async throws {
        try await FakeNodes.with { nodes in
            for (name, platform) in [("n1", "linux/arm64"), ("n2", "linux/amd64"), ("n3", "linux/arm64")] {
                let capacity = NodeCapacity(platform: platform, cpuMillis: 4000, memory: 8 << 30)
                try await nodes[name].store.update(name, in: Tables.nodeInfo, to: NodeInfo(capacity))
            }
            try await nodes.exchangeAll()
            let service = Service.sample("web", image: "docker.io/library/arm:latest")
            let apps = try nodes["n1"].apps
            try await apps.create(.sample("demo", [service])) { _ in }
            try #require(nodes.running == ["n1": ["demo.web.0"]])
            var input = await apps.context.scheduler.input(for: "demo")
            input.markUnavailable { $0.id == "n1" }
            let desired = try apps.context.cache.current.desired("demo")
            #expect(Array(desired.nodes(for: desired.ids(on: "n1"), of: service, input).values) == ["n3"])
            try await apps.scale("demo", to: 4) { _ in }
            #expect(nodes.running.mapValues(\.count) == ["n1": 2, "n3": 2])
        }
    }

    /// Written by a node whose clock was a year ahead.
    @Test func whyReportsFutureTimestamps() async throws {
        try await FakeNodes.with(["n1"]) { nodes in
            let node = try nodes["n1"]
            try await node.apps.create(.sample("demo", [.sample("web")])) { _ in }
            let entry = try #require(node.store.value(StoreBucket.apps, "demo"))
            let nextYear = StoreStamp(milliseconds: entry.stamp.milliseconds + 370 * 86_400_000, counter: 0)
            try await node.store.take([StoreEntry(entry.key, entry.value, stamp: nextYear, origin: "n9")])
            try await eventually("it has the later record") {
                node.reconciler.cache.current.versions["demo"]?.command.origin == "n9"
            }
            let lines = try await node.view.why("demo")
            #expect(lines.contains { $0.contains("1 year in the future") }, "\(lines)")
        }
    }

    @Test func whyReportsHostNameConflictBetweenApps() async throws {
        try await FakeNodes.with(["n1", "n2"]) { nodes in
            var service = Service.sample("web")
            service.endpoints = [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80)]
            for (app, here, there) in [("first", "n1", "n2"), ("second", "n2", "n1")] {
                nodes.takeDown(there)
                try await nodes[here].apps.create(.sample(app, [service])) { _ in }
                nodes.bringBack(there)
            }
            try await nodes.exchangeAll()
            for node in ["n1", "n2"] {
                try await eventually("\(node) names the older app") {
                    try await nodes[node].view.why("second").contains {
                        $0.contains("shop.test to the older app first")
                    }
                }
                try await expectValue(nodes[node].view.why("first")) { !$0.contains { $0.contains("shop.test to") } }
            }
        }
    }

    @Test func whyListsTheWriterAndEachNodesState() async throws {
        try await FakeNodes.with(["n1", "n2"]) { nodes in
            try nodes["n2"].host.state.withLock { $0.exitsAtOnce["job"] = 3 }
            let slow = RestartPolicy(delay: .seconds(3600), maxDelay: .seconds(3600))
            var two = App.sample("demo", [.sample("web"), .sample("job", restart: slow)])
            two.services[0].node = "n1"
            two.services[1].node = "n2"
            _ = await failure { try await nodes["n1"].apps.create(two) { _ in } }
            let here = try await nodes["n1"].view.why("demo")
            #expect(here[0] == "demo: 1 of 2 replicas running.", "\(here)")
            #expect(here[1].hasPrefix("A deploy of demo has stopped: demo.job.0"), "\(here)")
            #expect(here[2].hasPrefix("n1 ") && here[2].contains("(deploy) at 20"), "\(here)")
            #expect(
                here.contains {
                    $0.hasPrefix("demo.web.0 on n1 has been running since 20") && $0.contains(", at 172.16.0.")
                },
                "\(here)"
            )
            #expect(
                here.contains {
                    $0.hasPrefix("demo.job.0 on n2 will restart in ") && $0.contains(": exited with status 3")
                },
                "\(here)"
            )
            let short = try await nodes["n1"].view.why("demo", isVerbose: false)
            #expect(short.first == here[1], "\(short)")
            #expect(short.dropFirst().first?.hasPrefix("demo.job.0 on n2 will restart in ") == true, "\(short)")
            #expect(short.dropFirst(2).first?.hasSuffix("`sctl logs demo.job.0`") == true, "\(short)")
            try await expectEqual(
                nodes["n1"].view.why("demo.web", isVerbose: false),
                [here[1], "demo.web: 1 of 1 replica running."]
            )
            let there = try await nodes["n2"].view.why("demo.job")
            #expect(there.contains { $0.hasPrefix("n2 ") && $0.contains("received this change at 20") }, "\(there)")
            try await nodes["n1"].apps.delete("demo") { _ in }
            try await expectValue(nodes["n2"].view.why("demo")[0]) { $0.hasPrefix("n1 deleted demo at 20") }
            await #expect(throws: AppError.self) { try await nodes["n1"].view.why("nobody") }
        }
    }

    @Test func whyWarnsIfTheNodeReachesNoPeer() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(.sample("demo", [.sample("web", replicas: 3)])) { _ in }
            nodes.takeDown("n2")
            try await expectValue(nodes["n1"].view.why("demo").joined()) { !$0.contains("Warning") }
            nodes.takeDown("n3")
            try await expectValue(nodes["n1"].view.why("demo").last) {
                $0?.hasPrefix("Warning: n1 cannot reach any") == true
            }
        }
    }

    @Test func restartReachesAllReachableNodes() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app) { _ in }
            nodes.takeDown("n2")
            let before = try ["n1", "n3"].map { try nodes[$0].host.state.withLock { $0.lastPID } }
            let log = ProgressLog()
            try await nodes["n1"].apps.restarts.restart("demo.web", log.report)
            for (name, pid) in zip(["n1", "n3"], before) {
                try expectOrder(nodes[name].host.state.withLock { $0.lastPID }, >, pid)
            }
            #expect(log.words.count == 1)
            #expect(log.words.allSatisfy { $0.hasPrefix("demo.web.1: ") && $0.contains("n2 is down") }, "\(log.words)")
        }
    }

    @Test func restartUpdatesTheRoutesAfterEachBatch() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(.sample("demo", [.sample("web", replicas: 2)])) { _ in }
            let apps = try nodes["n1"].apps
            let steps = try #require(apps.context.environment as? FakePeers).steps
            try await apps.restarts.restart("demo") { event in
                if let id = event.ofReplica?.id { steps.continuation.yield("\(id)") }
            }
            steps.continuation.finish()
            var order: [String] = []
            for await step in steps.stream where step != order.last { order.append(step) }
            #expect(order == ["demo.web.0", "routes", "demo.web.1", "routes"])
        }
    }

    @Test func restartProceedsInBatches() async throws {
        try await FakeNodes.with { nodes in
            try await nodes["n1"].apps.create(app) { _ in }
            try nodes["n2"].host.state.withLock { $0.exitsAtOnce["web"] = 3 }
            let before = try ["n1", "n3"].map { try nodes[$0].host.state.withLock { $0.lastPID } }
            let log = ProgressLog()
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.restarts.restart("demo.web", log.report)
            }
            #expect(error?.message.hasPrefix("demo.web.1: ") == true, "\(error?.message ?? "")")
            let after = try ["n1", "n3"].map { try nodes[$0].host.state.withLock { $0.lastPID } }
            #expect(after[0] > before[0] && after[1] == before[1])
            #expect(log.words.last?.hasPrefix("demo.web.2: not restarted, because demo.web.1 failed: ") == true)
        }
    }

    /// Otherwise the last replica that gets requests would be stopped, too.
    @Test func aRestartStopsAtAReplicaThatIsNotHealthy() async throws {
        try await FakeNodes.withGossip { nodes in
            var checked = app
            let time = Duration.milliseconds(100)
            checked.services[0].healthCheck = HealthCheck(
                probe: .exec(command: ["check"]),
                interval: time,
                timeout: time,
                retries: 1
            )
            let new = checked
            try await nodes["n1"].apps.create(new) { _ in }
            try nodes["n1"].host.state.withLock { $0.unhealthy = ["web"] }
            let log = ProgressLog()
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.restarts.restart("demo.web", log.report)
            }
            #expect(error?.message.contains("demo.web.0: its health check failed") == true, "\(error?.message ?? "")")
            #expect(log.words.last?.hasPrefix("demo.web.2: not restarted, because demo.web.0 failed: ") == true)
        }
    }

    @Test func dryRunsListTheActions() async throws {
        try await FakeNodes.with { nodes in
            func plan(_ request: (inout ApplicationPlanRequest) -> Void) async throws -> [String] {
                var message = ApplicationPlanRequest()
                request(&message)
                return try await nodes["n1"].apps.plan(message).steps.map { "\($0.replica) \($0.node) \($0.action)" }
            }
            let full = App.sample("demo", [.sample("web", image: Self.image, replicas: 3)])
            let create = try await plan { $0.create = ApplicationCreateRequest(full) }
            #expect(create == ["demo.web.0 n1 create", "demo.web.1 n2 create", "demo.web.2 n3 create"])
            #expect(nodes.running.isEmpty && nodes.calls.isEmpty)
            try await nodes["n1"].apps.create(full) { _ in }
            var changed = full
            changed.services[0].process.env = ["A=1"]
            try await expectValue(plan { $0.create = ApplicationCreateRequest(changed) }) {
                $0.allSatisfy { $0.hasSuffix("replace") }
            }
            let scale = try await plan {
                $0.scale.name = "demo"
                $0.scale.replicas = 2
            }
            #expect(scale == ["demo.web.0 n1 keep", "demo.web.1 n2 keep", "demo.web.2 n3 remove"])
            try await expectEqual(
                plan { $0.delete.name = "demo.web.1" },
                [
                    "demo.web.0 n1 keep", "demo.web.1 n2 remove", "demo.web.2 n3 keep",
                ]
            )
        }
    }

    @Test func namesOfOtherNodesResolveUnlessTheNodesAreDead() async throws {
        try await FakeNodes.with(["n1", "n2"]) { nodes in
            var pinned = app
            pinned.services[0].node = "n2"
            pinned.services[0].replicas = 1
            try await nodes["n1"].apps.create(pinned) { _ in }
            let first = try nodes["n1"]
            let gossip = FakeGossip([
                ClusterMember(name: "n1", address: "", isSelf: true), ClusterMember(name: "n2", address: ""),
            ])
            let names = RemoteNames(
                store: first.store,
                directory: first.directory,
                gossip: gossip,
                cache: first.reconciler.cache,
                setUnreachable: { _ in },
                probe: { _, _ in .noResponse }
            )
            names.directory.reloadAll()
            #expect(first.directory.records(of: "demo.web.stellar").map(\.type) == [.a])
            #expect(first.directory.records(of: "demo.web.0.stellar").last?.value.hasPrefix("node=n2") == true)
            let members = [
                ClusterMember(name: "n2", address: "", state: .dead, lastSeen: .seconds(11)),
                ClusterMember(name: "n3", address: "", state: .left),
                ClusterMember(name: "n4", address: "", state: .left, lastSeen: .seconds(300)),
            ]
            #expect(RemoteNames.unavailable(members) == ["n2", "n4"])
            first.directory.setUnavailable(["n2"])
            #expect(first.directory.records(of: "demo.web.stellar").isEmpty)
            first.directory.setUnavailable([])
            #expect(!first.directory.records(of: "demo.web.stellar").isEmpty)
        }
    }

    @Test(arguments: [false, true])
    func aMeteredNodeDoesNotKeepProbingASilentMachine(isMetered: Bool) async throws {
        try await FakeNodes.with(["n1"]) { nodes in
            let first = try nodes["n1"]
            var own = ClusterMember(name: "n1", address: "", isSelf: true)
            own.isMetered = isMetered
            let probes = Mutex(0)
            let names = RemoteNames(
                store: first.store,
                directory: first.directory,
                gossip: FakeGossip([own, ClusterMember(name: "n2", address: "10.0.0.2:7946", state: .dead)]),
                cache: first.reconciler.cache,
                setUnreachable: { _ in },
                probe: { _, _ in
                    probes.withLock { $0 += 1 }
                    return .noResponse
                }
            )
            for _ in 0..<3 { await names.refresh() }
            #expect(probes.withLock { $0 } == (isMetered ? 1 : 3))
        }
    }

    @Test func theLastReplicaOnADownNodeStaysWhileItIsReachableAndWanted() async throws {
        try await FakeNodes.with(["n1", "n2"]) { nodes in
            let first = try nodes["n1"]
            var pinned = app
            pinned.services[0].node = "n2"
            pinned.services[0].replicas = 1
            try await first.apps.create(pinned) { _ in }
            try await first.store.write([
                StoreChange(Tables.subnets.storeKey("n2"), Array("172.16.4.0/22".utf8))
            ])
            /// The number of serving replicas when only `responding` refuses connections and the rest is silent.
            func serving(
                _ state: ClusterMember.State,
                for seconds: Int,
                responding: String?
            ) async -> Int {
                let member = ClusterMember(
                    name: "n2",
                    address: "10.0.0.2:7946",
                    state: state,
                    lastSeen: .seconds(seconds)
                )
                let names = RemoteNames(
                    store: first.store,
                    directory: first.directory,
                    gossip: FakeGossip([member]),
                    cache: first.reconciler.cache,
                    setUnreachable: { #expect($0.map(\.description) == (responding == nil ? ["172.16.4.0/22"] : [])) },
                    probe: { address, _ in address == responding ? .refused : .noResponse }
                )
                let id = ContainerID(app: "demo", service: "web", replica: 0)
                first.directory.set(id, on: "n2", Replica(address: IPv4Address(172, 16, 4, 2)))
                await names.refresh()
                return first.directory.serving()["demo.web"]?.count ?? 0
            }
            for state in [ClusterMember.State.dead, .left] {
                await expectEqual(serving(state, for: 1, responding: nil), 0)
                await expectEqual(serving(state, for: 600, responding: "10.0.0.2:7946"), 1)
                // A firewall blocks gossip but not the containers' network.
                await expectEqual(serving(state, for: 600, responding: "172.16.4.1:7946"), 1)
            }
            try await checkFaultyNode(from: first.reconciler)
            // The node cannot stop the replica of a deleted app while its daemon is down.
            try await first.apps.delete("demo") { _ in }
            await expectEqual(serving(.dead, for: 600, responding: "10.0.0.2:7946"), 0)
        }
    }
}

/// n2 is up but cannot report. Its replica of demo.web is left out only if it refuses connections and another one serves.
private func checkFaultyNode(from agent: Reconciler) async throws {
    var announcement = NodeAnnouncement(address: "10.0.0.2:9000")
    announcement.statusFault = .runtime
    let member = ClusterMember(name: "n2", address: "10.0.0.2:7946", metadata: try announcement.metadata().bytes)
    let directory = ServiceDirectory(store: agent.store)
    func serving(_ presence: HostPresence) async -> Int? {
        let names = RemoteNames(
            store: agent.store,
            directory: directory,
            gossip: FakeGossip([member]),
            cache: agent.cache,
            setUnreachable: { _ in },
            probe: { _, _ in presence }
        )
        await names.refresh()
        return directory.serving()["demo.web"]?.count
    }
    let replica = Replica(address: IPv4Address(172, 16, 4, 2), endpoints: [.init(Endpoint(service: "web", port: 80))])
    directory.set(ContainerID(app: "demo", service: "web", replica: 0), on: "n2", replica)
    await expectEqual(serving(.refused), 1)
    directory.set(
        ContainerID(app: "demo", service: "web", replica: 1),
        on: "n1",
        Replica(address: IPv4Address(172, 16, 0, 2))
    )
    await expectEqual(serving(.refused), 1)
    await expectEqual(serving(.accepted), 2)
}
