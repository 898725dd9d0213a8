import StellarCore
import StellarStore
import StellarTestKit
import StoreFakes
import Testing

@testable import StellarPlanning
@testable import StellarState

/// The app `shop`, with one replica of each service on the node a.
private func shop(_ version: Int = 1, services: [String] = ["web", "worker", "cache"]) -> DesiredApp {
    let app = App(name: "shop", services: services.map { Service(name: $0, image: "docker.io/library/app:\(version)") })
    var desired = DesiredApp(app: app, assignment: Assignment(), createdAt: 1)
    for id in app.replicaIDs { desired.assignment[id] = "a" }
    return desired
}

private func write(_ stamp: UInt64, by origin: String = "a") -> AppVersion.Write {
    AppVersion.Write(stamp: StoreStamp(rawValue: stamp), origin: origin)
}

private func withStore(_ body: (ReplicatedStore) async throws -> Void) async throws {
    try await TemporaryDirectory.with { path in
        let database = try await Database.open(path: path + "/test.db")
        try await body(try await ReplicatedStore.alone(database, node: "a"))
        await database.close()
    }
}

extension Release {
    /// The tag of the first service's image.
    fileprivate var version: Int? { app.services[0].image.last?.wholeNumberValue }
}

/// How override records merge with an app's other records.
struct OverrideTests {
    private func entry(_ change: StoreChange, _ stamp: UInt64) -> StoreEntry {
        StoreEntry(change.key, change.value, stamp: StoreStamp(rawValue: stamp), origin: "a")
    }

    /// - Parameter nodes: the service's nodes after the change, by replica number.
    private func record(
        _ change: Override.Change,
        at stamp: UInt64,
        onto nodes: [Int: String] = [:],
        in basis: DesiredApp = shop()
    ) -> StoreEntry {
        var next = basis
        let override = Override(change, stamp: StoreStamp(rawValue: stamp))
        next.overrides[change.subject] = override
        if let service = change.service { next.resize(service, onto: nodes) }
        let record = OverrideRecord(override, in: next)
        return entry(Tables.overrides.put(record, at: NestedKey("shop", change.subject)), stamp)
    }

    private func merge(_ others: [StoreEntry], into desired: DesiredApp = shop()) throws -> DesiredApp {
        let records = AppRecords(revision: entry(Tables.apps.put(desired, at: "shop"), 1), others: others)
        return try #require(try records?.merged())
    }

    private func replicas(_ desired: DesiredApp) -> [String] {
        desired.assignment.entries.map { "\($0.slot.service).\($0.slot.replica) \($0.node)" }.sorted()
    }

    private func permutations(of entries: [StoreEntry]) -> [[StoreEntry]] {
        guard !entries.isEmpty else { return [[]] }
        return entries.flatMap { first in permutations(of: entries.filter { $0 != first }).map { [first] + $0 } }
    }

    /// A node would otherwise keep the state from its own command, although another has won.
    @Test func simultaneousOverridesHaveDifferentVersions() {
        let own = record(.stop(service: "web"), at: 10)
        let versions = [own, StoreEntry(own.key, own.value, stamp: own.stamp, origin: "b")].map {
            AppRecords(revision: entry(Tables.apps.put(shop(), at: "shop"), 1), others: [$0])?.version
        }
        #expect(versions[0] != versions[1])
    }

    @Test func aStartDoesNotResumeAMoveFromBeforeTheStop() throws {
        let id = ContainerID(app: "shop", service: "web", replica: 0)
        var moving = shop()
        moving.startMove(of: id, to: "b", .lost, now: 0, stopsFirst: false)
        let placement = entry(Tables.placements.put(ReplicaPlacement(of: id, in: moving, command: write(1)), at: id), 5)
        let moves = try [Override.Change.scale(service: "web", replicas: 1), .start(service: "web")].map {
            try merge([placement, record($0, at: 10, onto: [0: "b"])]).moves[id] != nil
        }
        #expect(moves == [true, false])
        try expectEmpty(merge([record(.start(service: "web"), at: 10, onto: [0: "b"])], into: moving).moves)
    }

    @Test func overridesMergeInAnyOrderOfArrival() throws {
        let records = [
            record(.scale(service: "web", replicas: 3), at: 10, onto: [0: "a", 1: "b", 2: "c"]),
            record(.stop(service: "worker"), at: 11),
            record(.remove(service: "cache", leaving: 0), at: 12),
            record(.remove(service: "web", leaving: 2), at: 13, onto: [0: "a", 2: "c"]),
        ]
        let expected = try merge(records)
        #expect(replicas(expected) == ["web.0 a", "web.2 c"])
        #expect(expected.services.map { "\($0.name) \($0.replicas)" } == ["web 2", "worker 0"])
        #expect(expected.release == shop().release)
        let key = RolloutStatusKey(app: "shop", revision: write(1), rank: .provisional)
        for order in permutations(of: records) {
            // A rollout status includes the overrides that its writer had received.
            for count in 0...order.count {
                let status = entry(Tables.rollouts.put(try merge(Array(order.prefix(count))), at: key), 20)
                try expectEqual(merge(order + [status]), expected)
            }
        }
    }

    @Test func aScaleHoldsWhicheverDeployWins() throws {
        let scale = record(.scale(service: "web", replicas: 2), at: 10, onto: [0: "a", 1: "b"])
        let merged = try merge([scale], into: shop(2))
        #expect(merged.release.version == 2 && merged.wantedReplicas(of: "web") == 2)
        // The nodes were chosen for other settings, so the rescheduler chooses again.
        #expect(merged.unplacedReplicas.map(\.description) == ["shop.web.1"])
    }

    @Test(arguments: [(9, 3), (10, 1), (11, 1)] as [(UInt64, Int)])
    func aReleaseOverrulesOnlyEarlierOverridesOfTheSameAspect(stamp: UInt64, count: Int) throws {
        var deployed = shop()
        deployed.release.overrule(.count, of: "web", at: StoreStamp(rawValue: stamp))
        let records = [record(.scale(service: "web", replicas: 3), at: 10), record(.stop(service: "web"), at: 5)]
        let merged = try merge(records, into: deployed)
        #expect(merged.wantedReplicas(of: "web") == count && merged.override(of: "web").isStopped)
        #expect(merged.placedReplicas(of: "web").isEmpty)
    }

    @Test(arguments: [(9, true), (11, false)] as [(UInt64, Bool)])
    func onlyALaterScaleBringsBackARemovedService(stamp: UInt64, isRemoved: Bool) throws {
        let merged = try merge([
            record(.remove(service: "web", leaving: 0), at: 10),
            record(.scale(service: "web", replicas: 2), at: stamp, onto: [0: "a", 1: "b"]),
        ])
        #expect(merged.override(of: "web").isRemoved == isRemoved)
        #expect(merged.placedReplicas(of: "web").count == (isRemoved ? 0 : 2))
    }

    @Test func overridesOfADeletedAppDoNotApplyToItsSuccessor() throws {
        var later = shop()
        later.createdAt = 2
        var recreated = shop()
        recreated.recreatedAfter = StoreStamp(rawValue: 20)
        for successor in [later, recreated] {
            try expectEqual(merge([record(.stop(service: "web"), at: 10)], into: successor), successor)
        }
    }

    @Test func aSecretsValueAppliesToADeployThatMissedItAndToItsRollbackTarget() throws {
        func using(_ desired: DesiredApp) -> DesiredApp {
            var desired = desired
            desired.app.services[0].process.env = ["PW=secret://pw"]
            desired.app.pinSecrets(to: ["pw": "old"])
            return desired
        }
        var deploying = using(shop(2))
        deploying.rollout = Rollout(.updating(.init()), former: [.init(using(shop()).release)])
        let merged = try merge([record(.secret(name: "pw", version: "new"), at: 10)], into: deploying)
        #expect(merged.releases.map(\.app.secretVersions) == [["pw": "new"], ["pw": "new"]])
    }
}

struct RolloutStatusKeyTests {
    private func key(_ rank: RolloutStatusKey.Rank, origin: String = "a") -> RolloutStatusKey {
        RolloutStatusKey(app: "shop", revision: write(1, by: origin), rank: rank)
    }

    private func sequel(
        of base: RolloutStatusKey,
        at stamp: UInt64,
        _ rank: RolloutStatusKey.Rank = .provisional
    ) -> RolloutStatusKey {
        var key = base.continued(by: write(stamp, by: base.revision.origin))
        key.rank = rank
        return key
    }

    @Test(arguments: ["a", "a/b", "a%2Fb", "%", "0/1/a"]) func bothFormsRoundTrip(origin: String) {
        let base = key(.succeeded, origin: origin)
        for key in [base, sequel(of: base, at: 5), sequel(of: sequel(of: base, at: 5), at: 6, .reported)] {
            #expect(RolloutStatusKey(keyText: key.keyText) == key)
        }
    }

    @Test func theStoredFormIsFixed() {
        #expect(key(.succeeded).keyText == "shop/1/1/a")
        #expect(sequel(of: key(.succeeded), at: 5, .reported).keyText == "shop/1/1/a/2/5/a")
    }

    @Test(arguments: ["shop", "shop/1/1", "shop/3/1/a", "shop/1/x/a", "shop/1/1/a/0", "shop/1/1/a/3/5/a"])
    func malformedKeysAreRejected(text: String) {
        #expect(RolloutStatusKey(keyText: text) == nil)
    }

    /// A sequel outranks the status that it built on, but not a better outcome of the revision that it has missed.
    @Test func keysAreOrderedByTheirBaseThenCommandThenRank() {
        let ascending = [
            key(.provisional), sequel(of: key(.provisional), at: 9, .reported), key(.succeeded), key(.reported),
            sequel(of: key(.reported), at: 5), sequel(of: key(.reported), at: 5, .reported),
            sequel(of: sequel(of: key(.reported), at: 5, .reported), at: 6),
        ]
        for (index, lower) in ascending.enumerated() {
            for higher in ascending.dropFirst(index + 1) { #expect(lower < higher && !(higher < lower)) }
        }
        #expect(ascending.map(\.command.stamp.rawValue) == [1, 9, 1, 1, 5, 5, 6])
    }
}

/// The releases that an app can return to.
@Suite(.timeLimit(.minutes(5))) struct ReleaseTests {
    private func commit(
        _ release: Release,
        from source: Revision.Source = .project(nil),
        over previous: DesiredApp?,
        in store: ReplicatedStore
    ) async throws -> DesiredApp {
        var next = shop()
        next.release = release
        let history = AppHistory(of: "shop", in: store)
        let writes = history.record(&next, from: source, replacing: previous, node: "a", time: 0)
        try await store.write(writes + [Tables.apps.put(next, at: "shop")])
        return next
    }

    /// Rolls back as often as possible, and returns the versions on the way.
    private func rollbacks(from start: DesiredApp, in store: ReplicatedStore) async throws -> [Int?] {
        var current = start
        var versions: [Int?] = []
        while versions.count < AppHistory.limit,
            let target = AppHistory(of: "shop", in: store).rollbackTarget(for: current)
        {
            current = try await commit(target, from: .version(target.id), over: current, in: store)
            versions.append(current.release.version)
        }
        return versions
    }

    @Test func eachRollbackGoesFurtherBack() async throws {
        try await withStore { store in
            var current = try await commit(shop(1).release, over: nil, in: store)
            for version in 2...3 { current = try await commit(shop(version).release, over: current, in: store) }
            try await expectEqual(rollbacks(from: current, in: store), [2, 1])
            #expect(AppHistory(of: "shop", in: store).revisions.map(\.release.version) == [1, 2, 3, 2, 1])
        }
    }

    @Test(arguments: ["stopped", "unfinished", "resized"])
    func aRollbackSkipsReleasesThatDidNotWorkOrHaveTheSameCode(second: String) async throws {
        try await withStore { store in
            let first = try await commit(shop(1).release, over: nil, in: store)
            var current = try await commit(shop(second == "resized" ? 3 : 2).release, over: first, in: store)
            let failure = DeployFailure(.stopped, of: current.app.replicaIDs[0], because: "it failed")
            if second == "stopped" {
                current.release.stop = Release.Stop(failure: failure, unchanged: [], mayHaveMigrated: false)
            } else if second == "unfinished" {
                current.rollout = Rollout(.updating(.init()), former: [.init(first.release)])
            }
            #expect(AppHistory(of: "shop", in: store).rollbackTarget(for: current)?.version == 1)
            var third = shop(3).release
            third.app.setReplicas(of: "web", to: 2)
            current = try await commit(third, over: current, in: store)
            try await expectEqual(rollbacks(from: current, in: store), [1])
        }
    }

    @Test func liveReleasesComeFromEveryRecordThatCanTakeEffect() async throws {
        try await withStore { store in
            func versions() -> Set<Int?>? { store.liveReleases(of: "shop").map { Set($0.map(\.version)) } }
            #expect(versions() == [])
            _ = try await commit(shop(1).release, over: nil, in: store)
            var deploying = shop(3)
            deploying.rollout = Rollout(.updating(.init()), former: [.init(shop(2).release)])
            let otherRevision = RolloutStatusKey(app: "shop", revision: write(1, by: "b"), rank: .provisional)
            try await store.write([
                Tables.apps.put(deploying, at: "shop"), Tables.confirmed.put(shop(4), at: "shop"),
                Tables.rollouts.put(shop(5), at: otherRevision),
                Tables.apps.put(shop(7), at: "shop2"),
                Tables.rollouts.put(shop(8), at: RolloutStatusKey(app: "shop2", revision: write(1), rank: .reported)),
            ])
            #expect(versions() == [1, 2, 3, 4, 5])
            try await store.write([Tables.confirmed.delete("shop"), Tables.rollouts.delete(otherRevision)])
            #expect(versions() == [1, 2, 3])
            // Nothing may be collected if a record is unreadable.
            try await store.write([StoreChange(Tables.rollouts.storeKey(otherRevision), Array("{}".utf8))])
            #expect(versions() == nil)
        }
    }

    @Test func theSpecsOfAReleaseIncludeThoseOfItsUpgradedReplicas() {
        var release = shop(1).release
        release.upgradedReplicas[release.app.replicaIDs[0]] = shop(2).app.services[0]
        #expect(release.specs.map { $0.services[0].image.suffix(1) } == ["1", "2"])
    }

    @Test func anUpgradedReplicaGetsANewSecretToo() {
        var release = shop(1, services: ["web"]).release
        release.app.services[0].process.env = ["PW=secret://pw"]
        release.upgradedReplicas[release.app.replicaIDs[0]] = release.app.services[0]
        release.pinSecrets(to: ["pw": "new"])
        #expect(release.specs.map(\.secretVersions) == [["pw": "new"], ["pw": "new"]])
    }
}

/// A new replica gets no visitors until its rollout has tested it.
@Suite(.timeLimit(.minutes(5))) struct UntestedReplicaTests {
    private let old = ContainerID(app: "shop", service: "web", replica: 0)
    private let new = ContainerID(app: "shop", service: "web", replica: 1)

    /// Runs `body` while both replicas pass their checks, and the new one is untested.
    private func withUpdate(_ body: (ServiceDirectory, inout DesiredApp) -> Void) async throws {
        try await withStore { store in
            let directory = ServiceDirectory(store: store)
            var desired = shop(2, services: ["web"])
            desired.assignment[new] = "a"
            desired.rollout = Rollout(.updating(.init()), former: [.init(shop().release, slots: [old])])
            desired.rollout?.untested = [new]
            directory.setUntested(in: desired, of: "shop")
            for id in [old, new] {
                directory.set(id, on: "a", Replica(address: IPv4Address(172, 16, 0, UInt8(2 + id.replica))))
            }
            body(directory, &desired)
        }
    }

    private func serving(_ directory: ServiceDirectory) -> [Int] {
        #expect(directory.reachable().mapValues(Set.init) == directory.serving().mapValues(Set.init))
        return directory.serving()["shop.web", default: []].map(\.number).sorted()
    }

    @Test func servesOnceItIsTested() async throws {
        try await withUpdate { directory, desired in
            _ = directory.takeChanges(for: .routes)
            directory.setUntested(in: nil, of: "sho")
            directory.setUntested(in: desired, of: "shop")
            #expect(serving(directory) == [0] && directory.takeChanges(for: .routes).isEmpty)
            desired.rollout?.untested = []
            directory.setUntested(in: desired, of: "shop")
            #expect(serving(directory) == [0, 1] && directory.takeChanges(for: .routes) == ["shop.web"])
        }
    }

    @Test func servesIfNoOtherReplicaDoes() async throws {
        try await withUpdate { directory, _ in
            directory.set(old, on: "a", nil)
            #expect(serving(directory) == [1])
        }
    }

    @Test func staysOutWhileARollbackRemovesIt() async throws {
        try await withUpdate { directory, desired in
            desired = shop(1, services: ["web"])
            directory.setUntested(in: desired, of: "shop")
            #expect(serving(directory) == [0])
            // A later scale uses its number again.
            desired.assignment[new] = "a"
            directory.setUntested(in: desired, of: "shop")
            #expect(serving(directory) == [0, 1])
        }
    }
}
