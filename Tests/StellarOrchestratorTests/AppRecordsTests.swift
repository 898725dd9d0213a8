import StellarCore
import StellarStore
import StellarTestKit
import StoreFakes
import Testing

@testable import DaemonFakes
@testable import StellarOrchestrator
@testable import StellarPlanning
@testable import StellarSimulator
@testable import StellarState

/// The merge rules of an app's records, and the cache and collector that use them.
struct AppRecordsTests {
    private let web = ContainerID(app: "demo", service: "web", replica: 0)

    /// An app with one replica on n1. Its argument tells versions apart.
    private func desired(_ version: String, _ change: (inout Service) -> Void = { _ in }) -> DesiredApp {
        var service = Service.sample("web")
        service.process.args = [version]
        change(&service)
        var desired = DesiredApp(app: .sample("demo", [service]), assignment: Assignment(), createdAt: 1)
        desired.assignment[web] = "n1"
        return desired
    }

    private func entry(_ key: StoreKey, _ value: [UInt8]?, _ stamp: UInt64, _ origin: String = "n1") -> StoreEntry {
        StoreEntry(key, value, stamp: StoreStamp(rawValue: stamp), origin: origin)
    }

    private func revision(_ stamp: UInt64, _ desired: DesiredApp?, origin: String = "n1") -> StoreEntry {
        entry(StoreKey(StoreBucket.apps, "demo"), desired?.encoded, stamp, origin)
    }

    private func status(
        _ stamp: UInt64,
        _ rank: RolloutStatusKey.Rank,
        _ version: String,
        of revision: StoreEntry
    ) -> StoreEntry {
        let key = RolloutStatusKey(app: "demo", revision: AppVersion.Write(revision), rank: rank)
        return entry(Tables.rollouts.storeKey(key), desired(version).encoded, stamp)
    }

    /// Puts a replica of `basis` on a node.
    private func placement(
        _ stamp: UInt64,
        _ node: String?,
        of basis: DesiredApp,
        replica: Int = 0
    ) -> StoreEntry {
        let id = ContainerID(app: "demo", service: "web", replica: replica)
        var next = basis
        next.assignment[id] = node
        let command = AppVersion.Write(stamp: StoreStamp(rawValue: 1), origin: "n1")
        return entry(
            Tables.placements.storeKey(id),
            ReplicaPlacement(of: id, in: next, command: command).encoded,
            stamp
        )
    }

    @Test func theLaterConfirmedStateWinsInAnyOrder() {
        let current = revision(1, desired("v1"))
        let states = [2, 3].map { entry(Tables.confirmed.storeKey("demo"), desired("v1").encoded, $0) }
        for others in [states, states.reversed()] {
            #expect(AppRecords(revision: current, others: others)?.entries == [current, states[1]])
        }
    }

    /// Merges in two orders, which must agree.
    private func merged(_ revision: StoreEntry, _ others: [StoreEntry]) throws -> DesiredApp {
        let merged = try #require(try AppRecords(revision: revision, others: others)?.merged())
        try expectEqual(AppRecords(revision: revision, others: others.reversed())?.merged(), merged)
        return merged
    }

    @Test func statusMergePrefersReportedOutcomeThenSuccess() throws {
        let first = revision(1, desired("start"))
        let statuses = [
            status(8, .provisional, "early", of: first), status(9, .provisional, "late", of: first),
            status(5, .succeeded, "succeeded", of: first), status(3, .reported, "reported", of: first),
        ]
        let winners = try (0...4).map { try merged(first, Array(statuses.prefix($0))).app.services[0].process.args }
        #expect(winners == [["start"], ["early"], ["late"], ["succeeded"], ["reported"]])
        try expectEqual(merged(revision(2, desired("next")), statuses), desired("next"), "a later command beats all")
    }

    @Test func aPlacementSurvivesALaterCommandOnlyIfTheServiceIsUnchanged() throws {
        let moved = placement(2, "n2", of: desired("1"))
        try expectEqual(merged(revision(3, desired("1") { $0.replicas = 2 }), [moved]).assignment[web], "n2")
        let withData = desired("1") { $0.volumes = [Volume(name: "data", destination: "/data")] }
        try expectEqual(merged(revision(3, withData), [moved]).assignment[web], "n1")
    }

    @Test func replicaFollowsNewestVolumeClaim() throws {
        let volumes = [Volume(name: "data", destination: "/data")]
        let first = VolumeClaim(
            volume: VolumeID(app: "demo", name: "data"),
            id: "a",
            epoch: 0,
            generation: 1,
            node: "n1"
        )
        let basis = desired("2") { $0.volumes = volumes }
        let records = [
            entry(first.next(on: "n2").write.key, first.next(on: "n2").encoded, 2),
            entry(first.write.key, first.encoded, 8), placement(9, "n3", of: basis),
        ]
        try expectEqual(merged(revision(5, basis), records).assignment[web], "n2")
        var pinned = basis
        pinned.app.services[0].node = "n1"
        try expectEqual(merged(revision(5, pinned), records).assignment[web], "n2")
    }

    @Test func commandOverridesPlacementsItHasSeen() throws {
        let moved = placement(2, "n2", of: desired("1"))
        var next = try merged(revision(1, desired("1")), [moved])
        next.assignment[web] = "n3"
        try expectEqual(merged(revision(3, next), [moved]).assignment[web], "n3")
    }

    @Test func onlyGlobalServicesGainAndLoseReplicasThroughPlacements() throws {
        for isGlobal in [true, false] {
            let basis = desired("1") { $0.isGlobal = isGlobal }
            let added = try merged(revision(1, basis), [placement(2, "n2", of: basis, replica: 1)])
            #expect(
                added.assignment.count == (isGlobal ? 2 : 1) && added.app.services[0].replicas == added.assignment.count
            )
        }
        let global = desired("1") { $0.isGlobal = true }
        try expectValue(merged(revision(1, global), [placement(2, nil, of: global)]).assignment) { $0.isEmpty }
    }

    // MARK: Cache

    private func update(_ cache: inout AppCache, _ revision: StoreEntry?, at time: Int64) -> Bool {
        cache.update("demo", from: revision.flatMap { AppRecords(revision: $0, others: []) }, arrival: time)
    }

    @Test func theCacheFollowsDeletesAndPurges() {
        var cache = AppCache()
        #expect(update(&cache, revision(1, desired("1")), at: 7) == true)
        #expect(update(&cache, revision(1, desired("1")), at: 8) == false)
        #expect(cache.apps["demo"] == desired("1") && cache.arrivals["demo"] == 7)
        #expect(update(&cache, revision(2, nil), at: 9) == true)
        #expect(cache.apps.isEmpty && cache.versions["demo"]?.command.stamp.rawValue == 2)
        #expect(update(&cache, nil, at: 10) == true)
        #expect(cache.versions.isEmpty)
        // Another node had kept the older revision.
        #expect(update(&cache, revision(1, desired("1")), at: 11) == true)
        #expect(cache.apps["demo"] == desired("1"))
    }

    @Test func anUndecodableRevisionLeavesTheAppAsItWas() {
        var cache = AppCache()
        _ = update(&cache, revision(1, desired("1")), at: 1)
        _ = update(&cache, entry(StoreKey(StoreBucket.apps, "demo"), Array("{}".utf8), 3), at: 2)
        #expect(cache.undecodable["demo"] != nil && cache.apps["demo"] == desired("1"))
        #expect(throws: AppError.self) { try cache.basis("demo") }
        _ = update(&cache, revision(4, desired("2")), at: 3)
        #expect(cache.undecodable.isEmpty && cache.apps["demo"] == desired("2"))
    }

    @Test func overcommittedLimitsCauseAWarning() {
        let own = desired("1") { $0.resources.memory = 600 << 20 }
        var other = own
        other.app.name = "other"
        func warnings(_ apps: [DesiredApp], since previous: DesiredApp? = nil) -> [String] {
            own.overcommitWarnings(since: previous, among: apps) { _ in
                NodeCapacity(platform: "", cpuMillis: 1000, memory: 1 << 30)
            }
        }
        #expect(warnings([own]).isEmpty)
        #expect(warnings([own, other]).count == 1)
        #expect(warnings([own, other], since: own).isEmpty)
        other.app.services[0].job = JobPolicy()
        #expect(warnings([own, other]).isEmpty)
    }

    @Test func reservationsCannotGrowBeyondTheNode() throws {
        let capacity = NodeCapacity(platform: "", cpuMillis: 1000, memory: 1 << 30)
        let input = PlacementInput(nodes: [.init(id: "n1", capacity: capacity)])
        let small = desired("1") { $0.reservations = Reservations(memory: 1 << 30) }
        let large = desired("1") { $0.reservations = Reservations(memory: 2 << 30) }
        try small.checkReservations(since: nil, input)
        try large.checkReservations(since: large, input)
        #expect(throws: AppError.self) { try large.checkReservations(since: nil, input) }
        #expect(throws: AppError.self) { try large.checkReservations(since: small, input) }
    }

    @Test func nodeLoadExcludesTheAppBeingPlaced() {
        let apps = [desired("1") { $0.resources.memory = 100 << 20 }]
        #expect(apps.load(without: nil)["n1"] != nil && apps.load(without: "demo").isEmpty)
    }

    @Test func theLiveCacheFollowsAllThreeTables() async throws {
        try await FakeNode.with { node in
            let store = try await ReplicatedStore.alone(node.database, node: "n1")
            let first = revision(1, desired("1"), origin: "n2")
            try await store.take([first])
            let cache = LiveAppCache(store: store, logger: FakeClusterNode.silent)
            cache.load()
            #expect(cache.current.apps["demo"] == desired("1") && cache.current.arrivals.isEmpty)
            var changes = cache.changes().makeAsyncIterator()
            let following = Task { await cache.run() }
            defer { following.cancel() }
            for (entry, version, node) in [
                (status(2, .provisional, "2", of: first), "2", "n1"), (placement(3, "n2", of: desired("2")), "2", "n2"),
                (revision(4, desired("3")), "3", "n1"),
            ] {
                try await store.write([StoreChange(entry.key, entry.value)])
                await expectEqual(changes.next(), ["demo"])
                let app = try #require(cache.current.apps["demo"])
                #expect(app.app.services[0].process.args == [version] && app.assignment[web] == node)
            }
            #expect(cache.current.arrivals["demo"] != nil)
        }
    }

    // MARK: Collector

    private func rolling(_ version: String) -> DesiredApp {
        desired(version) {
            $0.replicas = 5
            $0.update.maxParallel = 1
            $0.update.order = .startFirst
        }
    }

    /// A deploy of `version` as the node that runs the command stores it.
    private func deploy(_ version: String, over previous: DesiredApp, isRollback: Bool = false) throws -> DesiredApp {
        let input = PlacementInput(nodes: [Node(id: "n1")])
        var next = rolling(version)
        next.assignment = try Placement.assign(next.app, to: input, keeping: previous.assignment)
        next = try next.firstBatch(from: previous, input, rollingBackWith: isRollback ? [] : nil)
        next.release.id = Release.ID(number: previous.release.id.number + 1, node: "n1")
        next.release.parent = (previous.rollbackTarget ?? previous.release).id
        next.lineage = previous.lineage + [next.release.id.description]
        return next
    }

    /// Version 1, and the first batch of version 2.
    private func interruptedUpdate() throws -> (settled: DesiredApp, begun: DesiredApp) {
        var settled = rolling("1")
        settled.assignment = try Placement.assign(settled.app, to: PlacementInput(nodes: [Node(id: "n1")]))
        settled.release.id = Release.ID(number: 1, node: "n1")
        return (settled, try deploy("2", over: settled))
    }

    private func success(of begun: DesiredApp, in revision: StoreEntry) -> StoreEntry {
        let key = RolloutStatusKey(app: "demo", revision: AppVersion.Write(revision), rank: .succeeded)
        return entry(Tables.rollouts.storeKey(key), begun.finished.encoded, 2, "n2")
    }

    private func versions(in desired: DesiredApp) -> Set<String> {
        Set(desired.replicas.flatMap(\.service.process.args))
    }

    @Test(arguments: [["3"], ["3", "4"], ["2"]])
    func aDeployStartsFromTheOneThatCutOffNodesHaveFinished(later: [String]) throws {
        let (_, begun) = try interruptedUpdate()
        let latest = revision(3, try later.reduce(begun) { try deploy($1, over: $0) })
        let unaware = try #require(AppRecords(revision: latest, others: []))
        let assumed = try #require(try unaware.merged())
        #expect(versions(in: assumed).contains("1") && assumed.lateSuccess == nil)

        let finished = success(of: begun, in: revision(1, begun))
        let records = try #require(AppRecords(revision: latest, others: [finished]))
        let merged = try #require(try records.merged())
        #expect(versions(in: merged).contains("2") && !versions(in: merged).contains("1"))
        #expect(merged.rollbackTarget == begun.release && merged.lateSuccess == begun.release)
        #expect(merged.release.parent?.number == (later == ["2"] ? 1 : 2))
        #expect(records.version != unaware.version && records.entries.contains(finished) && records.needs(finished))

        // The driver's statuses keep that start, and the earlier success can go when the deploy has ended.
        for (state, isNeeded) in [(merged, true), (merged.finished, false)] {
            let status = entry(Tables.rollouts.storeKey(records.statusKey), state.encoded, 4)
            let next = try #require(AppRecords(revision: latest, others: [finished, status]))
            try expectEqual(next.merged(), state)
            #expect(next.needs(finished) == isNeeded)
        }
    }

    @Test func aDeployDoesNotStartFromOneThatWasRolledBackOrCancelled() throws {
        let (settled, begun) = try interruptedUpdate()
        var rolledBack = settled
        rolledBack.lineage = begun.lineage
        let cancelled = try deploy("1", over: begun, isRollback: true)
        let finished = success(of: begun, in: revision(1, begun))
        for state in [try deploy("3", over: rolledBack), cancelled, try deploy("3", over: cancelled)] {
            let merged = try AppRecords(revision: revision(3, state), others: [finished])?.merged()
            #expect(merged?.rollbackTarget == settled.release)
        }
    }

    @Test func laterCommandGarbageCollectsEarlierStatuses() async throws {
        try await FakeClusterNode.with(["a", "b"]) { nodes in
            let (a, b) = (try #require(nodes["a"]?.store), try #require(nodes["b"]?.store))
            func write(_ entry: StoreEntry, to store: ReplicatedStore) async throws -> StoreEntry {
                try #require(try await store.write([StoreChange(entry.key, entry.value)]).first)
            }
            let command = try await write(revision(0, desired("1")), to: a)
            let first = try await write(status(0, .provisional, "1", of: command), to: a)
            let moved = try await write(placement(0, "n2", of: desired("1")), to: a)
            #expect(ObsoleteRecords(in: a) == ObsoleteRecords())
            try await b.take([command, first, moved])
            let later = try await write(revision(0, try b.records(of: "demo")?.merged()), to: b)
            let expected = ObsoleteRecords(entries: [first], command: later.stamp)
            #expect(ObsoleteRecords(in: b) == expected)
            // A status that arrives before its command is not obsolete.
            try await a.take([try await write(status(0, .provisional, "2", of: later), to: b)])
            #expect(ObsoleteRecords(in: a) == ObsoleteRecords())
            try await a.take([later])
            #expect(ObsoleteRecords(in: a) == ObsoleteRecords() && ObsoleteRecords(in: b) == expected)
            // Placements go with their app.
            _ = try await write(revision(0, nil), to: b)
            #expect(ObsoleteRecords(in: b).entries.contains(moved))
        }
    }
}
