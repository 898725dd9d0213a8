import StellarCore
import StellarNet
import StellarStore
import StellarTestKit
import Testing

@testable import StellarOrchestrator
@testable import StellarPlanning
@testable import StellarProxy
@testable import StellarState

/// A property of a service in the tables below. By default a service has one replica, and a registry image whose tag is the
/// app's version.
enum ServiceTrait: Sendable {
    case replicas(Int)
    /// The user builds the image.
    case built
    case image(String)
    case unchanged
    /// Only this version of the app has the service.
    case only(in: Int)
    case url(String)
    case volume(Volume.Scope)
    case stopsFirst
    case onFailure(UpdatePolicy.FailureAction)
    case needs(String)
    case job
}

/// Builds the states of the app `shop` with the pure functions that the commands and the rollout driver use.
private struct Shop {
    static let input = PlacementInput(nodes: ["n1", "n2", "n3"].map { Node(id: $0) })
    let services: [String: [ServiceTrait]]

    func app(_ version: Int) -> App {
        App(name: "shop", services: services.keys.sorted().compactMap { service($0, version: version) })
    }

    private func service(_ name: String, version: Int) -> Service? {
        var service = Service(name: name, image: "docker.io/library/\(name):\(version)")
        for trait in services[name] ?? [] {
            switch trait {
            case .replicas(let count): service.replicas = count
            case .built: service.image = "pushed.stellar/\(name):\(version)"
            case .image(let image): service.image = "docker.io/library/\(image):\(version)"
            case .unchanged: service.image = "docker.io/library/\(name):1"
            case .only(let wanted): if wanted != version { return nil }
            case .url(let host): service.endpoints = [Endpoint(service: "http", protocol: .http, host: host, port: 80)]
            case .volume(let scope): service.volumes = [Volume(name: name, destination: "/data", scope: scope)]
            case .stopsFirst: service.update.order = .stopFirst
            case .onFailure(let action): service.update.onFailure = action
            case .needs(let other): service.dependsOn[other] = .started
            case .job: service.job = JobPolicy()
            }
        }
        return service
    }

    static func plan(
        _ command: AppCommand,
        from state: DesiredApp?,
        digests: [String: String] = [:]
    ) throws -> ChangePlan {
        let inputs = AppCommand.Inputs(digests: digests, placement: input, now: 1, isRestricted: false)
        return try ChangePlan(for: command, from: state, with: inputs) { _ in nil }
    }

    /// The state that a command commits.
    static func run(_ command: AppCommand, on state: DesiredApp?, digests: [String: String] = [:]) throws -> DesiredApp
    {
        try #require(try plan(command, from: state, digests: digests).first)
    }

    /// Version 1, after its deploy has succeeded.
    func settled() throws -> DesiredApp { try Self.run(.deploy(app(1)), on: nil).finished }

    /// The first batch of the deploy of version 2.
    func updating() throws -> DesiredApp { try Self.run(.deploy(app(2)), on: settled()) }

    /// The last step of a restore of version 1, which runs its jobs again.
    func restoring() throws -> DesiredApp {
        let step = RestoreStep(definition: try settled(), hold: nil, continuing: 7, reruns: Set(services.keys))
        return try Self.run(.restore("shop", step), on: held())
    }

    /// Version 1, while a restore replaces its data.
    func held() throws -> DesiredApp {
        var state = try settled()
        state.restore = RestoreHold(id: 7, source: "shop", services: Set(services.keys))
        return state
    }
}

extension DesiredApp {
    /// The version of each replica that runs: `db 1, web 1 2`.
    fileprivate var versions: String {
        let placed = placed
        let services = placed.assignment.entries.compactMap { placed.service(of: $0.slot) }.filter { $0.job == nil }
        return Dictionary(grouping: services, by: \.name).sorted { $0.key < $1.key }.map { name, replicas in
            ([name] + replicas.map { String($0.image.suffix(1)) }.sorted()).joined(separator: " ")
        }.joined(separator: ", ")
    }

    /// The failure of a service's updated replicas, or of its step, while all other replicas are ready.
    fileprivate func failure(of service: String) -> DeployEnding {
        let isStaged = rollout?.stages[service] != nil
        let broken = isStaged ? [] : placedReplicas(of: service).filter { rollout?.slots.contains($0) != true }
        let failed = broken.last ?? ContainerID(app: name, service: service, replica: 0).run(0)
        var ending = DeployEnding(desired: self, failed: failed, reason: "\(service) failed")
        for (id, _) in placed.assignment.entries where !broken.contains(id) {
            let hash = placed.service(of: id).map(SpecificationHash.init)
            ending.evidence.statuses[id] = ReplicaStatus(
                SlotStatus(state: .running),
                endpoints: [],
                specification: hash
            )
            ending.evidence.ready.insert(id)
        }
        return ending
    }

    /// The state when all remaining batches of a rollback or stop have passed.
    fileprivate func ended() throws -> DesiredApp {
        var state = self
        for _ in 0..<20 where state.rollout != nil { state = try state.nextBatch(Shop.input) }
        try #require(state.rollout == nil)
        return state
    }

    /// Throws unless a node can read this state from the store.
    fileprivate func checkStored() throws {
        let change = Tables.apps.put(self, at: name)
        let entry = StoreEntry(change.key, change.value, stamp: StoreStamp(rawValue: 1), origin: "n1")
        try expectEqual(AppRecords(revision: entry, others: [])?.merged()?.versions, versions)
    }
}

/// Checks which ending a failed deploy gets, and what runs afterwards.
struct DeployEndingTests {
    struct Row: Sendable, CustomTestStringConvertible {
        enum Circumstance: Sendable {
            case unwritten(String)
            case unreachable(String)
            case unready(String)
            /// The service's URL did not work before the deploy.
            case wasDown(String)
            /// All batches have been made, and the deploy is only being watched.
            case lastBatch
        }

        let testDescription: String
        let services: [String: [ServiceTrait]]
        /// The services that fail, one after each batch.
        let failing: [String]
        let circumstance: Circumstance?
        /// A part of the reason for the stop; nil if the deploy is rolled back.
        let stop: String?
        let versions: String

        init(
            _ name: String,
            _ services: [String: [ServiceTrait]],
            failing: String...,
            while circumstance: Circumstance? = nil,
            stops stop: String? = nil,
            leaving versions: String
        ) {
            testDescription = name
            self.services = services
            self.failing = failing
            self.circumstance = circumstance
            self.stop = stop
            self.versions = versions
        }
    }

    private static let url = ServiceTrait.url("shop.test")
    private static let volume = ServiceTrait.volume(.app)
    private static let pause = ServiceTrait.onFailure(.pause)
    private static let waiver = ServiceTrait.onFailure(.rollback)
    private static let ownData = "the new image of shop.db may have migrated the data in its volume"
    private static let interruption = "that would stop shop.web, which is ready on the new version"

    private static let migratedData: [Row] = [
        Row("no data", ["web": [url, .replicas(2)]], failing: "web", leaving: "web 1 1"),
        Row("a new image has written", ["db": [volume]], failing: "db", stops: ownData, leaving: "db 2"),
        Row("a URL is no exception", ["db": [volume, url]], failing: "db", stops: ownData, leaving: "db 2"),
        Row("it has not written", ["db": [volume]], failing: "db", while: .unwritten("db"), leaving: "db 1"),
        Row("it is the user's build", ["db": [volume, .built]], failing: "db", leaving: "db 1"),
        Row("own data is waived", ["db": [volume, waiver]], failing: "db", leaving: "db 1"),
        Row(
            "another image has started on the app's data",
            ["api": [], "db": [volume, .unchanged], "web": []],
            failing: "web",
            stops: "the new version of shop.api has started",
            leaving: "api 2, db 1, web 1"
        ),
        Row(
            "the app's data is waived",
            ["api": [waiver], "db": [volume, .unchanged], "web": []],
            failing: "web",
            leaving: "api 1, db 1, web 1"
        ),
        Row(
            "the failed image has started elsewhere",
            ["api": [.image("web")], "db": [volume, .unchanged], "web": []],
            failing: "web",
            leaving: "api 1, db 1, web 1"
        ),
        Row(
            "the database has not begun",
            ["api": [.unchanged], "db": [volume, .needs("api")], "web": []],
            failing: "web",
            leaving: "api 1, db 1, web 1"
        ),
        Row(
            "the database is unreachable",
            ["api": [.unchanged], "db": [volume, .needs("api")], "web": []],
            failing: "web",
            while: .unreachable("db"),
            stops: ownData,
            leaving: "api 1, db 2, web 1"
        ),
        Row(
            "replicas with their own volumes",
            ["db": [.volume(.replica), .replicas(3)]],
            failing: "db",
            stops: ownData,
            leaving: "db 1 1 2"
        ),
    ]

    private static let workingService: [Row] = [
        Row(
            "a ready service would stop",
            ["web": [url, .stopsFirst], "worker": []],
            failing: "worker",
            stops: interruption,
            leaving: "web 2, worker 1"
        ),
        Row(
            "another service uses it",
            ["api": [.unchanged, .needs("web")], "web": [.stopsFirst], "worker": []],
            failing: "worker",
            stops: interruption,
            leaving: "api 1, web 2, worker 1"
        ),
        Row(
            "the interruption is waived",
            ["web": [url, .stopsFirst, waiver], "worker": []],
            failing: "worker",
            leaving: "web 1, worker 1"
        ),
        Row(
            "it is not ready",
            ["web": [url, .stopsFirst], "worker": []],
            failing: "worker",
            while: .unready("web"),
            leaving: "web 1, worker 1"
        ),
        Row("nobody uses it", ["web": [.stopsFirst], "worker": []], failing: "worker", leaving: "web 1, worker 1"),
        Row(
            "its versions can overlap",
            ["web": [url], "worker": []],
            failing: "worker",
            while: .lastBatch,
            leaving: "web 1, worker 1"
        ),
        Row(
            "a URL would stay down",
            ["admin": [.url("admin.test"), .stopsFirst], "web": [url, .stopsFirst]],
            failing: "admin",
            leaving: "admin 1, web 1"
        ),
        Row(
            "a URL needs the failed service",
            [
                "admin": [.url("admin.test"), .unchanged, .needs("api")], "api": [.stopsFirst],
                "web": [url, .stopsFirst],
            ],
            failing: "api",
            leaving: "admin 1, api 1, web 1"
        ),
        Row(
            "the URL was down before",
            ["admin": [.url("admin.test"), .stopsFirst], "web": [url, .stopsFirst]],
            failing: "admin",
            while: .wasDown("admin"),
            stops: interruption,
            leaving: "admin 2, web 2"
        ),
        Row(
            "old replicas serve the URL",
            ["admin": [.url("admin.test")], "web": [url, .stopsFirst]],
            failing: "admin",
            stops: interruption,
            leaving: "admin 1, web 2"
        ),
    ]

    private static let failureAction: [Row] = [
        Row(
            "only services that have begun finish",
            ["api": [.replicas(2)], "mail": [.needs("web")], "old": [.only(in: 1)], "web": [pause, .replicas(2)]],
            failing: "web",
            stops: "the failure action of shop.web is pause",
            leaving: "api 2 2, mail 1, old 1, web 1 1"
        ),
        Row(
            "another updated service has pause",
            ["api": [pause], "web": []],
            failing: "web",
            stops: "the failure action of shop.api is pause",
            leaving: "api 2, web 1"
        ),
        Row(
            "an unchanged service has pause",
            ["api": [pause, .unchanged], "web": []],
            failing: "web",
            leaving: "api 1, web 1"
        ),
        Row(
            "a renamed service is rolled back",
            ["web": [url, .only(in: 1)], "www": [url, .only(in: 2)]],
            failing: "www",
            leaving: "web 1"
        ),
        Row(
            "a renamed service keeps its old name",
            ["web": [url, .only(in: 1)], "www": [url, pause, .only(in: 2)]],
            failing: "www",
            stops: "is pause",
            leaving: "web 1"
        ),
        Row(
            "a renamed service works",
            ["api": [pause], "web": [url, .only(in: 1)], "www": [url, .only(in: 2)]],
            failing: "api",
            stops: "is pause",
            leaving: "api 1, www 2"
        ),
    ]

    private static let secondFailure: [Row] = [
        Row(
            "the rollback fails",
            ["web": [url, .stopsFirst]],
            failing: "web",
            "web",
            stops: "web failed. Returning to the version that ran before failed too: web failed",
            leaving: "web 1"
        ),
        Row(
            "the rollback fails beside working replicas",
            ["web": [url], "worker": []],
            failing: "worker",
            "web",
            while: .lastBatch,
            stops: "worker failed. Returning to the version that ran before failed too: web failed",
            leaving: "web 2, worker 1"
        ),
        Row(
            "another service fails while stopping",
            ["api": [.replicas(2)], "web": [pause]],
            failing: "web",
            "api",
            stops: "is pause",
            leaving: "api 1 1, web 1"
        ),
        Row(
            "that service fails again",
            ["api": [.replicas(2)], "web": [pause]],
            failing: "web",
            "api",
            "api",
            stops: "is pause",
            leaving: "api 1 1, web 1"
        ),
        Row(
            "a database fails while stopping",
            ["db": [.volume(.replica), .replicas(3)], "web": []],
            failing: "web",
            "db",
            stops: ownData,
            leaving: "db 1 2 2, web 1"
        ),
    ]

    @Test(arguments: [migratedData, workingService, failureAction, secondFailure].flatMap(\.self))
    func aFailedDeployHasOneOfTwoEndings(row: Row) throws {
        let shop = Shop(services: row.services)
        var state = try shop.updating()
        if case .lastBatch = row.circumstance { state = try state.nextBatch(Shop.input) }
        if case .wasDown(let service) = row.circumstance {
            let routes = try #require(state.app.service(named: service)).routeNames
            state.rollout?.failingRoutes = Set(routes)
        }
        for service in row.failing {
            try #require(state.rollout != nil)
            var ending = state.failure(of: service)
            switch row.circumstance {
            case .unwritten(let service): ending.evidence.unwritten = [service]
            case .unready(let service): ending.evidence.ready.subtract(state.placedReplicas(of: service))
            case .unreachable(let service):
                ending.evidence.unreachable = Set(state.placedReplicas(of: service))
                ending.evidence.ready.subtract(ending.evidence.unreachable)
                for id in ending.evidence.unreachable { ending.evidence.statuses[id] = nil }
            case .wasDown, .lastBatch, nil: break
            }
            state = ending.next(Shop.input)
            try state.checkStored()
        }
        state = try state.ended()
        let failure = try #require(state.lastFailure)
        #expect(state.versions == row.versions)
        #expect(failure.ending == (row.stop == nil ? .rolledBack : .stopped), "\(failure.reason)")
        #expect(
            failure.reason.hasPrefix("\(row.failing[0]) failed") && failure.reason.contains(row.stop ?? "failed"),
            "\(failure.reason)"
        )
        if row.stop == nil {
            try expectEqual(state.release, shop.settled().release)
        } else {
            #expect(state.release.stop?.failure == failure)
        }
    }

    @Test func aStopKeepsThePasswordThatAnOldServiceReliesOn() throws {
        let shop = Shop(services: ["api": [Self.pause], "front": [.url("a.test")]])
        var protected = shop.app(1)
        protected.services[1].endpoints[0].http = Endpoint.HTTP()
        protected.services[1].endpoints[0].http?.users = ["me": "hash"]
        let first = try Shop.run(.deploy(protected), on: nil).finished
        let stopped = try Shop.run(.deploy(shop.app(2)), on: first).failure(of: "api").next(Shop.input).ended()
        func users(_ state: DesiredApp) -> [[String]] {
            ProxyRoutes([state]).routes.values.map { Array($0.options.users.keys) }
        }
        #expect(stopped.versions == "api 1, front 2" && users(stopped) == [["me"]])
        let partial = try Shop.run(.deploy(shop.app(3), extent: DeployExtent(services: ["front"])), on: stopped)
        #expect(users(partial.finished) == [["me"]])
        try expectEqual(users(Shop.run(.deploy(shop.app(3)), on: stopped).finished), [[]])
    }

    @Test func aDeployStopsIfOnlyItsNewVersionAnswers() throws {
        let state = try Shop(services: ["web": [.built, .url("a.test")], "worker": [.built]]).updating()
        var ending = state.failure(of: "worker")
        #expect(ending.objection == nil)
        ending.evidence.ready.subtract(state.rollout?.slots ?? [])
        try expectEqual(ending.next(Shop.input).ended().versions, "web 2, worker 1")
    }

    @Test func aRenamedServiceGetsNoVisitorsUntilItIsTested() throws {
        let shop = Shop(services: ["site": [.only(in: 2), .url("a.test")], "web": [.only(in: 1), .url("a.test")]])
        var state = try shop.updating()
        let replicas = [
            "shop.web": [Replica(address: IPv4Address(10, 0, 0, 1))],
            "shop.site": [Replica(address: IPv4Address(10, 0, 0, 2))],
        ]
        func backends() -> [String] {
            ProxyRoutes([state], replicas: replicas).routes.values.flatMap(\.backends).map { "\($0)" }
        }
        #expect(backends() == ["10.0.0.1:80"])
        state.rollout?.untested = []
        #expect(backends().count == 2)
    }

    @Test func aStopSaysWhichServiceHasWhichVersion() throws {
        let shop = Shop(services: ["api": [], "mail": [.only(in: 2), .needs("web")], "web": [Self.pause]])
        var updating = try shop.updating()
        updating.release.id = Release.ID(number: 2, node: "n1")
        let state = try updating.failure(of: "web").next(Shop.input).ended()
        let text = state.describeStop(try #require(state.lastFailure))
        #expect(text.contains("New version: api. Previous version: web. Not started: mail"), "\(text)")
        try expectEqual(state.release.lastWorking, shop.settled().release.id)
    }

    @Test func anUpgradedReplicaKeepsItsSpecUntilTheUserChoosesAVersion() throws {
        let shop = Shop(services: ["db": [.volume(.replica), .replicas(3)]])
        let stopped = try shop.updating().failure(of: "db").next(Shop.input).ended()
        #expect(stopped.release.upgradedReplicas.count == 1 && stopped.release.stop?.mayHaveMigrated == true)
        let restarted = try Shop.run(.start("shop"), on: Shop.run(.stop("shop"), on: stopped))
        #expect(restarted.versions == "db 1 1 2")
        let rollback = try Shop.plan(.rollback(shop.settled().release), from: stopped)
        #expect(rollback.migrationRisk == Self.ownData && rollback.after?.versions == "db 1 1 1")
        try expectEqual(Shop.plan(.deploy(shop.app(3)), from: stopped).after?.versions, "db 3 3 3")
    }

    @Test func servicesThatShareATagKeepTheirOwnDigests() throws {
        let app = Shop(services: ["web": [.image("app"), Self.pause], "worker": [.image("app")]]).app(1)
        func digests(_ version: String) -> [String: String] {
            [app.services[0].image: "sha256:" + String(repeating: version, count: 64)]
        }
        let settled = try Shop.run(.deploy(app), on: nil, digests: digests("1"))
        let updating = try Shop.run(.deploy(app), on: settled, digests: digests("2"))
        let stopped = try updating.failure(of: "web").next(Shop.input).ended()
        #expect(stopped.versions == "web 1, worker 2")
        #expect(stopped.placedReplicas(of: "web") == settled.placedReplicas(of: "web"))
        try stopped.checkStored()
    }

    private static let migrating = Shop(services: [
        "cache": [.needs("db")], "db": [volume], "migrate": [.job, .needs("db")], "web": [url, .needs("migrate")],
    ])

    @Test func aFailedFirstDeployStopsAndSoDoesTheNextOne() throws {
        let starting = try Shop.run(.deploy(Self.migrating.app(1)), on: nil)
        try #require(starting.rollout?.phase == .starting)
        let stopped = try starting.failure(of: "migrate").next(Shop.input).ended()
        #expect(stopped.versions == "db 1" && stopped.release.lastWorking == nil)
        let text = stopped.describeStop(try #require(stopped.lastFailure))
        #expect(text.contains("Not started: cache, migrate, web") && text.hasSuffix("`sctl rm shop`"), "\(text)")
        try stopped.checkStored()

        let again = try Shop.run(.deploy(Self.migrating.app(1)), on: stopped)
        #expect(again.rollout?.stages["migrate"]?.steps == [0])
        #expect(again.failure(of: "migrate").objection == "none of its earlier deploys has succeeded")
    }

    @Test func aRestoreWatchesOnlyItsOwnServices() throws {
        var held = try Self.migrating.held()
        held.restore = RestoreHold(id: 7, source: "shop", services: ["db", "migrate", "web"])
        let step = RestoreStep(definition: try Self.migrating.settled(), hold: nil, continuing: 7, reruns: ["migrate"])
        let watched = try Shop.run(.restore("shop", step), on: held).updatedReplicas.map(\.id.service)
        #expect(watched == ["db"])
    }

    @Test func aFailedRestoreStartsWhateverNeedsNoStep() throws {
        let restoring = try Self.migrating.restoring()
        try #require(restoring.rollout?.phase == .restoring(services: ["cache", "db", "migrate", "web"]))
        let stopped = try restoring.failure(of: "migrate").next(Shop.input).ended()
        #expect(stopped.lastFailure?.ending == .stopped && stopped.restore == nil)
        #expect(stopped.versions == "cache 1, db 1" && stopped.release.app == restoring.release.app)
        let text = stopped.describeStop(try #require(stopped.lastFailure))
        #expect(text.contains("Not started: migrate, web"), "\(text)")
        try stopped.checkStored()

        // Only a deploy whose step succeeds starts the other services.
        let again = try Shop.run(.deploy(Self.migrating.app(1)), on: stopped)
        #expect(again.rollout?.stages["migrate"]?.steps == [0])
        try expectEqual(again.failure(of: "migrate").next(Shop.input).ended().versions, "cache 1, db 1")
        let updated = try Shop.run(.update(Self.migrating.app(1)), on: stopped)
        #expect(updated.rollout == nil && updated.versions == "cache 1, db 1")
    }
}

/// Checks what each command does in each state of an app; see Docs/Guides/Deploys.md.
struct CommandPhaseTests {
    enum State: CaseIterable {
        case settled, starting, restoring, updating, rollingBack, stopping, stopped, beingRestored

        var hasRollout: Bool { ![.settled, .stopped, .beingRestored].contains(self) }
    }

    enum Verb: CaseIterable {
        case deploy, partialDeploy, update, rollback, changeSecret, scale, stop, start
        case removeService, removeReplica, removeApp, restoreVolume, restoreApp, changeGroup
    }

    /// During an update, api and web have old replicas, and the other services do not change.
    private let shop = Shop(services: [
        "api": [.replicas(3)], "db": [.unchanged, .replicas(2)], "idle": [.unchanged],
        "mail": [.unchanged, .needs("db")], "web": [.onFailure(.pause)],
    ])

    private func make(_ state: State) throws -> DesiredApp {
        switch state {
        case .settled: try shop.settled()
        case .starting: try Shop.run(.deploy(shop.app(1)), on: nil)
        case .restoring: try shop.restoring()
        case .updating: try shop.updating()
        case .rollingBack:
            try shop.updating().nextBatch(Shop.input).nextBatch(Shop.input).rollingBack(
                after: DeployFailure(.rolledBack, of: shop.app(1).replicaIDs[0], because: "api failed"),
                Shop.input
            )
        case .stopping: try shop.updating().failure(of: "web").next(Shop.input)
        case .stopped: try make(.stopping).ended()
        case .beingRestored: try shop.held()
        }
    }

    private func command(_ verb: Verb) throws -> AppCommand {
        let hold = RestoreHold(id: 8, source: "shop", services: ["db"])
        return switch verb {
        case .deploy: .deploy(shop.app(3))
        case .partialDeploy: .deploy(shop.app(3), extent: DeployExtent(services: ["web"]))
        case .update: .update(shop.app(3))
        case .rollback: .rollback(try shop.settled().release)
        case .changeSecret: .changeSecret("shop", secret: "pw", version: "new")
        case .scale: .scale("shop.db", replicas: 4)
        case .stop: .stop("shop.api")
        case .start: .start("shop.idle")
        case .removeService: .delete("shop.api")
        case .removeReplica: .delete("shop.db.0")
        case .removeApp: .delete("shop")
        case .restoreVolume: .restore("shop", RestoreStep(definition: nil, hold: hold, continuing: nil))
        case .restoreApp: .restore("shop", RestoreStep(definition: try shop.settled(), hold: hold, continuing: nil))
        case .changeGroup: .changeGroup("shop", group: "edge")
        }
    }

    private func isRefused(_ verb: Verb, in state: State) -> Bool {
        guard state != .beingRestored else { return ![.removeApp, .restoreVolume, .restoreApp].contains(verb) }
        return state.hasRollout && [.partialDeploy, .changeSecret, .restoreVolume].contains(verb)
    }

    @Test(arguments: Verb.allCases, State.allCases) func everyCommandInEveryState(verb: Verb, state: State) throws {
        var before = try make(state)
        try #require((before.rollout != nil) == state.hasRollout)
        before.impose(.stop(service: "idle"))
        before.resize("idle")
        let command = try command(verb)
        guard !isRefused(verb, in: state) else {
            let error = #expect(throws: AppError.self) { try Shop.plan(command, from: before) }
            #expect(error?.code == .failedPrecondition)
            return
        }
        let plan = try Shop.plan(command, from: before)
        guard verb != .removeApp else {
            #expect(plan.after == nil && plan.first == nil)
            return
        }
        let first = try #require(plan.first)
        let after = try #require(plan.after)
        try first.checkStored()
        if command.scope == .override {
            #expect(after.release == before.release && after.rollout?.phase == before.rollout?.phase)
            #expect(after.command == before.command)
        }
        func count(_ service: String) -> Int { after.placedReplicas(of: service).count }
        switch verb {
        case .deploy, .update:
            #expect(after.versions == "api 3 3 3, db 1 1, mail 1, web 3")
            #expect(plan.warnings == ["shop.idle stays stopped; to start it: `sctl start shop.idle`"])
            // A deploy that replaces an unfinished one returns to the same release if it fails.
            let isFirst = state == .starting || state == .restoring
            #expect(first.rollbackTarget == (isFirst ? nil : before.rollbackTarget ?? before.release))
        case .partialDeploy:
            #expect(after.versions == "api \(state == .stopped ? "2 2 2" : "1 1 1"), db 1 1, mail 1, web 3")
        case .rollback: #expect(after.versions == "api 1 1 1, db 1 1, mail 1, web 1" && after.release.stop == nil)
        case .changeSecret: #expect(after.versions == before.versions && after.release.stop == before.release.stop)
        case .scale: #expect(count("db") == 4)
        case .stop: #expect(count("api") == 0 && after.wantedReplicas(of: "api") == 3)
        case .start: #expect(count("idle") == 1)
        case .removeService: #expect(count("api") == 0 && !after.services.contains { $0.name == "api" })
        case .removeReplica: #expect(after.placedReplicas(of: "db").map(\.replica) == [1])
        case .restoreVolume, .restoreApp: #expect(after.restore?.id == 8 && after.rollout == nil)
        case .changeGroup: #expect(after.group == "edge" && after.rollout == before.rollout)
        case .removeApp: break
        }
    }

    @Test(arguments: [1, 5]) func aServiceInTheMiddleOfItsUpdateReachesANewCountWithItsLastBatch(count: Int) throws {
        let updating = try make(.updating)
        var state = try Shop.run(.scale("shop.api", replicas: count), on: updating)
        #expect(state.assignment == updating.assignment)
        for _ in 0..<20 where !state.outdatedReplicas.isEmpty { state = try state.nextBatch(Shop.input) }
        #expect(state.finished.versions.hasPrefix("api\(String(repeating: " 2", count: count)), "))
        #expect(throws: AppError.self) { try Shop.plan(.delete("shop.api.0"), from: updating) }
    }

    /// Only a deploy that succeeds brings back a removed service, or replaces a scale.
    @Test(arguments: [false, true]) func overridesOutliveADeployThatIsUndone(isCancelled: Bool) throws {
        let before = try Shop.run(
            .scale("shop.db", replicas: 4),
            on: Shop.run(.delete("shop.idle"), on: shop.settled())
        )
        var extent = DeployExtent()
        extent.statedCounts = ["db"]
        let updating = try Shop.run(.deploy(shop.app(2), extent: extent), on: before)
        try #require(updating.wantedReplicas(of: "db") == 2 && updating.wantedReplicas(of: "idle") == 1)
        let failure = DeployFailure(.rolledBack, of: shop.app(1).replicaIDs[0], because: "api failed")
        let after =
            isCancelled
            ? try Shop.plan(.rollback(before.release), from: updating).after
            : try updating.rollingBack(after: failure, Shop.input).ended()
        #expect(after?.versions == "api 1 1 1, db 1 1 1 1, mail 1, web 1")
    }
}
