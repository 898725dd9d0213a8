import StellarAPI
import StellarAgent
import StellarBackup
import StellarCore
import StellarPlanning
import StellarState
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarOrchestrator
@testable import StellarProxy
@testable import StellarSimulator

/// What a broken deploy and the next command do to visitors and data. Version 1 works, 2 is broken, and 3 is the fix.
struct FailedDeployTableTests {
    @Test(.tags(.full)) func stateless() async throws { try await check(.stateless) }
    @Test(.tags(.full)) func sharedVolume() async throws { try await check(.sharedVolume) }
    @Test(.tags(.full)) func stopFirst() async throws { try await check(.stopFirst) }
    @Test(.tags(.full)) func registryImage() async throws { try await check(.registryImage) }
    @Test(.tags(.full)) func migrationJob() async throws { try await check(.migrationJob) }

    @Test func aFewRows() async throws {
        let examples: [(Shape, Defect, Command)] = [
            (.stateless, .answers500, .deploy), (.sharedVolume, .answers500, .nothing),
            (.registryImage, .otherFails, .restore), (.migrationJob, .jobFails, .scale),
        ]
        for (shape, defect, command) in examples {
            let row = try await Trial.row(shape, defect, command)
            #expect(row == shape.table.first { $0.hasPrefix(Trial.label(defect, command)) }, "\(shape)")
        }
    }

    private func check(_ shape: Shape) async throws {
        var rows: [String] = []
        for defect in shape.defects {
            for command in shape.commands(after: defect) { rows.append(try await Trial.row(shape, defect, command)) }
        }
        let changes = rows.difference(from: shape.table).map { change in
            switch change {
            case .remove(_, let row, _): (row: row, sign: "-")
            case .insert(_, let row, _): (row: row, sign: "+")
            }
        }
        let lines = changes.sorted { $0.row < $1.row }.map { "\($0.sign) \($0.row)" } + ["The whole table:"] + rows
        if !changes.isEmpty { Issue.record("\(shape) has changed:\n\(lines.joined(separator: "\n"))") }
    }
}

enum Defect {
    /// Defects of `web`. With `pauses`, it answers 500 and has `failure_action: pause`.
    case neverStarts, crashes, answers500, neverReady, pauses
    /// `web` is good, but the worker or helper crashes, or the migration fails.
    case otherFails, jobFails
    /// Like `answers500` and `otherFails`, after a migration that keeps version 1 from starting again.
    case oneWay500, oneWayOther
}

private enum Command: CaseIterable {
    case nothing, scale, stopStart, rollback, deploy, remove, restore
}

enum Shape: CaseIterable {
    /// Two replicas of `web`.
    case stateless
    /// The user's own image as `web` and `worker`, which share the volume `uploads`. `web` starts first, and slowly.
    case sharedVolume
    /// The same, but `web` stops first.
    case stopFirst
    /// `web` migrates its volume whenever it starts. `helper` has another image, and `files` never changes.
    case registryImage
    /// The user's own image as `web`, `worker` and a job that migrates the volume of `db`.
    case migrationJob

    var defects: [Defect] {
        let ofWeb: [Defect] = [.neverStarts, .crashes, .answers500, .neverReady, .pauses]
        return switch self {
        case .stateless: ofWeb
        case .stopFirst: [.crashes, .answers500, .otherFails]
        case .sharedVolume, .registryImage: ofWeb + [.otherFails]
        case .migrationJob: ofWeb + [.otherFails, .jobFails, .oneWay500, .oneWayOther]
        }
    }

    /// To save time, commands follow only those defects that leave the app in different states.
    fileprivate func commands(after defect: Defect) -> [Command] {
        let followed: [Defect] =
            switch self {
            case .stateless: [.answers500, .pauses]
            case .sharedVolume: [.answers500, .pauses, .otherFails]
            case .stopFirst: [.otherFails]
            case .registryImage: [.crashes, .answers500, .otherFails]
            case .migrationJob: [.pauses, .jobFails, .oneWay500, .oneWayOther]
            }
        guard followed.contains(defect) else { return [.nothing] }
        return Command.allCases.filter { self != .stateless || ![.remove, .restore].contains($0) }
    }

    var table: [String] {
        let text =
            switch self {
            case .stateless: FailedDeployTables.stateless
            case .sharedVolume: FailedDeployTables.sharedVolume
            case .stopFirst: FailedDeployTables.stopFirst
            case .registryImage: FailedDeployTables.registryImage
            case .migrationJob: FailedDeployTables.migrationJob
            }
        return text.split(separator: "\n").map(String.init)
    }

    var sharesVolume: Bool { self == .sharedVolume || self == .stopFirst }
    /// The service that ``Defect/otherFails`` breaks and ``Command/remove`` removes.
    var other: String { self == .registryImage ? "helper" : "worker" }
    /// The service that ``Command/scale`` scales to three replicas.
    var scaled: String { self == .registryImage ? "helper" : "web" }
    /// The volume that ``Command/restore`` restores.
    var restored: String { self == .migrationJob ? "data" : "uploads" }

    func app(_ version: Int, _ defect: Defect? = nil) -> App {
        func service(_ name: String, _ version: Int, isOwn: Bool = false, volume: String? = nil) -> Service {
            let own = "shop.pushed.stellar/shop:\(version)@\(SimulatedHost.digest("shop", push: version))"
            var service = Service(name: name, image: isOwn ? own : "docker.io/library/\(name):\(version)")
            if name != "migrate" { service.restart = .always }
            service.process.args = [name, "\(version)"]
            service.update.progressDeadline = .seconds(40)
            let scope: Volume.Scope? = sharesVolume ? .app : nil
            if let volume { service.volumes = [Volume(name: volume, destination: "/\(volume)", scope: scope)] }
            return service
        }
        let isOwn = self != .registryImage
        let shared = sharesVolume ? "uploads" : nil
        let startSeconds = sharesVolume ? 6 : 1
        var web = service("web", version, isOwn: isOwn, volume: isOwn ? shared : "data")
        web.process.args += ["starts-in=\(startSeconds)", Trial.readsSchema]
        web.endpoints = [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80)]
        web.healthCheck = HealthCheck(probe: .exec(command: ["check"]), interval: .seconds(2), retries: 5)
        var other = service(other, version, isOwn: isOwn, volume: shared)
        var rest: [Service] = []
        switch self {
        case .stateless: web.replicas = 2
        case .sharedVolume: web.update.order = .startFirst
        case .stopFirst: web.update.order = .stopFirst
        case .registryImage:
            web.process.args.append(Trial.migrates)
            other.dependsOn = ["web": .healthy]
            rest = [service("files", 1, volume: "uploads")]
        case .migrationJob:
            var job = service("migrate", version, isOwn: true)
            job.job = JobPolicy()
            job.dependsOn = ["db": .started]
            if defect == .oneWay500 || defect == .oneWayOther { job.process.args.append(Trial.migrates) }
            job.process.args += ["exit", defect == .jobFails ? "1" : "0", "after", "2"]
            web.dependsOn = ["migrate": .completed]
            other.dependsOn = web.dependsOn
            other.process.args.append(Trial.readsSchema)
            rest = [service("db", 1, volume: "data"), job]
        }
        switch defect {
        case .neverStarts: web.process.env = [Trial.badVariable]
        case .crashes: web.process.args += ["exit", "1", "after", "\(startSeconds + 4)"]
        case .answers500, .oneWay500, .pauses: web.process.args.append("http-500")
        case .neverReady: web.process.args.append(Trial.sick)
        case .otherFails, .oneWayOther:
            other.process.args += ["exit", "1", "after", "4"]
            // Fail only after `web` has lost its old replica.
            other.dependsOn["web"] = .healthy
        case .jobFails, nil: break
        }
        if defect == .pauses { web.update.onFailure = .pause }
        return App(name: "shop", services: self == .stateless ? [web] : [web, other] + rest)
    }
}

/// Does what `sctl rollback shop` does if the user answers no to a question.
private func rollBack(_ apps: Orchestrator) async throws {
    try await apps.rollback("shop", to: "", confirms: false) { _ in }
}

/// One row: a cluster of two nodes, a visitor, and the app's use of its data.
final class Trial {
    /// Process arguments: it raises the schema to its version; it exits on a newer schema; it fails its checks.
    static let (migrates, readsSchema, sick) = ("migrates", "reads-schema", "sick")
    static let badVariable = "BAD=1"
    /// A volume's rows: one from before the backup, and one from after the broken deploy. Schema N is the row -N.
    private static let (savedRow, laterRow) = (1, 2)
    /// The time between visits, and the time for which the proxy holds a request, in nanoseconds.
    private static let (visitInterval, holdLimit): (Int64, Int64) = (250_000_000, 30_000_000_000)

    let cluster: ClusterSimulation
    let terminal: OperatorTerminal
    let shape: Shape
    private var seenStarts = [0, 0]
    private var heldSince: Int64?
    var answers: Set<String> = []
    /// The name of the volume that migrations write to.
    var database = "data"
    private var wasDowngraded = false

    init(_ cluster: ClusterSimulation, _ shape: Shape) {
        self.cluster = cluster
        self.shape = shape
        terminal = OperatorTerminal(cluster)
    }

    fileprivate static func label(_ defect: Defect, _ command: Command) -> String {
        pad("\(defect)", 12) + pad("\(command)", 10)
    }

    private static func pad(_ text: String, _ width: Int) -> String {
        text + String(repeating: " ", count: max(width - text.count, 1))
    }

    fileprivate static func row(_ shape: Shape, _ defect: Defect, _ command: Command) async throws -> String {
        try await ClusterSimulation.inOwnThread { directory in
            let cluster = ClusterSimulation(seed: 1, directory: directory)
            defer { cluster.end() }
            return Result { try label(defect, command) + Trial(cluster, shape).run(defect, command) }
        }.get()
    }

    private func run(_ defect: Defect, _ command: Command) throws -> String {
        try prepare(shape.app(1))
        var succeeded = try deploy(shape.app(2, defect))
        cluster.run(for: .seconds(10))
        write(Self.laterRow, to: shape.restored)
        if command != .nothing {
            // A crashing process is up for a part of the time. Always begin while it is down.
            if defect == .crashes {
                _ = cluster.run(within: .seconds(60), every: .milliseconds(50)) { heldSince != nil }
            }
            // Likewise, begin at the start of the old worker's longest wait for a restart.
            if defect == .oneWayOther, command == .restore {
                cluster.run(for: .seconds(120))
                wasDowngraded = false
                _ = cluster.run(within: .seconds(600), every: .milliseconds(250)) { wasDowngraded }
            }
            answers = []
            wasDowngraded = false
            visit()
            // The old worker exits as soon as it starts, and not at the next visit, which `start` may or may not wait for.
            if defect == .oneWayOther, command == .stopStart { cluster.onStart = { _, _, _ in self.useData() } }
            succeeded = try perform(command)
            // It may also be restarted once more before a deploy replaces it.
            if defect == .oneWayOther, command == .deploy { wasDowngraded = false }
            if defect == .oneWayOther, command == .restore {
                _ = cluster.run(within: .seconds(600), every: .seconds(1)) { processes.values.contains("worker1") }
            }
        }
        cluster.run(for: .seconds(command == .nothing ? 45 : 5))
        // Watch for longer than a crashing process lives, so that its restart delay makes no difference.
        let earlier = processes
        let trouble = exchange(&answers, with: []).filter { !$0.hasPrefix("v") || $0.hasSuffix("500") }
        cluster.run(for: .seconds(11))
        let steady = processes.filter { earlier[$0.key] != nil }.values.sorted()
        let url = answers.isDisjoint(with: ["held", "down"]) ? answers.sorted().joined(separator: ",") : "down"
        let worst = trouble.subtracting(trouble.contains("down") ? ["held"] : []).sorted().joined(separator: ",")
        let columns =
            Self.pad(succeeded ? "ok" : "fails", 6) + Self.pad(worst.isEmpty ? "-" : worst, 12) + Self.pad(url, 10)
        return columns + (steady + data + cluster.ledger.violations.map(\.description)).joined(separator: " ")
    }

    func startCluster() {
        cluster.storage = SimulatedStorage()
        for _ in seenStarts { cluster.add() }
        for host in cluster.hosts {
            host.badVariables = [Self.badVariable]
            host.faults.sickArgument = Self.sick
            // Real replicas take a while to go away, and have their volumes until then.
            host.faults.delays[.stop] = .seconds(1)
            host.requestDuration = .seconds(2)
        }
        cluster.run(for: .seconds(3))
        keepWatching()
    }

    /// Starts the cluster, deploys version 1, and backs it up.
    func prepare(_ app: App) throws {
        startCluster()
        try terminal.run(nil) { daemon, _ in _ = try await daemon.apps.create(app) { _ in } }.get()
        if shape != .stateless {
            write(Self.savedRow, to: shape.restored)
            try terminal.run(nil, isCoordinated: true) { _, backups in
                _ = try await backups.setUp(.with { $0.storage.url = "/mnt/backups" })
                // The simulator cannot save pushed images, so their backups are partial.
                _ = try? await backups.backUp { _ in }
            }.get()
        }
        cluster.run(for: .seconds(2))
        answers = []
    }

    private func perform(_ command: Command) throws -> Bool {
        switch command {
        case .nothing: true
        case .scale: try attempt(.scale("shop.\(shape.scaled)", replicas: 3))
        case .stopStart: try attempt(.stop("shop")) && attempt(.start("shop"))
        case .rollback: try attempt { daemon, _ in try await rollBack(daemon.apps) }
        case .deploy: try deploy(shape.app(3))
        case .remove: try attempt(.delete("shop.\(shape.other)"))
        case .restore:
            try attempt { [shape] in try await $1.restore(.with { $0.name = "shop.\(shape.restored)" }) { _ in } }
        }
    }

    private func deploy(_ app: App) throws -> Bool {
        try attempt { daemon, _ in
            var request = ChangeRequest(.deploy(app))
            request.watchesStartup = true
            try await daemon.apps.commands.run(request) { _ in }
        }
    }

    private func attempt(_ command: AppCommand) throws -> Bool {
        try attempt { daemon, _ in try await daemon.apps.commands.run(command) { _ in } }
    }

    /// - Returns: whether the command succeeded.
    private func attempt(_ body: @escaping OperatorTerminal.Command<Void>) throws -> Bool {
        if case .success = try terminal.run(nil, isCoordinated: true, body) { true } else { false }
    }

    // MARK: Visitors and processes

    private func keepWatching() {
        useData()
        visit()
        cluster.after(Self.visitInterval) { self.keepWatching() }
    }

    /// Requests the URL from each backend of the first node's proxy.
    private func visit() {
        guard let daemon = cluster.lives[0]?.daemon else { return }
        // A simulated directory does not follow the replicas of other nodes by itself.
        daemon.directory.reloadAll()
        let apps = daemon.reconciler.cache.current.apps.values
        let routes = ProxyRoutes(apps, replicas: daemon.directory.serving(), drained: daemon.directory.drained)
        let targets = routes.routes.values.flatMap(\.targets).map { "\($0)" }
        let backends = cluster.hosts.flatMap { host in
            host.attached.compactMapValues { $0 }.filter { targets.contains("\($0.value):80") }
                .compactMap { host.containers[$0.key] }
        }
        let found = backends.filter(\.isRunning).map(\.service.process.args)
        answers.formUnion(found.map { "v\($0[1])" + ($0.contains("http-500") ? ":500" : "") })
        heldSince = found.isEmpty ? heldSince ?? cluster.time : nil
        if let heldSince {
            answers.insert(targets.isEmpty || cluster.time - heldSince > Self.holdLimit ? "down" : "held")
        }
    }

    /// The name and version of each running process, by node and process ID.
    private var processes: [[Int]: String] {
        cluster.hosts.enumerated().reduce(into: [:]) { processes, host in
            for container in host.element.containers.values where container.isRunning {
                processes[[host.offset, Int(container.pid ?? 0)]] = container.service.process.args.prefix(2).joined()
            }
        }
    }

    // MARK: Data

    /// Lets each new process write to its volumes, and migrate or refuse the schema.
    private func useData() {
        for (node, host) in cluster.hosts.enumerated() {
            let starts = host.starts.dropFirst(seenStarts[node])
            seenStarts[node] += starts.count
            for start in starts where !start.process.env.contains(Self.badVariable) {
                let version = Int(start.process.args[1]) ?? 0
                if start.process.args.contains(Self.readsSchema), version < schema {
                    wasDowngraded = true
                    cluster.endProcess("\(start.id)", on: node, status: 1)
                    continue
                }
                for volume in host.containers["\(start.id)"]?.mounts.keys.map(\.name) ?? [] { write(nil, to: volume) }
                if start.process.args.contains(Self.migrates), version > schema { write(-version, to: database) }
            }
        }
    }

    private func home(of volume: VolumeID) -> SimulatedHost? {
        cluster.hosts.first { $0.disk.volumes[volume]?.status.role == .primary }
    }

    func write(_ row: Int?, to name: String) {
        let volume = VolumeID(app: "shop", name: name)
        guard let host = home(of: volume), let inode = host.disk.volumes[volume]?.inode else { return }
        if let row { host.disk.contents[inode]?.rows.append(row) }
        host.disk.lastWrites[volume] = ClusterSimulation.beginning * 1000 + cluster.time / 1_000_000
    }

    func rows(of name: String) -> [Int] {
        let volume = VolumeID(app: "shop", name: name)
        return home(of: volume)?.disk.contents(of: volume)?.rows ?? []
    }

    private var schema: Int { max(1, -(rows(of: database).min() ?? 0)) }

    /// Everything about the data that differs from schema 1 with all rows.
    private var data: [String] {
        let rows = rows(of: shape.restored).filter { $0 > 0 }
        let isWhole = shape == .stateless || rows == [Self.savedRow, Self.laterRow]
        let facts = [
            schema > 1 ? "schema \(schema)" : nil, isWhole ? nil : rows == [Self.savedRow] ? "restored" : "LOST",
            wasDowngraded ? "DOWNGRADED" : nil,
        ].compactMap { $0 }
        return facts.isEmpty ? [] : ["(\(facts.joined(separator: ", ")))"]
    }
}
