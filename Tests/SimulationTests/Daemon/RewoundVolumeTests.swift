import StellarAPI
import StellarBackup
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarTestKit
import SwiftProtobuf
import Synchronization
import Testing

@testable import StellarAgent
@testable import StellarSimulator

/// Whichever way a database goes back to before a migration, the code follows it.
@Suite struct RewoundVolumeTests {
    enum Route: CaseIterable { case promote, undelete, reset, delete, restoreWhileStopped }

    @Test(arguments: Route.allCases) func onlyTheNextDeployRunsTheMigrationAgain(after route: Route) async throws {
        try await Shop.with { shop in
            try shop.run { try await $0.volumes.copy("shop.data", to: shop.otherNode) { _ in } }
            if route == .undelete {
                try shop.whileStopped { try await $0.volumes.reset("shop.data", on: nil, isConfirmed: true) }
            }
            try shop.deploy(2)
            #expect(shop.schema == 2)
            switch route {
            case .promote:
                try shop.whileStopped {
                    try await $0.volumes.promote("shop.data", on: shop.otherNode, isConfirmed: true)
                }
            case .undelete:
                try shop.whileStopped { try await $0.volumes.undelete("shop.data", item: nil, isConfirmed: true) }
            case .reset: try shop.whileStopped { try await $0.volumes.reset("shop.data", on: nil, isConfirmed: true) }
            case .delete: try shop.whileStopped { try await $0.volumes.delete("shop.data", on: nil) }
            case .restoreWhileStopped:
                try shop.run { try await $0.commands.run(.stop("shop")) { _ in } }
                try shop.restore()
                try shop.run { try await $0.commands.run(.start("shop")) { _ in } }
            }
            #expect(shop.schema == 1 && shop.isBehind)
            // Neither a failed deploy nor one of another service forgets what is due.
            #expect(throws: StellarError.self) { try shop.deploy(3, .neverStarts, migrates: false) }
            try shop.deploy(2, only: "db")
            #expect(shop.schema == 1 && shop.isBehind)
            try shop.deploy(2)
            #expect(shop.schema == 2 && !shop.isBehind)
            let starts = shop.starts
            try shop.deploy(2)
            #expect(shop.starts == starts)
        }
    }

    @Test func aRollbackAfterARestoreGoesFurtherBack() async throws {
        try await Shop.with { shop in
            shop.readsSchema = false
            try shop.deploy(2)
            try shop.deploy(3)
            try shop.backUp()
            try shop.deploy(4)
            try shop.restore { $0.name = "shop" }
            #expect(shop.schema == 3 && shop.answers == ["v3"])
            let runs = shop.migrations
            try shop.rollBack()
            #expect(shop.answers == ["v2"] && shop.migrations == runs && !shop.isBehind)
        }
    }

    @Test func aRollbackRunsTheStepsThatTheDataLacks() async throws {
        try await Shop.with { shop in
            try shop.deploy(2)
            try shop.restore { $0.name = "shop" }
            // This makes the old code the newest version, which does not make its data any newer.
            try shop.deploy(1, worker: "other")
            #expect(shop.schema == 1)
            try shop.rollBack(to: "2")
            #expect(shop.schema == 2 && shop.answers == ["v2"] && !shop.isBehind)
        }
    }

    @Test func nothingRunsOnDataThatIsAheadOfTheCode() async throws {
        try await Shop.with { shop in
            shop.readsSchema = false
            try shop.deploy(2)
            try shop.deploy(3)
            // The data goes from version 1 straight to version 3.
            try shop.restore()
            let runs = shop.migrations
            #expect(throws: StellarError.self) { try shop.rollBack(confirms: false) }
            try shop.rollBack()
            #expect(shop.answers == ["v2"] && !shop.isBehind)
            try shop.deploy(2)
            try shop.deploy(2, worker: "other", only: "worker")
            try shop.deploy(2, worker: "other")
            #expect(shop.schema == 3 && shop.migrations == runs && !shop.isBehind)
        }
    }

    @Test(arguments: [false, true]) func aDeployOfOlderCodeAsksAndRunsNothing(afterRemoval: Bool) async throws {
        try await Shop.with { shop in
            shop.readsSchema = false
            try shop.deploy(2)
            try shop.deploy(3)
            if afterRemoval { try shop.run { try await $0.commands.run(.delete("shop")) { _ in } } }
            let runs = shop.migrations
            let error = #expect(throws: StellarError.self) { try shop.deploy(2) }
            #expect(error?.message.hasSuffix("--allow migrated-data") == true, "\(error?.message ?? "")")
            try shop.deploy(2, onMigratedData: true)
            #expect(shop.answers == ["v2"] && !shop.isBehind)
            try shop.deploy(2, worker: "other")
            #expect(shop.schema == 3 && shop.migrations == runs)
            try shop.deploy(3)
            #expect(shop.answers == ["v3"] && shop.migrations == runs + 1)
        }
    }

    @Test func aStepRunsAgainIfOnlyItsSettingsGoBack() async throws {
        try await Shop.with { shop in
            let runs = shop.migrations
            for level in ["a", "b", "a"] {
                shop.jobVariables = ["LEVEL=\(level)"]
                try shop.deploy(2)
            }
            #expect(shop.migrations == runs + 3)
        }
    }

    @Test func aDeployThatWinsAgainstARestoreLeavesItsStepsDue() async throws {
        try await Shop.with { shop in
            try shop.deploy(2)
            let latest = try #require(shop.desired)
            try shop.restore { $0.name = "shop" }
            // The other side of a partition has not seen the restore, and its later write wins.
            try shop.run { try await $0.context.store.write([Tables.apps.put(latest, at: "shop")]) }
            #expect(shop.schema == 1 && shop.isBehind)
            try shop.deploy(2)
            #expect(shop.schema == 2 && shop.answers == ["v2"] && !shop.isBehind)
        }
    }

    @Test(arguments: [false, true]) func dataFromTheLastReleaseGetsStepsOnlyIfItWasMarked(isMarked: Bool) async throws {
        try await Shop.with { shop in
            let first = try #require(shop.primary?.lastUse)
            try shop.deploy(2)
            try shop.replaceStatus { status in
                var old = VolumeStatus(claim: status.claim, role: .primary, createdAt: status.createdAt)
                old.lastUse = isMarked ? first : nil
                let text =
                    String(decoding: old.encoded.dropLast(), as: UTF8.self) + (isMarked ? #","rewind":"7"}"# : "}")
                return try VolumeStatus(decoding: Array(text.utf8))
            }
            let runs = shop.migrations
            #expect(shop.isBehind == isMarked)
            try shop.deploy(2)
            #expect(shop.migrations == runs + (isMarked ? 1 : 0) && !shop.isBehind)
            // The log lacks the steps of version 1, but the data is ahead of them.
            _ = try? shop.rollBack(to: "1")
            #expect(shop.migrations == runs + (isMarked ? 1 : 0))
        }
    }

    @Test func aBackupFromBeforeARestoreCanBringItsCode() async throws {
        try await Shop.with { shop in
            try shop.restore()
            let undo = try #require(shop.desired?.undoBackup)
            try shop.deploy(2)
            try shop.restore { ($0.at, $0.withCode) = (undo, true) }
            #expect(shop.schema == 1 && shop.answers == ["v1"] && !shop.isBehind)
        }
    }

    @Test func anUndoAfterADeployRunsThatDeploysMigration() async throws {
        try await Shop.with { shop in
            try shop.restore()
            try shop.deploy(2)
            try shop.restore { $0.undo = true }
            #expect(shop.schema == 2 && shop.answers == ["v2"] && !shop.isBehind)
        }
    }

    enum Repair: CaseIterable { case undo, restore, deploy }

    @Test(arguments: Repair.allCases) func aMigrationThatFailsInARestoreLosesNoService(repair: Repair) async throws {
        try await Shop.with { shop in
            try shop.deploy(2)
            shop.failJobs(true)
            #expect(throws: StellarError.self) { try shop.restore() }
            #expect(shop.isBehind && shop.answers.isDisjoint(with: ["v1", "v2"]))
            switch repair {
            // The newer data needs no migration, so this works although the job is still broken.
            case .undo: try shop.restore { $0.undo = true }
            case .restore:
                #expect(throws: StellarError.self) { try shop.restore() }
                shop.failJobs(false)
                try shop.restore()
            case .deploy:
                #expect(throws: StellarError.self) { try shop.deploy(2) }
                #expect(shop.answers.isDisjoint(with: ["v1", "v2"]))
                shop.failJobs(false)
                try shop.deploy(2)
            }
            #expect(shop.schema == 2 && shop.answers == ["v2"] && !shop.isBehind)
        }
    }

    @Test func aRenamedVolumeIsRestoredFromABackupWithItsFormerName() async throws {
        try await Shop.with { shop in
            try shop.deploy(2)
            try shop.run { try await $0.commands.run(.stop("shop")) { _ in } }
            try shop.run { try await $0.volumes.rename("shop.data", to: "orders") }
            shop.volume = "orders"
            try shop.deploy(2)
            try shop.run { try await $0.commands.run(.start("shop")) { _ in } }
            let (warnings, generation) = (try shop.plan().warnings, shop.primary?.claim.generation)
            #expect(warnings.contains { $0.contains("was named shop.data") }, "\(warnings)")
            try shop.restore()
            #expect(shop.primary?.volume.name == "orders" && shop.primary?.claim.generation != generation)
            #expect(shop.schema == 2 && shop.answers == ["v2"] && !shop.isBehind)
        }
    }

    @Test func anUndoNamesTheFormerLocationOfItsBackup() async throws {
        try await Shop.with { shop in
            try shop.restore()
            let snapshots = try shop.moveBackups(to: "/mnt/new", having: [])
            let error = #expect(throws: StellarError.self) { try shop.restore { $0.undo = true } }
            #expect(error?.message.hasSuffix(" --from /mnt/backups`") == true, "\(error?.message ?? "")")
            _ = try shop.moveBackups(to: "/mnt/backups", having: snapshots)
            try shop.restore { $0.undo = true }
        }
    }

    @Test func aPlanSaysWhatHappensToANewerCopyAndHowToRollBack() async throws {
        try await Shop.with { shop in
            try shop.deploy(2)
            try shop.run { try await $0.volumes.copy("shop.data", to: shop.otherNode) { _ in } }
            try shop.run { try await $0.commands.run(.stop("shop")) { _ in } }
            shop.losePrimary()
            let warnings = try shop.plan().warnings
            #expect(warnings.contains { $0.contains("newer than") && $0.contains("to the trash") }, "\(warnings)")
            #expect(warnings.contains { $0.hasSuffix("`sctl rollback shop 1 --yes`") }, "\(warnings)")
        }
    }

    @Test func givingUpARestoreDiscardsNoWrites() async throws {
        try await Shop.with { shop in
            try shop.restore()
            #expect(try shop.plan(undo: true).discardsWrites)
            try shop.run { apps in
                var hold = RestoreHold(id: 1, source: "shop.data", services: ["db"])
                hold.undoBackup = await apps.commands.latest("shop")?.undoBackup
                let step = RestoreStep(definition: nil, hold: hold, continuing: nil)
                try await apps.commands.run(.restore("shop", step)) { _ in }
            }
            #expect(try !shop.plan(undo: true).discardsWrites)
        }
    }

    @Test func aCopyThatOverlapsADeployNamesNoVersion() async throws {
        try await Shop.with { shop in
            let status = try #require(shop.primary)
            try expectEqual(shop.lastUse(committing: status)?.version, 1)
            try shop.deploy(2)
            try expectNil(shop.lastUse(committing: status))
        }
    }

    @Test func aRestoreRunsTheMigrationAgainOrTheMatchingVersion() async throws {
        try await Shop.with { shop in
            try shop.deploy(2)
            try shop.restore()
            #expect(shop.schema == 2 && shop.answers == ["v2"] && !shop.isBehind)
            try shop.restore { $0.withCode = true }
            #expect(shop.schema == 1 && shop.answers == ["v1"] && !shop.isBehind)
            try shop.restore { $0.undo = true }
            #expect(shop.schema == 2 && shop.answers == ["v2"] && !shop.isBehind)
        }
    }
}

/// An app whose job migrates the volume of `db`. It starts at version 1, with a backup.
private final class Shop: @unchecked Sendable {  // why: one thread runs a simulation
    private let trial: Trial
    private(set) var otherNode = ""
    /// Whether the next versions refuse to start on a newer schema.
    var readsSchema = true
    var jobVariables: [String] = []
    var volume: String {
        get { trial.database }
        set { trial.database = newValue }
    }

    private init(_ trial: Trial) { self.trial = trial }

    static func with(_ body: @escaping @Sendable (Shop) throws -> Void) async throws {
        try await ClusterSimulation.inOwnThread { directory in
            let cluster = ClusterSimulation(seed: 1, directory: directory)
            defer { cluster.end() }
            let shop = Shop(Trial(cluster, .migrationJob))
            return Result {
                try shop.trial.prepare(shop.app(1))
                shop.otherNode = cluster.hosts[0].disk.volumes.isEmpty ? "n0" : "n1"
                try body(shop)
                #expect(cluster.ledger.violations.isEmpty)
            }
        }.get()
    }

    var schema: Int { max(1, -(trial.rows(of: volume).min() ?? 0)) }
    var starts: Int { trial.cluster.hosts.map(\.starts.count).reduce(0, +) }

    var migrations: Int { trial.cluster.hosts.flatMap(\.starts).count { $0.id.service == "migrate" } }
    var desired: DesiredApp? { trial.cluster.lives[0]?.daemon?.reconciler.cache.current.apps["shop"] }

    var answers: Set<String> {
        trial.answers = []
        trial.cluster.run(for: .seconds(3))
        return trial.answers
    }

    var isBehind: Bool {
        guard let daemon = trial.cluster.lives[0]?.daemon else { return false }
        return daemon.store.primaries(of: "shop").contains { desired?.dueServices(for: $0).isEmpty == false }
    }

    func failJobs(_ fails: Bool) {
        for host in trial.cluster.hosts { host.badVariables = fails ? ["JOB=1"] : [Trial.badVariable] }
    }

    private func app(_ version: Int, _ defect: Defect? = nil, migrates: Bool = true) -> App {
        var app = trial.shape.app(version, defect)
        for (index, service) in app.services.enumerated() {
            // The simulator cannot back up pushed images.
            if service.name != "db" { app.services[index].image = "docker.io/library/shop:\(version)" }
            if !readsSchema { app.services[index].process.args.removeAll { $0 == Trial.readsSchema } }
            if service.name == "db" { app.services[index].volumes[0].name = volume }
            if service.job != nil { app.services[index].process.env = ["JOB=1"] + jobVariables }
            if service.job != nil, migrates { app.services[index].process.args.insert(Trial.migrates, at: 2) }
        }
        return app
    }

    func run<Value: Sendable>(_ body: @escaping @Sendable (Orchestrator) async throws -> Value) throws {
        defer { trial.cluster.run(for: .seconds(20)) }
        _ = try trial.terminal.run(nil) { daemon, _ in try await body(daemon.apps) }.get()
    }

    func whileStopped<Value: Sendable>(_ body: @escaping @Sendable (Orchestrator) async throws -> Value) throws {
        try run { try await $0.commands.run(.stop("shop.db")) { _ in } }
        try run(body)
        try run { try await $0.commands.run(.start("shop.db")) { _ in } }
    }

    func backUp() throws {
        try trial.terminal.run(nil, isCoordinated: true) { _ = try await $1.backUp { _ in } }.get()
    }

    func rollBack(to version: String = "", confirms: Bool = true) throws {
        try run { try await $0.rollback("shop", to: version, confirms: confirms) { _ in } }
    }

    func replaceStatus(_ body: (VolumeStatus) throws -> VolumeStatus) throws {
        let (status, keeper) = (try body(#require(primary)), trial.cluster.lives[home]?.daemon?.reconciler.volumes)
        try run { _ in try await keeper?.disk.write(status) }
        try run { _ in try await keeper?.primaries([status.volume], by: .daemon) }
    }

    func deploy(
        _ version: Int,
        _ defect: Defect? = nil,
        migrates: Bool = true,
        worker: String? = nil,
        only service: String? = nil,
        onMigratedData: Bool = false
    ) throws {
        var spec = app(version, defect, migrates: migrates)
        // A change that has nothing to do with the job.
        if let worker, let index = spec.services.firstIndex(where: { $0.name == "worker" }) {
            spec.services[index].process.env = ["QUEUE=\(worker)"]
            spec.services[index].dependsOn = [:]
        }
        let command = AppCommand.deploy(spec, extent: DeployExtent(services: service.map { [$0] }))
        try run { apps in
            // Like a client, keep the counts that earlier deploys have added.
            guard case .deploy(var app, _, let extent) = command else { return }
            let deployed = await apps.commands.latest("shop")?.app
            for (index, service) in app.services.enumerated() {
                app.services[index].process.recreations =
                    deployed?.service(named: service.name)?.process.recreations ?? 0
            }
            var request = ChangeRequest(.deploy(app, extent: extent))
            request.backsUp = false
            request.allowsMigratedData = onMigratedData
            try await apps.commands.run(request) { _ in }
        }
    }

    /// Returns the snapshots of the previous location. The simulator has only one storage.
    func moveBackups(to url: String, having snapshots: [RepositorySnapshot]) throws -> [RepositorySnapshot] {
        let storage = try #require(trial.cluster.storage)
        let previous = storage.snapshots
        storage.snapshots = snapshots
        _ = try trial.terminal.run(nil, isCoordinated: true) { try await $1.setUp(.with { $0.storage.url = url }) }
            .get()
        return previous
    }

    var primary: VolumeStatus? { trial.cluster.lives[0]?.daemon?.store.primaries(of: "shop").first }
    private var home: Int { trial.cluster.index(of: primary?.claim.node ?? "") }

    /// The last use of a copy that began with this status, and ends now.
    func lastUse(committing status: VolumeStatus) throws -> VolumeStatus.LastUse? {
        let keeper = try #require(trial.cluster.lives[home]?.daemon?.reconciler.volumes)
        let transfer = VolumeTransfer(token: "copy", copies: [status])
        return try trial.terminal.run(nil) { _, _ in try await keeper.saveSequenceNumbers(of: transfer) }.get().copies[
            0
        ].lastUse
    }

    func losePrimary() {
        trial.cluster.powerOff(home)
        trial.cluster.run(for: .seconds(90))
    }

    func plan(undo: Bool = false) throws -> BackupRestoreSummary {
        try trial.terminal.run(nil, isCoordinated: true) { [volume] _, backups in
            let plan = Mutex(BackupRestoreSummary())
            try await backups.planRestore(.with { ($0.name, $0.undo) = ("shop.\(volume)", undo) }) { event in
                if event.hasPlan { plan.withLock { $0 = event.plan } }
            }
            return plan.withLock { $0 }
        }.get()
    }

    func restore(_ configure: (inout BackupRestoreRequest) -> Void = { _ in }) throws {
        var request = BackupRestoreRequest.with { $0.name = "shop.\(volume)" }
        configure(&request)
        try trial.terminal.run(nil, isCoordinated: true) { [request] in try await $1.restore(request) { _ in } }.get()
        trial.cluster.run(for: .seconds(20))
    }
}
