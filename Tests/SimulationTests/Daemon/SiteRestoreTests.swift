import SimulatedGossip
import StellarAPI
import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarTestKit
import SwiftProtobuf
import Synchronization
import Testing

@testable import StellarBackup
@testable import StellarOrchestrator
@testable import StellarSimulator

/// A restore keeps data at its site, and an undo brings back all of it or nothing.
@Suite struct SiteRestoreTests {
    @Test func aSiteIsRestoredOnlyToItsOwnNodes() async throws {
        try await Shops.with { shops in
            try shops.run { try await $0.commands.run(.stop("till-paris")) { _ in } }
            shops.loseNode(1)
            for (name, copy) in [
                ("till-berlin", ""), ("till-berlin.data", ""), ("till-berlin", "old"), ("till-berlin.data", "old"),
            ] {
                shops.expectRefusal("no node of that site") { try shops.restore(name) { $0.newName = copy } }
            }
            shops.expectRefusal("belongs to the site berlin") {
                _ = try shops.run { try await $0.volumes.restoreTarget("till-berlin.data", on: "n0") }
            }
            shops.expectRefusal("belongs to the site berlin") {
                _ = try shops.run { try await $0.volumes.reset("till-berlin.data", on: "n2", isConfirmed: true) }
            }
            shops.expect(try shops.advice(on: "till-berlin.data") == ["node label NODE site=berlin"])
            shops.expect(shops.rows(of: "till-berlin.data", on: 0) + shops.rows(of: "till-berlin.data", on: 2) == [])

            shops.addNode(at: "berlin")
            shops.expect(try shops.advice(on: "till-berlin.data") == ["backups restore till-berlin.data"])
            shops.expectRefusal("to the site paris") {
                try shops.restore("till-berlin.data") { $0.newName = "till-paris.other" }
            }
            try shops.restore("till-berlin.data")
            shops.expect(shops.rows(of: "till-berlin.data", on: 3) == [1])
            shops.expect(shops.cluster.hosts[3].running == ["till-berlin.db.0"])
        }
    }

    @Test func theVolumesOfASiteDoNotGoToAnotherSite() async throws {
        try await Shops.with { shops in
            shops.expectRefusal("belongs to the site berlin") {
                _ = try shops.run { try await $0.volumes.move("till-berlin", to: "n2", isConfirmed: true) { _ in } }
            }
            shops.expectRefusal("belongs to the site berlin") {
                _ = try shops.run { try await $0.volumes.copy("till-berlin", to: "n2") { _ in } }
            }
            var app = Shops.till(at: "berlin")
            app.services[0].standby = StandbyPolicy(copies: 2)
            try shops.run { [app] in try await $0.create(app) { _ in } }
            shops.cluster.run(for: .seconds(60))
            shops.expect([0, 2].map { shops.rows(of: "till-berlin.data", on: $0) } == [[1], []])

            // An operator may move it to a node without a site, but a restore does not follow.
            try shops.run { try await $0.volumes.move("till-berlin", to: "n0", isConfirmed: true) { _ in } }
            shops.expectRefusal("volumes move till-berlin.data --to n1") { try shops.restore("till-berlin") }
        }
    }

    @Test func aRemovedAppStaysAtItsSite() async throws {
        try await Shops.with { shops in
            try shops.run { try await $0.delete("till-berlin") { _ in } }
            try shops.backUp()
            shops.loseNode(1)
            shops.expectRefusal("no node of that site") { try shops.restore("till-berlin.data") }
        }
    }

    @Test func aClusterRestoreWaitsForSites() async throws {
        let storage = try await Shops.with { shops in
            // The last backup lacks Paris, which was offline.
            shops.loseNode(2)
            shops.expectRefusal("is partial") { try shops.backUp() }
        }
        try await Shops.with(restoring: storage, day: 1) { shops in
            shops.expect(try shops.restoreCluster() == ["till-berlin", "till-paris"])
            shops.expect(
                shops.cluster.hosts[0].running == ["shop.db.0"] && shops.cluster.hosts[0].disk.volumes.count == 1
            )
            try shops.expireBackups()
        }
        // This cluster is lost too, before the sites are back.
        try await Shops.with(restoring: storage, day: 60) { shops in
            shops.expect(try shops.restoreCluster() == ["till-berlin", "till-paris"])
            try shops.expireBackups()
            shops.expectRefusal("no node of that site") { try shops.restore("till-paris") }
            shops.addNode(at: "paris")
            shops.expectRefusal("would start without its data") {
                _ = try shops.run { try await $0.create(Shops.till(at: "paris")) { _ in } }
            }
            shops.expectRefusal("requires the admin role") {
                _ = try shops.run {
                    var request = ChangeRequest(.deploy(Shops.till(at: "paris")), by: Requester(role: .deploy))
                    request.allowsEmptyVolumes = true
                    return try await $0.commands.run(request) { _ in }
                }
            }
            try shops.restore("till-paris")
            shops.expect(shops.rows(of: "till-paris.data", on: 1) == [2])
            shops.expect(shops.cluster.hosts[1].running == ["till-paris.db.0"])
            shops.expect(shops.awaited == ["till-berlin"])

            try shops.run { try await $0.giveUpAwaitedSite(of: "till-berlin", by: .admin) }
            try shops.expireBackups()
            shops.expect(shops.awaited == [])
            shops.expectRefusal("there is no backup") { try shops.restore("till-berlin") }
        }
    }

    @Test func undeletingAnAppLeavesAVolumeThatWasDeletedEarlier() async throws {
        try await Shops.with { shops in
            try shops.run { try await $0.volumes.create("shop.old", on: "n0") }
            try shops.run { try await $0.volumes.delete("shop.old", on: nil) }
            try shops.run { try await $0.delete("shop") { _ in } }
            try shops.run { try await $0.volumes.delete("shop.data", on: nil) }
            let outcome = try shops.run { try await $0.volumes.undelete("shop", item: nil, isConfirmed: false) }
            shops.expect(outcome.volumes == [DatabaseCluster.volume] && shops.rows(of: "shop.data", on: 0) == [3])
        }
    }

    @Test func undeletingAnAppWhoseVolumesExistAgainGivesOneAdviceForAll() async throws {
        try await Shops.with { shops in
            for name in ["other.a", "other.b"] {
                try shops.run { try await $0.volumes.create(name, on: "n0") }
                try shops.run { try await $0.volumes.delete(name, on: nil) }
                try shops.run { try await $0.volumes.create(name, on: "n0") }
            }
            shops.expectRefusal("2 volumes exist again. To replace them") {
                _ = try shops.run { try await $0.volumes.undelete("other", item: nil, isConfirmed: false) }
            }
        }
    }

    @Test func anUndoWaitsForTheVolumeThatItLacks() async throws {
        try await Shops.with { shops in
            try shops.run { try await $0.volumes.move("shop", to: "n1", isConfirmed: true) { _ in } }
            shops.write(4, to: "shop.data", on: 1)
            shops.loseNode(1)
            shops.expect(try shops.restore("shop") == nil)
            shops.cluster.gossip.network.groups = [:]
            shops.cluster.restart(1)
            shops.cluster.run(for: .seconds(60))
            shops.expectRefusal("`sctl volumes promote shop.data --node n1`") {
                try shops.restore("shop") { $0.undo = true }
            }
            try shops.run { try await $0.commands.run(.stop("shop")) { _ in } }
            try shops.run { try await $0.volumes.promote("shop.data", on: "n1", isConfirmed: true) }
            try shops.restore("shop") { $0.undo = true }
            try shops.run { try await $0.commands.run(.start("shop")) { _ in } }
            shops.expect(
                shops.rows(of: "shop.data", on: 1) == [3, 4] && shops.cluster.hosts[1].running.contains("shop.db.0")
            )
        }
    }
}

/// A simulated cluster with a central node n0, and the nodes n1 in Berlin and n2 in Paris. Each runs an app with one row.
private final class Shops: @unchecked Sendable {  // why: one thread runs a simulation
    private static let url = "/mnt/backups"

    let cluster: ClusterSimulation
    private let terminal: OperatorTerminal
    /// The nodes that run the backup schedule.
    private var scheduled: Set<Int> = []
    private var failures: [(message: String, location: SourceLocation)] = []

    private init(_ cluster: ClusterSimulation) {
        self.cluster = cluster
        terminal = OperatorTerminal(cluster)
    }

    /// - Parameter storage: the backups of a lost cluster. The new one then has only an empty node n0.
    @discardableResult
    static func with(
        restoring storage: SimulatedStorage? = nil,
        day: Int64 = 0,
        _ body: @escaping @Sendable (Shops) throws -> Void
    ) async throws -> SimulatedStorage {
        let location = storage ?? SimulatedStorage()
        let (shops, result) = try await ClusterSimulation.inOwnThread { directory in
            let shops = Shops(ClusterSimulation(seed: UInt64(day) + 1, directory: directory))
            defer { shops.cluster.end() }
            shops.cluster.storage = location
            shops.cluster.pass(days: day)
            shops.addNode(at: nil)
            let result = Result {
                if storage == nil { try shops.open() }
                try body(shops)
            }
            return (shops, result)
        }
        for (message, location) in shops.failures { Issue.record("\(message)", sourceLocation: location) }
        try result.get()
        return location
    }

    static func till(at site: String) -> App {
        var app = DatabaseCluster.shop { $0.placementPreference = PlacementPreference(labels: [Site.nodeLabel: site]) }
        app.name = "till-\(site)"
        app.labels[Site.appLabel] = site
        return app
    }

    private func open() throws {
        try run { try await $0.create(DatabaseCluster.shop()) { _ in } }
        write(3, to: "shop.data", on: 0)
        for (number, site) in [(1, "berlin"), (2, "paris")] {
            addNode(at: site)
            try run { try await $0.create(Self.till(at: site)) { _ in } }
            write(number, to: "till-\(site).data", on: number)
        }
        _ = try coordinated { try await $0.setUp(.with { $0.storage.url = Self.url }) }
        try backUp()
    }

    // MARK: Acting

    func addNode(at site: String?) {
        let node = "n\(cluster.count)"
        cluster.add()
        cluster.run(for: .seconds(20))
        guard let site else { return }
        expect(
            (try? run { try await $0.maintenance.label(node, setting: [Site.nodeLabel: site], removing: []) }) != nil
        )
    }

    func loseNode(_ node: Int) {
        cluster.powerOff(node)
        cluster.run(for: .seconds(90))
    }

    @discardableResult
    func run<Value: Sendable>(_ body: @escaping @Sendable (Orchestrator) async throws -> Value) throws -> Value {
        defer { cluster.run(for: .seconds(5)) }
        return try terminal.run(nil) { daemon, _ in try await body(daemon.apps) }.get()
    }

    private func coordinated<Value: Sendable>(
        _ body: @escaping @Sendable (BackupCoordinator) async throws -> Value
    ) throws -> Value {
        defer { cluster.run(for: .seconds(5)) }
        return try terminal.run(nil, isCoordinated: true) { try await body($1) }.get()
    }

    func backUp() throws { try coordinated { try await $0.backUp { _ in } } }

    /// Keeps only the latest backup, and lets the nightly maintenance delete the others.
    func expireBackups() throws {
        let keep = BackupRetention.periods.mapValues { UInt32($0 == 1 ? 1 : 0) }
        _ = try coordinated { try await $0.setUp(.with { $0.options.keep = keep }) }
        for life in cluster.lives.compactMap(\.self) where scheduled.insert(life.index).inserted {
            let backups = life.backups
            cluster.task(life) { await backups?.run() }
        }
        for _ in 0..<2 {
            cluster.pass(days: 2)
            cluster.run(for: .seconds(700))
        }
    }

    /// - Returns: the backup that undoes the restore.
    @discardableResult
    func restore(_ name: String, _ configure: (inout BackupRestoreRequest) -> Void = { _ in }) throws -> String? {
        var request = BackupRestoreRequest.with { $0.name = name }
        configure(&request)
        return try lastEvent(where: { !$0.undoBackup.isEmpty }) { [request] in try await $0.restore(request, report: $1)
        }?
        .undoBackup
    }

    /// - Returns: the apps that the result tells the operator to restore.
    func restoreCluster() throws -> [String] {
        let result = try lastEvent(where: { $0.hasBackup }) {
            try await $0.context.restoreCluster(.with { $0.storage.url = Self.url }, by: .admin, report: $1)
        }
        expect(result?.notRunning == [])
        return (result?.awaitedSites ?? []).flatMap(Remedy.all).map(\.arguments)
            .filter { $0.dropLast() == ["backups", "restore"] }.compactMap(\.last)
    }

    private func lastEvent(
        where matches: @escaping @Sendable (BackupEvent) -> Bool,
        of body: @escaping @Sendable (BackupCoordinator, @escaping BackupReporter) async throws -> Void
    ) throws -> BackupEvent? {
        try coordinated { backups in
            let last = Mutex<BackupEvent?>(nil)
            try await body(backups) { event in if matches(event) { last.withLock { $0 = event } } }
            return last.withLock { $0 }
        }
    }

    func write(_ row: Int, to name: String, on node: Int) {
        guard let volume = VolumeID(name), let inode = cluster.hosts[node].disk.volumes[volume]?.inode else {
            return expect(false)
        }
        cluster.hosts[node].disk.contents[inode]?.rows.append(row)
    }

    // MARK: Observing

    var awaited: [String]? { cluster.lives[0]?.daemon?.store.awaitedSites.map(\.app) }

    func rows(of name: String, on node: Int) -> [Int] {
        VolumeID(name).flatMap { cluster.hosts[node].disk.contents(of: $0)?.rows } ?? []
    }

    /// The commands that `sctl ps` suggests for a volume.
    func advice(on name: String) throws -> [String] {
        let problem = try run { try await $0.volumes.finder.report(named: name).problem(now: 0) }
        return Remedy.all(in: problem ?? "").map { $0.arguments.joined(separator: " ") }
    }

    func expect(_ condition: Bool, sourceLocation: SourceLocation = #_sourceLocation) {
        if !condition { failures.append(("the condition is false", sourceLocation)) }
    }

    func expectRefusal(_ text: String, sourceLocation: SourceLocation = #_sourceLocation, _ body: () throws -> Void) {
        let message: String
        do {
            try body()
            message = "success"
        } catch {
            message = StellarError(of: error).message
        }
        if !message.contains(text) { failures.append(("expected \"\(text)\" in \"\(message)\"", sourceLocation)) }
    }
}
