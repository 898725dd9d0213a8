import SeededRandom
import SimulatedGossip
import StellarAPI
import StellarAgent
import StellarBackup
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarStore
import StellarSystem
import SwiftProtobuf
import Synchronization

/// A year of an operator's life: a few busy days of random commands and faults, each compared with an ``OperatorModel``.
///
/// After each command, the running services write a numbered row to their volumes. The idle months are skipped, not simulated.
final class OperatorYear {
    enum Action {
        case deploy, rollBack, rotateSecret, stopOrStart, remove, move, promote, loseDisk, backUp, jumpClock
        /// Backs up while the node of another volume is off, and then restores this volume.
        case restoreFromPartialBackup(volume: String)
        case restore(OperatorModel.Restore)
    }

    private typealias Fault = OperatorTerminal.Fault
    private typealias Violation = OperatorTerminal.Violation

    /// More would make a run slower, and its history harder to read.
    private static let busyDays = 3
    /// Long enough for a rollout's progress deadline and for the restart delay of a process. A replica that a restore holds
    /// cannot return to its former node, so its move lasts for `ReschedulePlanner.returnLimit`.
    private static let settleLimit = Duration.seconds(700)
    /// Long enough for the schedule to make a backup and delete the expired ones.
    private static let night = Duration.seconds(125)

    private let cluster: ClusterSimulation
    private let shop: SimulatedShop
    private let terminal: OperatorTerminal
    private let script: [Action]?
    private var random: SplitMix64
    /// The models that agree with everything so far. Never empty.
    private var models = [OperatorModel()]
    /// The last number that was used for a row, a version or a secret.
    private var counter = 0
    /// Whether the last restore was refused with the advice to add `--no-backup`.
    private var mustSkipBackup = false

    private var state: OperatorModel.State { models[0].state }
    private var canUndo: Bool { models.allSatisfy { $0.target(of: .undo) != nil } }

    /// - Parameter script: the actions after the first deploy and backup, in place of random ones. They run without faults, on an app
    ///   that uses a dump.
    init(_ cluster: ClusterSimulation, seed: UInt64, script: [Action]? = nil) {
        var random = SplitMix64(seed: seed)
        let commands = BackupPolicy.Commands(
            dump: ["dump", "data"],
            restore: ["load", "data"],
            replaces: script != nil || random.chance(0.75) ? ["data"] : nil
        )
        shop = SimulatedShop(
            cluster: cluster,
            policy: script != nil || random.chance(0.6) ? .dump(commands) : .files,
            hasStandby: random.chance(0.3),
            hasDependency: random.chance(0.3)
        )
        terminal = OperatorTerminal(cluster)
        self.cluster = cluster
        self.script = script
        self.random = random
    }

    /// Runs the year, and adds the first broken rule to the cluster's ledger.
    func run() {
        terminal.history = [
            "dump: \(shop.policy != .files), replaces data: \(shop.usesDump), standby: \(shop.hasStandby), depends_on: \(shop.hasDependency)"
        ]
        do {
            try settle()
            try insist("backups setup", fault: nil) { _, backups in
                _ = try await backups.setUp(.with { $0.storage.url = "/mnt/backups" })
            }
            try rotateSecret()
            for action in [.deploy, .backUp] + (script ?? []) { try perform(action) }
            for _ in 0..<Self.busyDays where script == nil {
                for _ in 0..<pick([2, 4, 6]) { try perform(anyAction()) }
                terminal.history.append("months pass")
                for _ in 0..<12 / Self.busyDays {
                    cluster.pass(days: 30)
                    cluster.run(for: .seconds(1))
                }
            }
        } catch {
            let text = (error as? Violation)?.text ?? "\(error)"
            cluster.ledger.add(
                .unexpected,
                at: cluster.time,
                (["after:"] + terminal.history + ["but \(text)"]).joined(separator: "\n  ")
            )
        }
    }

    private func anyAction() -> Action {
        if canUndo, random.chance(0.3) { return .restore(random.chance(0.5) ? .undo : anyBackup(of: nil)) }
        let isDeployed = state.code != nil
        if !isDeployed, random.chance(0.25) { return .deploy }
        return switch Int.random(in: 0..<40, using: &random) {
        case 0..<4: .deploy
        case 4..<10: .backUp
        case 10..<14: .rotateSecret
        case 14..<18 where isDeployed: .stopOrStart
        case 18..<21 where isDeployed: .remove
        case 21..<24 where isDeployed: .move
        case 24 where isDeployed: .promote
        case 25 where isDeployed: .rollBack
        case 26..<29 where isDeployed: .restore(.beforeDeploy)
        case 29..<33 where isDeployed: .restore(anyBackup(of: pick(OperatorModel.volumes)))
        case 33, 36, 37:
            .restore(models[0].replaced.keys.sorted().nonEmpty.map { .replaced(id: pick($0)) } ?? anyBackup(of: nil))
        case 34: .loseDisk
        case 38: .jumpClock
        case 35 where isDeployed: .restoreFromPartialBackup(volume: pick(OperatorModel.volumes))
        default: .restore(anyBackup(of: nil))
        }
    }

    private func perform(_ action: Action) throws {
        switch action {
        case .deploy: try deploy()
        case .rollBack: try rollBack()
        case .rotateSecret: try rotateSecret()
        case .stopOrStart: try stopOrStart()
        case .remove: try remove()
        case .move: try move()
        case .promote: try promote()
        case .loseDisk: try loseDisk()
        case .backUp: try backUp()
        case .jumpClock: try jumpClock()
        case .restoreFromPartialBackup(let volume): try restoreFromPartialBackup(volume)
        case .restore(let request): try restore(request)
        }
        try compareAndWrite()
    }

    // MARK: Changing the app

    private func deploy() throws {
        counter += 1
        let app = shop.app(version: counter)
        try insist("deploy version \(counter)", fault: anyFault()) { daemon, _ in
            try await daemon.apps.create(app) { _ in }
        }
        try listBackups()
        expect { $0.deploy(counter) }
    }

    private func rollBack() throws {
        let found = try terminal.run(nil) { daemon, _ in
            try await daemon.apps.rollbacks.command(for: SimulatedShop.name, to: "")
        }
        guard case .success(let command) = found, case .rollback(let release) = command else { return }
        let version = SimulatedShop.version(of: release.app.services[0])
        try insist("rollback to version \(version)", fault: anyFault()) { daemon, _ in
            var request = ChangeRequest(command)
            request.allowsMigratedData = true
            try await daemon.apps.commands.run(request) { _ in }
        }
        expect { $0.state.code = Int(version) }
    }

    private func rotateSecret() throws {
        counter += 1
        let value = Array("\(counter)".utf8)
        try insist("secrets set key \(counter)", fault: anyFault()) { daemon, _ in
            let command = try await daemon.apps.secrets.set(
                SimulatedShop.secret,
                of: SimulatedShop.name,
                to: value,
                replaces: true
            )
            if let command { try await daemon.apps.commands.run(command) { _ in } }
        }
        expect { $0.state.secret = counter }
    }

    private func stopOrStart() throws {
        let service = pick(OperatorModel.services.keys.sorted() + state.stopped.sorted())
        let isStart = state.stopped.contains(service)
        let name = "\(SimulatedShop.name).\(service)"
        try insist("\(isStart ? "start" : "stop") \(name)", fault: anyFault()) { daemon, _ in
            guard
                await (daemon.apps.commands.latest(SimulatedShop.name)?.override(of: service).isStopped == true)
                    == isStart
            else {
                return
            }
            try await daemon.apps.commands.run(isStart ? .start(name) : .stop(name)) { _ in }
        }
        expect { $0.state.stopped.formSymmetricDifference([service]) }
    }

    private func remove() throws {
        try insist("rm shop", fault: anyFault()) { daemon, _ in
            guard await daemon.apps.commands.latest(SimulatedShop.name) != nil else { return }
            try await daemon.apps.delete(SimulatedShop.name) { _ in }
        }
        expect { $0.remove() }
    }

    /// Runs a command. If a fault makes it fail, the command must work when it is repeated.
    private func insist(_ text: String, fault: Fault?, _ command: @escaping OperatorTerminal.Command<Void>) throws {
        let result = try terminal.run(text, fault: fault, command)
        try settle()
        guard case .failure = result else { return }
        guard fault != nil else { throw Violation(text: "that command should have worked") }
        try insist(text, fault: nil, command)
    }

    // MARK: Volumes

    /// Chooses the volumes of a service, and another node that can take them.
    private func prepareTransfer() throws -> (volumes: [String], source: Int, target: String) {
        let volumes = OperatorModel.services[pick(["db", "web"])] ?? []
        let source = shop.home(of: volumes[0])
        let target = pick(cluster.up.filter { $0 != source })
        for volume in shop.volumes(on: target, as: .diverged) where volumes.contains(volume) {
            _ = try terminal.run("volumes delete shop.\(volume) --node n\(target)") { daemon, _ in
                try await daemon.apps.volumes.delete("shop.\(volume)", on: "n\(target)")
            }
        }
        return (volumes, source, "n\(target)")
    }

    /// Whether or not a move succeeds, it changes no data.
    private func move() throws {
        let (volumes, source, target) = try prepareTransfer()
        let result = try terminal.run("volumes move shop.\(volumes[0]) --to \(target)", fault: anyFault()) {
            daemon,
            _ in
            try await daemon.apps.volumes.move("shop.\(volumes[0])", to: target) { _ in }
        }
        guard case .failure = result else { return }
        // The source may still get the request and carry it out. The next command must not overlap with that.
        cluster.run(for: .seconds(1))
        _ = try terminal.run(nil) { [cluster] _, _ in
            try await cluster.lives[source]?.daemon?.reconciler.volumes.waitForOperations(of: SimulatedShop.name)
        }
    }

    private func promote() throws {
        let (volumes, source, target) = try prepareTransfer()
        let name = "shop.\(volumes[0])"
        try insist("volumes copy \(name) --to \(target)", fault: nil) { daemon, _ in
            _ = try await daemon.apps.volumes.copy(name, to: target) { _ in }
        }
        let copied = state.data
        if !shop.hasStandby { try compareAndWrite() }
        _ = try terminal.run("volumes promote \(name) --node \(target)", fault: Fault(kind: .outage, node: source)) {
            daemon,
            _ in
            try await daemon.apps.volumes.promote(name, on: target, isConfirmed: true)
        }
        expect { for volume in volumes { $0.state.data[volume] = copied[volume] } }
    }

    private func loseDisk() throws {
        let latest = OperatorModel.Restore.backup(id: nil, volume: nil)
        guard models[0].target(of: latest) != nil else { return }
        let node = pick(cluster.up)
        let lost = shop.volumes(on: node)
        terminal.history.append("n\(node) loses its volumes \(lost)")
        cluster.loseVolumes(of: node)
        cluster.run(for: .seconds(1))
        cluster.restart(node)
        expect { model in
            for volume in lost { model.state.data[volume] = nil }
        }
        try compareAndWrite()
        try restore(latest)
    }

    /// A clock that is far ahead for a while must delete nothing.
    private func jumpClock() throws {
        let node = pick(cluster.up)
        // Let the items that have expired go first.
        cluster.run(for: .seconds(70))
        let trash = cluster.hosts[node].disk.trash.keys
        terminal.history.append("the clock of n\(node) is 400 days ahead for two minutes")
        cluster.clockErrors[node] = 400 * 86_400
        cluster.run(for: .seconds(120))
        cluster.clockErrors[node] = 0
        guard trash.allSatisfy(cluster.hosts[node].disk.trash.keys.contains) else {
            throw Violation(text: "the trash was emptied")
        }
    }

    // MARK: Backups and restores

    private func backUp() throws {
        if cluster.passed > 0, random.chance(0.1) {
            _ = try terminal.run("(the schedule runs)", isCoordinated: true) { [cluster] daemon, backups in
                guard let life = cluster.lives[cluster.index(of: daemon.store.node)] else { return }
                try? await cluster.clock(of: life).withTimeout(Self.night) { await backups.run() }
            }
            try listBackups()
            return
        }
        try backUp(
            during: anyFault(among: [.crash, .partition, .outage, .outage, .fullDisk, .flakyHost, .storageDown])
        )
    }

    private func backUp(during fault: Fault?) throws {
        // A node that is already off or full must not hold up the volumes of the others.
        let isSteady = fault.map { $0.milliseconds == 0 && [.outage, .fullDisk].contains($0.kind) } ?? true
        let due = cluster.up.filter { isSteady && $0 != fault?.node }.flatMap { shop.volumes(on: $0) }
        let result = try terminal.run("backups run", fault: fault, isCoordinated: true) { try await $1.backUp { _ in } }
        try settle()
        let saved = try listBackups().last.map { $0.only ?? Set(OperatorModel.volumes) } ?? []
        let expected = if case .success = result { OperatorModel.volumes } else { due }
        guard saved.isSuperset(of: expected) else { throw Violation(text: "the backup should have \(expected)") }
    }

    /// An app's services start on one node, so independent random actions would rarely make a partial backup and then need it.
    private func restoreFromPartialBackup(_ volume: String) throws {
        let other = volume == "media" ? "data" : "media"
        if shop.home(of: other) == shop.home(of: volume) { try perform(.move) }
        // A fault may have stopped the move.
        guard shop.home(of: other) != shop.home(of: volume) || script != nil else { return }
        try backUp(during: Fault(kind: .outage, node: shop.home(of: other)))
        guard let backup = models[0].backups.last, backup.only?.contains(volume) == true else {
            throw Violation(text: "the backup should be partial, and have \(volume)")
        }
        try compareAndWrite()
        try restore(.backup(id: script == nil && random.chance(0.5) ? backup.id : nil, volume: volume))
    }

    /// Tells the models which backups exist, and returns the new ones. Those must have the current state.
    @discardableResult
    private func listBackups() throws -> [OperatorModel.Backup] {
        let listed = try terminal.run(nil) { try await $1.list().backups }.get().filter(\.beforeRestore.isEmpty)
        let known = Set(models[0].backups.map(\.id))
        expect { model in
            model.backups.removeAll { backup in !listed.contains { $0.id == backup.id } }
            for info in listed where !known.contains(info.id) {
                let volumes = info.parts.compactMap {
                    $0.kind == "volume" ? VolumeID($0.name)?.name : shop.usesDump ? "data" : nil
                }
                model.backups.append(
                    .init(id: info.id, state: model.state, only: info.missing.isEmpty ? nil : Set(volumes))
                )
            }
        }
        let new = models[0].backups.filter { !known.contains($0.id) }
        terminal.history += new.map { "    made backup \($0.id)" + ($0.only.map { " of only \($0.sorted())" } ?? "") }
        return new
    }

    private func anyBackup(of volume: String?) -> OperatorModel.Restore {
        let named = models[0].backups.map { OperatorModel.Restore.backup(id: $0.id, volume: volume) }.filter {
            models[0].target(of: $0) != nil
        }
        return named.isEmpty || random.chance(0.6) ? .backup(id: nil, volume: volume) : pick(named)
    }

    /// Restores, and after each failure either tries again or gives up with an undo.
    private func restore(_ first: OperatorModel.Restore) throws {
        var next = first
        while true {
            let answer = try attempt(next)
            if answer == .succeeded || answer == .refused && next == first { break }
            try compareAndWrite()
            // Another undo would go further back.
            if next == .undo, shop.desired?.restore == nil { break }
            if next == .undo, answer != .refused { continue }
            next = answer != .refused && shop.desired?.restore != nil && canUndo && random.chance(0.4) ? .undo : first
        }
        try settle()
        guard shop.desired?.restore == nil else { throw Violation(text: "the app is still held") }
    }

    private func attempt(_ restore: OperatorModel.Restore) throws -> OperatorModel.Answer {
        let fault = anyFault(among: Fault.Kind.allCases + [.crash, .crash, .badDump], probability: 0.45)
        let isTight = script == nil && random.chance(0.05)
        let skipsBackup = exchange(&mustSkipBackup, with: false) || script == nil && random.chance(0.03)
        for host in cluster.hosts { host.disk.isTight = isTight }
        let (text, request) = restore.command(
            for: SimulatedShop.name,
            discardsCurrent: isTight,
            skipsBackup: skipsBackup
        )
        let plan = Mutex<BackupRestoreSummary?>(nil)
        let undoBackup = Mutex<String?>(nil)
        let result = try terminal.run(text, fault: fault, isCoordinated: true) { _, backups in
            try await backups.restore(request) { event in
                if event.hasPlan { plan.withLock { $0 = event.plan } }
                if let id = event.undoBackup.nonEmpty { undoBackup.withLock { $0 = id } }
            }
        }
        let (summary, wayBack) = (plan.withLock { $0 } ?? .init(), undoBackup.withLock { $0 })
        terminal.history += summary.notBackedUp.map { "    not backed up: \($0)" }
        if let wayBack { terminal.history.append("    the state before is in \(wayBack)") }
        if case .failure(let error) = result, error.message.contains("no backup can be made") {
            mustSkipBackup = true
            return try attempt(restore)
        }
        if restore == .undo, refusesEmptyDatabase(result) { return .refused }
        let answer = OperatorModel.Answer(result, hadFault: fault != nil)
        let isReversible = summary.backsUpFirst && summary.notBackedUp.isEmpty
        let hasData = restore.volume.map { state.data[$0] != nil } ?? true
        if answer == .succeeded, fault == nil, !skipsBackup, models[0].held == nil, hasData,
            !isReversible || wayBack == nil
        {
            throw Violation(text: "the replaced state should have been backed up")
        }
        let replaced = models[0].held == nil && !summary.deletesFirst && fault?.kind != .fullDisk ? state.data : [:]
        var seen = Set<OperatorModel>()
        let outcomes = models.flatMap {
            $0.outcomes(of: restore, answer, isReversible: isReversible, undoBackup: wayBack)
        }.filter {
            seen.insert($0).inserted
        }
        guard !outcomes.isEmpty else {
            throw Violation(text: "that command should have \(answer == .succeeded ? "been refused" : "worked")")
        }
        models = outcomes
        guard answer == .succeeded else { return answer }
        guard !terminal.startedBadProcess,
            fault != nil || models.contains(where: { Set(shop.facts).isSuperset(of: $0.state.facts) })
        else {
            throw Violation(text: "the app does not serve the restored data\(differences)")
        }
        for (volume, rows) in replaced where !shop.keeps(rows, of: volume) {
            throw Violation(text: "no trash has the replaced rows of \(volume)")
        }
        return answer
    }

    /// If the database was lost before a restore, and the restore has prepared an empty volume for its dump, giving up would start
    /// the app on that volume. The only way out is then to finish the restore.
    private func refusesEmptyDatabase(_ result: Result<Void, StellarError>) -> Bool {
        guard case .failure(let error) = result, error.message.contains("an unfinished restore has emptied") else {
            return false
        }
        return shop.usesDump && models.allSatisfy { $0.held != nil && $0.state.data["data"] == nil }
    }

    // MARK: Comparing

    private func expect(_ change: (inout OperatorModel) -> Void) {
        models = models.map { model in
            var model = model
            change(&model)
            return model
        }
    }

    private func settle() throws {
        guard cluster.run(within: Self.settleLimit, until: { shop.isSettled }) else {
            throw Violation(text: "the cluster does not settle")
        }
    }

    /// Waits until the hosts agree with a model, drops the other models, and lets the services write.
    private func compareAndWrite() throws {
        guard cluster.run(within: Self.settleLimit, until: { models.contains(where: shop.agrees) && shop.isSettled })
        else {
            throw Violation(text: (shop.isSettled ? "the hosts differ" : "the cluster does not settle") + differences)
        }
        models = models.filter(shop.agrees)
        guard models[0].held == nil, shop.desired?.release.stop == nil else { return }
        counter += 1
        shop.write(counter)
        expect { $0.write(counter) }
        terminal.history[terminal.history.count - 1] += "  (then row \(counter))"
    }

    /// Compares the hosts with the closest model.
    private var differences: String {
        var text: String = OperatorTerminal.differences(of: shop.facts, fromClosestOf: models.map(\.state.facts))
        if shop.desired?.restore != nil { text += "\n    found:    a restore holds the app" }
        if let failure = shop.desired?.failure { text += "\n    found:    a failed deploy: \(failure.reason)" }
        return text
    }

    // MARK: Choosing

    private func anyFault(
        among kinds: [Fault.Kind] = [.crash, .reboot, .partition, .storageDown],
        probability: Double = 0.25
    ) -> Fault? {
        guard script == nil, random.chance(probability) else { return nil }
        var fault = Fault(kind: pick(kinds), node: pick(cluster.up))
        let isEarly =
            [.outage, .badDump, .badStart].contains(fault.kind) || fault.kind == .fullDisk && random.chance(0.5)
        if !isEarly { fault.milliseconds = .random(in: 1...pick([500, 1500, 4000]), using: &random) }
        return fault
    }

    private func pick<Value>(_ values: [Value]) -> Value { values[.random(in: values.indices, using: &random)] }
}

extension OperatorModel.Restore {
    fileprivate var volume: String? { if case .backup(_, let volume) = self { volume } else { nil } }

    func command(
        for app: String,
        discardsCurrent: Bool,
        skipsBackup: Bool
    ) -> (text: String, request: BackupRestoreRequest) {
        var request = BackupRestoreRequest()
        request.name = app
        request.undo = self == .undo
        request.beforeDeploy = self == .beforeDeploy
        request.discardCurrent = discardsCurrent
        request.noBackup = skipsBackup
        var text = request.undo ? "backups restore \(app) --undo" : "rollback \(app) --with-data"
        if case .replaced(let id) = self { (request.at, text) = (id, "backups restore \(app) --at \(id)") }
        if case .backup(let id, let volume) = self {
            request.name += volume.map { ".\($0)" } ?? ""
            request.at = id ?? ""
            text = "backups restore \(request.name)" + (id.map { " --at \($0)" } ?? "")
        }
        return (text + (discardsCurrent ? " --discard-current" : "") + (skipsBackup ? " --no-backup" : ""), request)
    }
}

extension OperatorModel.Answer {
    /// Reads an error as the operator would.
    fileprivate init(_ result: Result<Void, StellarError>, hadFault: Bool) {
        switch result {
        case .success: self = .succeeded
        case .failure where !hadFault: self = .refused
        case .failure(let error) where error.message.contains("nothing was changed"): self = .unchanged
        case .failure: self = .interrupted
        }
    }
}
