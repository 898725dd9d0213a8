import SeededRandom
import SimulatedGossip
import StellarAPI
import StellarBackup
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Runs one project at several sites that go offline, and compares each site with a ``SiteModel`` after every command.
///
/// The rule is that after a command that succeeds, each site serves its own data, with code that fits it. Between commands, every
/// site that serves gets a row, whose last digit stands for the site.
final class SitesOperator {
    private typealias Violation = OperatorTerminal.Violation

    /// How a command has ended, as its exit status would say.
    private enum Answer {
        case succeeded, waitingForNode, failed
    }

    /// More would make a run slower, and its history harder to read.
    private static let actionCount: Int = 24
    private static let location: String = "/mnt/backups"
    /// How long a flapping link stays down. Gossip and the calls between nodes give up sooner.
    private static let flapTime: Duration = .seconds(45)

    /// The first cluster, whose ledger gets the result.
    private let original: ClusterSimulation
    private let storage: SimulatedStorage = SimulatedStorage()
    private let till: SimulatedTill
    private let sites: [String]
    private let script: [SiteAction]?
    private var world: SimulatedSites
    private var random: SplitMix64
    /// For each site, the models that agree with everything so far. Never empty.
    private var models: [String: [SiteModel]] = [:]
    private var project: SiteModel.Code = SiteModel.Code()
    private var knownBackups: Set<String> = []
    /// The last number that was used for a row or a secret.
    private var counter: Int = 0

    private var terminal: OperatorTerminal { world.terminal }

    /// - Parameters:
    ///   - cluster: a simulation without nodes.
    ///   - script: the actions after the first deploy and backup, in place of random ones. They run at Berlin, which has two nodes,
    ///     and at Paris.
    init(_ cluster: ClusterSimulation, seed: UInt64, till: SimulatedTill? = nil, script: [SiteAction]? = nil) {
        var random: SplitMix64 = SplitMix64(seed: seed)
        self.till = till ?? random.pick(SimulatedTill.allCases)
        sites = Array(SimulatedTill.sites.prefix(script == nil && random.oneIn(2) ? 3 : 2))
        original = cluster
        world = SimulatedSites(cluster)
        self.script = script
        self.random = random
        cluster.storage = storage
    }

    /// Runs the actions, and adds the first broken rule to the first cluster's ledger.
    func run() {
        do {
            try setUp()
            for action in script ?? [] { try perform(action) }
            var chooser: SiteActionChooser = SiteActionChooser(seed: random.next())
            for _ in 0..<Self.actionCount where script == nil {
                try perform(chooser.next(for: models.compactMapValues(\.first), in: world))
            }
            for site in sites where !world.isOnline(site) {
                try perform(world.nodes(at: site).isEmpty ? .rebuild(site) : .reconnect(site))
            }
        } catch {
            let text: String = (error as? Violation)?.text ?? "\(error)"
            let lines: [String] = ["after:"] + terminal.history + ["but \(text)"]
            original.ledger.add(.unexpected, at: world.cluster.time, lines.joined(separator: "\n  "))
        }
        if world.cluster !== original { end(world.cluster) }
    }

    private func end(_ cluster: ClusterSimulation) {
        cluster.end()
        if cluster !== original { original.ledger.add(cluster.ledger.violations) }
    }

    private func setUp() throws {
        terminal.history.append("the migration is a \(till)")
        try world.addNode(at: nil)
        for site in sites + (script != nil || random.oneIn(2) ? [sites[0]] : []) { try world.addNode(at: site) }
        try settle()
        try require("backups setup") { _, backups in
            _ = try await backups.setUp(.with { $0.storage.url = Self.location })
        }
        for site in sites {
            let app: App = till.app(project, at: site)
            models[site] = [SiteModel(secret: 0)]
            try require("secrets set key 0 --site \(site), and deploy") { daemon, _ in
                _ = try await daemon.apps.secrets.set(SimulatedTill.secret, of: app.name, to: [0x30], replaces: true)
                try await daemon.apps.create(app) { _ in }
            }
        }
        try compareAndWrite()
        try perform(.backUp)
    }

    private func perform(_ action: SiteAction) throws {
        switch action {
        case .deploy(let upgrades, let broken, let isStorageDown):
            try deploy(upgrades, broken: broken, isStorageDown: isStorageDown)
        case .redeploy(let site): try deploy(project, at: site)
        case .setSecret(let site): try setSecret(at: site)
        case .rollBack(let site): try rollBack(site)
        case .backUp: try backUp()
        case .restore(let site, let request, let withCode): try restore(site, request, withCode: withCode)
        case .restoreOnSpareNode(let site): try restoreOnSpareNode(site)
        case .disconnect(let site, let outage):
            terminal.history.append("\(site) \(outage.rawValue)")
            world.disconnect(world.nodes(at: site), by: outage)
            if outage == .unnoticed { return }
        case .reconnect(let site, let trouble): try reconnect(site, trouble)
        case .restoreCluster(let site): try restoreCluster(at: site)
        case .rebuild(let site): try rebuild(site)
        }
        try compareAndWrite()
    }

    // MARK: Deploys, rollbacks and secrets

    /// Like `sctl deploy --sites`, this stops at the first failure, and takes the offline sites last.
    private func deploy(
        _ upgrades: [SiteAction.Upgrade],
        broken: [String: SiteModel.Code.Defect],
        isStorageDown: Bool
    ) throws {
        project.version += 1
        if upgrades.contains(.schema) { project.schema += 1 }
        if upgrades.contains(.webImage) { project.webImage += 1 }
        if upgrades.contains(.databaseImage) { project.databaseImage += 1 }
        let present: [String] = sites.filter { !world.nodes(at: $0).isEmpty }
        for site in present.filter(world.isOnline) + present.filter({ !world.isOnline($0) }) {
            var code: SiteModel.Code = project
            code.defect = broken[site]
            if try deploy(code, at: site, isStorageDown: isStorageDown) == .failed { break }
        }
    }

    @discardableResult
    private func deploy(_ code: SiteModel.Code, at site: String, isStorageDown: Bool = false) throws -> Answer {
        let app: App = till.app(code, at: site)
        let text: String =
            "deploy --site \(site): version \(code.version), schema \(code.schema), images \(code.webImage) and "
            + "\(code.databaseImage)" + (code.defect.map { ", with a broken \($0)" } ?? "")
        storage.isDown = isStorageDown
        let answer: Answer = try send(text + (isStorageDown ? " [the storage is down]" : "")) { daemon, _ in
            try await daemon.apps.create(app) { _ in }
        }
        expect(at: site) { $0.deploy(code) }
        try finishChange(at: site, answer, storage: isStorageDown ? .down : .up)
        return answer
    }

    private func setSecret(at site: String) throws {
        counter += 1
        let value: [UInt8] = Array("\(counter)".utf8)
        let app: String = SimulatedTill.app(at: site)
        let answer: Answer = try send("secrets set key \(counter) --site \(site)") { daemon, _ in
            if let command = try await daemon.apps.secrets.set(SimulatedTill.secret, of: app, to: value, replaces: true)
            {
                try await daemon.apps.commands.run(command) { _ in }
            }
        }
        if answer == .failed, model(of: site).isUpdating { return }
        expect(at: site) { $0.setSecret(to: counter) }
        try finishChange(at: site, answer)
    }

    private func rollBack(_ site: String) throws {
        let app: String = SimulatedTill.app(at: site)
        let before: SiteModel = model(of: site)
        let risk: Result<String?, StellarError> = try terminal.run("rollback \(app) --dry-run") { daemon, _ in
            let command: AppCommand = try await daemon.apps.rollbacks.command(for: app, to: "")
            return try await daemon.apps.commands.dryRun(ChangeRequest(command)).migrationRisk
        }
        guard case .success(let question) = risk else {
            if before.mayRefuseRollback { return }
            throw Violation(text: "that command should have worked")
        }
        guard before.rollbackTarget != nil else { throw Violation(text: "there is no version to go back to") }
        guard question != nil || !before.rollbackNeedsConsent else {
            throw Violation(text: "that rollback should ask, because the data is ahead of its version")
        }
        let answer: Answer = try send("rollback \(app)\(question == nil ? "" : " --yes")") { daemon, _ in
            try await daemon.apps.rollback(app, to: "", confirms: question != nil) { _ in }
        }
        expect(at: site) { $0.rollBack() }
        // Cancelling a deploy that the site never got leaves nothing to wait for.
        if before.waitingChange != nil, answer == .succeeded { return }
        try finishChange(at: site, answer)
    }

    /// Checks the answer to a deploy, a rollback or a new secret that the site's models are waiting for.
    private func finishChange(at site: String, _ answer: Answer, storage state: SiteModel.Storage = .up) throws {
        guard world.isOnline(site) else {
            storage.isDown = false
            guard answer == .waitingForNode || answer == .succeeded && model(of: site).isAsRequested else {
                throw Violation(text: "that command should wait for \(site)")
            }
            return
        }
        guard answer != .waitingForNode else { throw Violation(text: "\(site) is online") }
        let served: [String] = world.facts(at: site)
        try catchUp(site, storage: state) { answer == .failed }
        if answer == .succeeded { try compare(site, with: served) }
    }

    private func reconnect(_ site: String, _ trouble: SiteAction.Trouble?) throws {
        let nodes: [Int] = world.nodes(at: site)
        let time: Duration = .milliseconds(Int.random(in: 500...12_000, using: &random))
        if trouble == .flappingLink {
            terminal.history.append("\(site) is back for \(time)")
            world.reconnect(nodes)
            world.cluster.run(for: time)
            world.disconnect(nodes, by: .link)
            world.cluster.run(for: Self.flapTime)
        }
        terminal.history.append("\(site) is back" + (trouble == .storageDown ? " [the storage is down]" : ""))
        storage.isDown = trouble == .storageDown
        world.reconnect(nodes)
        if trouble == .crash {
            let node: Int = random.pick([0] + nodes)
            terminal.history.append("the daemon of n\(node) crashes after \(time)")
            world.cluster.run(for: time)
            world.cluster.crash(node)
            world.cluster.run(for: .milliseconds(300))
            world.cluster.restart(node)
        }
        let hasChange: Bool = model(of: site).waitingChange != nil
        let state: SiteModel.Storage = trouble.map { $0 == .storageDown ? .down : .unreliable } ?? .up
        try catchUp(site, storage: state) { hasChange && world.desired(at: site)?.failure != nil }
    }

    /// Lets a reachable site carry out its commands.
    ///
    /// - Parameter hasFailed: whether the operator was told of a failure.
    private func catchUp(_ site: String, storage state: SiteModel.Storage, hasFailed: () -> Bool) throws {
        try settle()
        if let failure = world.desired(at: site)?.failure { terminal.history.append("    \(site): \(failure.reason)") }
        storage.isDown = false
        let before: SiteModel = model(of: site)
        let isSaved: Bool = try listBackups().contains(site)
        let outcomes: [SiteModel] = models[site, default: []].flatMap { $0.caughtUp(storage: state) }
            .filter { $0.hasFailed == hasFailed() }
        guard !outcomes.isEmpty else {
            throw Violation(text: "the change of \(site) should have \(hasFailed() ? "worked" : "failed")")
        }
        models[site] = outcomes
        try compare(site)
        if before.needsBackup, !isSaved,
            state == .up || !hasFailed() || model(of: site).state.schema > before.state.schema
        {
            throw Violation(text: "\(site) got a new image without a backup")
        }
    }

    // MARK: Backups and restores

    private func backUp() throws {
        let answer: Answer = try send("backups run", isCoordinated: true) { try await $1.backUp { _ in } }
        try settle()
        let saved: Set<String> = try listBackups()
        let online: [String] = sites.filter(world.isOnline)
        guard saved == Set(online) else { throw Violation(text: "the backup should have \(online), and no other site") }
        let isComplete: Bool = sites.allSatisfy { world.isOnline($0) || world.nodes(at: $0).isEmpty }
        guard isComplete == (answer == .succeeded) else {
            throw Violation(text: "that backup should be \(isComplete ? "complete" : "partial")")
        }
    }

    /// Tells the models about the new backups, and checks that those have the data that the models had until now.
    ///
    /// - Returns: the sites that the new backups claim to have.
    private func listBackups() throws -> Set<String> {
        var saved: Set<String> = []
        for info in try terminal.run(nil, { try await $1.list().backups }).get()
        where info.beforeRestore.isEmpty && knownBackups.insert(info.id).inserted {
            terminal.history.append("    made backup \(info.id) of \(info.apps.sorted())")
            for site in sites where info.apps.contains(SimulatedTill.app(at: site)) {
                saved.insert(site)
                expect(at: site) { $0.addBackup(info.id) }
                for volume in SiteModel.volumes where !storage.has(rows: model(of: site).state.contents(of: volume)) {
                    throw Violation(text: "that backup lacks the data of \(site) in volume \(volume)")
                }
            }
        }
        return saved
    }

    private func restore(
        _ site: String,
        _ restore: OperatorModel.Restore,
        withCode: Bool = false,
        isSaved: Bool = true
    ) throws {
        guard let target = model(of: site).target(of: restore, withCode: withCode) else {
            throw Violation(text: "the model cannot predict the restore of \(site)")
        }
        // An operator who cannot have the current state saved goes on without it.
        let worked: Bool =
            try request(restore, at: site, withCode: withCode, skipsBackup: false)
            || (!isSaved || !world.isOnline(site)) && request(restore, at: site, withCode: withCode, skipsBackup: true)
        guard worked else {
            if world.isOnline(site), target.isPromised { throw Violation(text: "that command should have worked") }
            return
        }
        guard world.isOnline(site) else { throw Violation(text: "\(site) has no node that could take its data") }
        models[site] = models[site, default: []].flatMap {
            $0.restored(to: target, isUndo: restore == .undo, isSaved: isSaved)
        }
        try compare(site, with: world.facts(at: site))
    }

    /// - Returns: whether the restore has succeeded.
    private func request(
        _ restore: OperatorModel.Restore,
        at site: String,
        withCode: Bool = false,
        skipsBackup: Bool = false
    ) throws -> Bool {
        var command: (text: String, request: BackupRestoreRequest) = restore.command(
            for: SimulatedTill.app(at: site),
            discardsCurrent: false,
            skipsBackup: skipsBackup
        )
        command.request.withCode = withCode
        let answer: Answer = try send(command.text + (withCode ? " --with-code" : ""), isCoordinated: true) {
            [request = command.request] in try await $1.restore(request) { _ in }
        }
        return answer == .succeeded
    }

    private func restoreOnSpareNode(_ site: String) throws {
        guard let home = world.home(of: site) else { throw Violation(text: "\(site) has no database") }
        terminal.history.append("n\(home) loses power")
        world.disconnect([home], by: .power)
        try settle()
        try restore(site, .backup(id: nil, volume: nil), isSaved: false)
        terminal.history.append("n\(home) is back")
        world.reconnect([home])
    }

    // MARK: Cluster restores

    private func restoreCluster(at first: String?) throws {
        let history: [String] = terminal.history + ["all nodes are lost"]
        end(world.cluster)
        world = SimulatedSites(world.cluster.successor())
        terminal.history = history
        try world.addNode(at: first)
        let advice: [String] = try terminal.run("cluster init --restore") { _, backups in
            let awaited: Mutex<[String]> = Mutex([])
            let request: BackupRestoreClusterRequest = .with {
                $0.storage.url = Self.location
                $0.allowPublicPorts = true
            }
            try await backups.context.restoreCluster(request, by: .admin) { event in
                awaited.withLock { $0 += event.awaitedSites }
            }
            return awaited.withLock { $0 }
        }.get()
        terminal.history += advice.map { "    \($0)" }
        let remedies: [[String]] = advice.flatMap(Remedy.all).map(\.arguments)
        for site in sites {
            guard remedies.contains(["backups", "restore", SimulatedTill.app(at: site)]) == (site != first) else {
                throw Violation(
                    text: "the result should name the restore of each site that it leaves out, and no other"
                )
            }
            guard let target = model(of: site).target(of: .backup(id: nil, volume: nil)) else {
                throw Violation(text: "the model cannot predict the restore of \(site)")
            }
            models[site] = model(of: site).rebuilt(from: target)
        }
        if let first { try compare(first, with: world.facts(at: first)) }
    }

    private func rebuild(_ site: String) throws {
        try world.addNode(at: site)
        try settle()
        let app: App = till.app(project, at: site)
        let early: Answer = try send("deploy --site \(site)") { daemon, _ in try await daemon.apps.create(app) { _ in }
        }
        guard early == .failed else { throw Violation(text: "\(site) was deployed without its data") }
        guard try request(.backup(id: nil, volume: nil), at: site) else {
            throw Violation(text: "that command should have worked")
        }
        try compare(site, with: world.facts(at: site))
    }

    // MARK: Commands

    private func send(
        _ text: String,
        isCoordinated: Bool = false,
        _ command: @escaping OperatorTerminal.Command<Void>
    ) throws -> Answer {
        let result: Result<Answer, StellarError> = try terminal.run(text, isCoordinated: isCoordinated) {
            do { try await command($0, $1) } catch let error as AppError where error.outcome == .waitingForNode {
                return .waitingForNode
            }
            return .succeeded
        }
        let answer: Answer = (try? result.get()) ?? .failed
        if answer == .waitingForNode { terminal.history.append("    waiting for a node") }
        try checkPlacement()
        return answer
    }

    private func require(_ text: String, _ command: @escaping OperatorTerminal.Command<Void>) throws {
        guard try send(text, command) == .succeeded else { throw Violation(text: "that command should have worked") }
    }

    // MARK: Comparing

    /// Once they have been compared with the hosts, a site's models are all alike.
    private func model(of site: String) -> SiteModel { models[site]?.first ?? SiteModel(secret: 0) }

    private func expect(at site: String, _ change: (inout SiteModel) -> Void) {
        models[site] = models[site]?.map { model in
            var model: SiteModel = model
            change(&model)
            return model
        }
    }

    private func checkPlacement() throws {
        if let problem = world.problem ?? world.strayVolume { throw Violation(text: problem) }
    }

    private func settle() throws {
        let isSettled: Bool = world.cluster.run(within: SimulatedSites.settleLimit) { world.isSettled }
        try checkPlacement()
        guard isSettled else { throw Violation(text: "the cluster does not settle") }
    }

    /// Waits until a site agrees with a model, and drops the other models.
    private func compare(_ site: String) throws {
        _ = world.cluster.run(within: SimulatedSites.settleLimit) {
            let facts: [String] = world.facts(at: site)
            return models[site, default: []].contains { $0.state.facts == facts }
        }
        try compare(site, with: world.facts(at: site))
    }

    private func compare(_ site: String, with facts: [String]) throws {
        try checkPlacement()
        let agreeing: [SiteModel] = models[site, default: []].filter { $0.state.facts == facts }
        guard agreeing.isEmpty else { return models[site] = agreeing }
        let expected: [[String]] = models[site, default: []].map(\.state.facts)
        throw Violation(text: "\(site) differs" + OperatorTerminal.differences(of: facts, fromClosestOf: expected))
    }

    /// Compares all sites, also those that the last command did not name, and lets the servers write.
    private func compareAndWrite() throws {
        try settle()
        counter += 1
        for (index, site) in sites.enumerated() where world.hasPower(site) {
            try compare(site)
            guard !model(of: site).state.hasStopped else { continue }
            let row: Int = counter * 10 + index
            world.write(row, at: site)
            expect(at: site) { $0.write(row) }
        }
        terminal.history[terminal.history.count - 1] += "  (then rows \(counter)x)"
    }
}
