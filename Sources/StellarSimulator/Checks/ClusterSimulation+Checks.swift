import StellarAPI
import StellarAgent
import StellarCore
import StellarDaemon
import StellarOrchestrator
import StellarSimulation
import StellarState
import StellarStore

/// Checks the invariants of a cluster whose faults are over.
extension ClusterSimulation {
    typealias Violation = CommandLedger.Violation

    /// From the end of all faults until everything is as it should be: nodes find each other, stores converge, and a
    /// process that crashed often starts again after ``RestartPolicy/defaultMaxDelay``.
    static let convergenceLimit = Duration.seconds(300)
    /// Longer than a pass of the reconciler: what is as it should be stays so.
    static let restTime = Duration.seconds(20)
    /// A replica that runs, and may run only once from now on, stops within this if it cannot have a lease yet.
    private static let leaseTime = Duration.seconds(2)
    /// Obsolete records are deleted only if all nodes respond in time, and networks lose packets.
    private static let collectionLimit = Reconciler.period * 2
    /// What a node reports at the very end of that is on its way to the others.
    private static let reportTime = Duration.seconds(1)
    /// A daemon whose disk is idle responds within this.
    private static let responseLimit = Duration.seconds(10)

    /// Ends all faults, and waits until the cluster is as it should be.
    func recover(_ network: SimulatedNetwork) {
        gossip.network = network
        for host in hosts { host.faults = HostFaults() }
        crashes = []
        for index in 0..<count { restart(index) }
        if !run(within: Self.convergenceLimit, until: { isQuiet && differences().isEmpty }) {
            ledger.add(differences())
        }
    }

    /// A small part of ``differences()``, which is cheap.
    private var isQuiet: Bool {
        let books = lives.map { $0?.daemon?.reconciler.book.current }
        return ledger.pending.isEmpty
            && books.allSatisfy { book in
                book?.apps.allSatisfy { name, desired in
                    desired.moves.isEmpty && desired.rollout?.state != .running
                        && book?.versions[name] == books[0]?.versions[name]
                } ?? false
            }
    }

    /// Waits until the cluster is as it should be, and checks that it stays so.
    func converge() {
        _ = run(within: Self.convergenceLimit) { self.differences().isEmpty }
        run(for: Self.leaseTime)
        _ = run(within: Self.convergenceLimit) { self.differences().isEmpty }
        run(for: Self.restTime - Self.leaseTime)
        if hasRecordOfAHalfPurgedApp { passMonths() }
        _ = run(within: Self.collectionLimit) {
            up.allSatisfy { index in lives[index]?.daemon.map { leakedRecords(index, $0) } == [] }
        }
        _ = run(within: Self.reportTime, every: .milliseconds(100)) { self.differences().isEmpty }
        let differences = differences()
        guard differences.isEmpty else { return ledger.add(differences) }
        for index in up { ledger.add(inspect(index)) }
    }

    /// The rollout statuses and placement records in a store, each with its app.
    private func amendments(in store: ReplicatedStore) -> [(app: String, entry: StoreEntry)] {
        (store.entries(in: Tables.rollouts) + store.entries(in: Tables.placements)).map { entry in
            (Tables.rollouts.key(of: entry)?.app ?? Tables.placements.key(of: entry)?.replica.app ?? "", entry)
        }
    }

    /// Whether a record stays until its own node has purged the app's tombstone too; see `RecordCollector`.
    private var hasRecordOfAHalfPurgedApp: Bool {
        let stores = up.compactMap { lives[$0]?.daemon?.store }
        return stores.flatMap(amendments).contains { name, entry in
            let delete = stores.first { $0.node == entry.origin }?.entry(name, in: Tables.apps)
            guard let delete, delete.value == nil else { return false }
            return stores.contains { $0.node == delete.origin && $0.entry(name, in: Tables.apps) == nil }
        }
    }

    /// All that is not as it should be, as far as hosts and stores show it.
    func differences() -> [Violation] {
        var found: [Violation] = []
        func add(_ rule: Violation.Rule, _ detail: String) {
            found.append(Violation(rule: rule, time: time, detail: detail))
        }
        let daemons = lives.map { $0?.daemon }
        for (index, daemon) in daemons.enumerated() where daemon == nil { add(.start, "node \(index)") }
        guard let first = daemons.first ?? nil, found.isEmpty else { return found }
        for command in ledger.pending { add(.stuck, "\(command.kind) of \(command.app) at node \(command.node)") }
        // A daemon that started again goes on with the commands of its earlier run.
        let names = daemons.indices.map { node($0).id }
        for app in first.store.pendingCommands(on: names, first.reconciler.book.current).keys.sorted() {
            add(.stuck, "a command about \(app)")
        }
        let expected = entries(first)
        for (index, daemon) in daemons.enumerated() {
            guard let daemon else { continue }
            if index > 0, case let held = entries(daemon), held != expected {
                let different = Set(held).symmetricDifference(expected)
                let keys = Set(different.map { "\($0.key.bucket)/\($0.key.key)" }).sorted()
                add(.different, "nodes 0 and \(index): \(keys.joined(separator: ", "))")
            }
            found += bookDifferences(index, daemon)
        }
        guard found.isEmpty else { return found }
        let records = ledger.apps.map { ($0, first.store.records(of: $0)) }
        for (app, record) in records { found += recordDifferences(app, record) }
        let apps = records.compactMap { try? $0.1?.merged() }
        // One that is paused waits for a person.
        for desired in apps where desired.rollout?.state == .running {
            add(.stuck, "the rollout of \(desired.app.name)")
        }
        for desired in apps { for (id, move) in desired.moves { add(.stuck, "\(id), which left \(move.from)") } }
        for index in hosts.indices { found += hostDifferences(index, apps) }
        return found
    }

    /// What all stores must have alike. Nodes forget old deletes at different times.
    private func entries(_ daemon: SimulatedDaemon) -> [StoreEntry] {
        passed == 0 ? daemon.store.everything : daemon.store.everything.filter { $0.value != nil }
    }

    /// The app book has what the store has.
    func bookDifferences(_ index: Int, _ daemon: SimulatedDaemon) -> [Violation] {
        let book = daemon.reconciler.book.current
        let stored = daemon.store.entries(in: Tables.apps)
        let names = Set(stored.map(\.key.key)).union(book.apps.keys)
        return names.sorted().compactMap { name in
            let record = daemon.store.records(of: name)
            let (known, held) = (book.versions[name], record?.version)
            guard known != held || (book.apps[name] == nil) != (record?.revision.value == nil) else { return nil }
            let inBook = "\(known?.short ?? "nothing")\(book.apps[name] == nil ? ", deleted" : "")"
            let inStore = "\(held?.short ?? "nothing")\(record?.revision.value == nil ? ", deleted" : "")"
            let history = ledger.history(of: name)
            let detail = "\(name) on node \(index): \(inBook) in the book, \(inStore) in the store\(history)"
            return Violation(rule: .book, time: time, detail: detail)
        }
    }

    private func recordDifferences(_ app: String, _ record: AppRecords?) -> [Violation] {
        let commands = ledger.commands.filter { $0.app == app }
        let held = quarantined(app)
        let kept = commands.filter { !$0.isGone }.compactMap(\.version).filter { version in
            !held.contains { version <= $0 }
        }.max()
        // An earlier delete, of a node that was away while a later one was forgotten, is as good as none.
        let isEarlierDelete =
            passed > 0
            && record.map { $0.revision.value == nil && $0.version.command < kept ?? $0.version.command } ?? false
        guard let record, !isEarlierDelete else {
            // A delete that is long known everywhere may be forgotten.
            if passed > 0, commands.contains(where: { $0.mayHaveDeleted(kept) }) { return [] }
            return kept.map { _ in
                [Violation(rule: .lost, time: time, detail: "\(app): there is no record\(ledger.history(of: app))")]
            } ?? []
        }
        let version = record.version.command
        if let kept, version < kept {
            return [
                Violation(
                    rule: .lost,
                    time: time,
                    detail: "\(app): \(version.short) is older than \(kept.short)\(ledger.history(of: app))"
                )
            ]
        }
        let desired = try? record.merged()
        guard commands.contains(where: { $0.explains(desired, version) }), desired.map({ ledger.gave($0.app) }) ?? true
        else {
            let content = desired?.app.services.map { "\($0.name) x \($0.replicas) of \($0.image)" } ?? ["deleted"]
            let detail = "\(app): \(version.short), \(content)\(ledger.history(of: app))"
            return [Violation(rule: .foreign, time: time, detail: detail)]
        }
        // After months of partition, one side's records wait in quarantine for an operator.
        guard let desired, !wasSplitForMonths else { return [] }
        return ledger.reversals(in: desired, command: version).map {
            Violation(rule: .reversed, time: time, detail: "\(app): \($0)\(ledger.history(of: app))")
        }
    }

    /// The commands about an app that wait for a person's decision, as one side wrote them in a split that lasted months.
    private func quarantined(_ app: String) -> [AppVersion.Write] {
        guard wasSplitForMonths else { return [] }
        let entries = lives.flatMap { $0?.daemon?.store.snapshot().quarantined ?? [] }.map(\.entry)
        return entries.filter { $0.key == Tables.apps.storeKey(app) }.map { AppVersion.Write($0) }
    }

    private func hostDifferences(_ index: Int, _ apps: [DesiredApp]) -> [Violation] {
        let host = hosts[index]
        let slots = apps.flatMap { $0.slots(on: self.node(index).id) }
        var found: [Violation] = []
        func add(_ rule: Violation.Rule, _ detail: String) {
            found.append(Violation(rule: rule, time: time, detail: "node \(index): \(detail)"))
        }
        // Without an image, what is there of an earlier form continues.
        for slot in slots where SimulatedHost.canPull(slot.service.image) {
            let container = host.containers[slot.id.description]
            if container?.isRunning != true {
                add(.missing, "\(slot.id)")
            } else if container?.service != slot.service,
                container.map({ SpecificationHash(of: $0.service) }) != SpecificationHash(of: slot.service)
            {
                add(.missing, "\(slot.id) is not made from its newest form")
            } else if slot.service.network, (host.attached[slot.id.description] ?? nil) == nil {
                add(.missing, "\(slot.id) has no address")
            }
        }
        let ids = Set(slots.map(\.id.description))
        for id in Set(host.containers.keys).subtracting(ids).sorted() { add(.surplus, id) }
        for id in host.namespaces.union(host.attached.keys).subtracting(ids).sorted() { add(.leak, "namespace \(id)") }
        for id in host.directories.subtracting(ids).sorted() { add(.leak, "directory \(id)") }
        if let double = host.doubleAddress { add(.address, double) }
        for (id, address) in host.attached.sorted(by: { $0.key < $1.key }) {
            guard let address else { continue }
            if !subnet(index).contains(address) { add(.address, "\(id) has \(address), of another node") }
            if host.attached.contains(where: { $0.key > id && $0.value == address }) { add(.address, "\(address)") }
        }
        return found
    }

    // MARK: What a daemon says

    /// What one daemon has in its tables, and what it shows people.
    private struct Inspection: Sendable {
        var journal: [ContainerID: SlotOperation] = [:]
        /// What the machine of each slot is doing.
        var machines: [ContainerID: SlotMachine] = [:]
        var addresses: [String] = []
        /// The slots of the node that have the network.
        var networked: [String] = []
        /// The slots of the node that wait for an image that no registry has.
        var imageless: Set<ContainerID> = []
        var states: [String: String] = [:]
        /// By app.
        var why: [String: [String]] = [:]
    }

    private final class Box<Value>: @unchecked Sendable {  // why: one thread runs a simulation
        var value: Value?
    }

    /// Checks the tables of a daemon, and its answers to people.
    func inspect(_ index: Int) -> [Violation] {
        guard let life = lives[index], let daemon = life.daemon else { return [] }
        let box = Box<Inspection>()
        let apps = ledger.apps
        task(life) {
            var result = Inspection()
            result.journal = (try? await SlotJournal(database: daemon.database).load()) ?? [:]
            result.machines = await daemon.reconciler.machines
            result.addresses = await daemon.addresses.ids(node: self.node(index).id)
            for app in await daemon.view.applications() {
                for service in app.services where SimulatedHost.canPull(service.image) {
                    let (state, health) = (service.status.state, service.status.health)
                    result.states[service.name] = ["", "healthy"].contains(health) ? state : "\(state), \(health)"
                }
            }
            let slots = await daemon.reconciler.slots
            result.networked = slots.filter(\.service.network).map(\.id.description)
            result.imageless = Set(slots.filter { !SimulatedHost.canPull($0.service.image) }.map(\.id))
            for app in apps { result.why[app] = try? await daemon.view.why(app) }
            box.value = result
        }
        guard run(within: Self.responseLimit, every: .milliseconds(50), until: { box.value != nil }),
            let inspection = box.value
        else {
            return [Violation(rule: .stuck, time: time, detail: "node \(index) does not answer")]
        }
        return leakedRecords(index, daemon) + tableDifferences(index, daemon, inspection)
            + answerDifferences(index, daemon, inspection)
    }

    /// The statuses of earlier commands, and all records of deleted apps, must have been collected.
    private func leakedRecords(_ index: Int, _ daemon: SimulatedDaemon) -> [Violation] {
        amendments(in: daemon.store).compactMap { app, entry in
            if let revision = daemon.store.entry(app, in: Tables.apps), revision.value != nil,
                Tables.rollouts.key(of: entry).map({ $0.command == AppVersion.Write(revision) }) ?? true
            {
                return nil
            }
            return Violation(rule: .leak, time: time, detail: "node \(index): obsolete record \(entry.key.key)")
        }
    }

    private func tableDifferences(_ index: Int, _ daemon: SimulatedDaemon, _ inspection: Inspection) -> [Violation] {
        var found = inspection.journal.keys.filter { !inspection.imageless.contains($0) }.sorted().map { id in
            Violation(
                rule: .leak,
                time: time,
                detail: "node \(index): journal of \(id), \(inspection.machines[id].debugDescription)"
            )
        }
        // Without an image, what is there of an earlier form continues, with its address.
        let kept = inspection.imageless.map(\.description).filter { (hosts[index].attached[$0] ?? nil) != nil }
        for id in Set(inspection.addresses).subtracting(inspection.networked + kept).sorted() {
            found.append(
                Violation(
                    rule: .leak,
                    time: time,
                    detail:
                        "node \(index): address of \(id), \(ContainerID(id).flatMap { inspection.machines[$0] }.debugDescription)"
                )
            )
        }
        return found
    }

    private func answerDifferences(_ index: Int, _ daemon: SimulatedDaemon, _ inspection: Inspection) -> [Violation] {
        var found: [Violation] = []
        func add(_ detail: String) {
            found.append(Violation(rule: .why, time: time, detail: "node \(index): \(detail)"))
        }
        for (id, state) in inspection.states.sorted(by: { $0.key < $1.key }) where state != "running" {
            add("\(id) is shown as \(state)")
        }
        for app in ledger.apps {
            let lines = inspection.why[app] ?? []
            guard let record = daemon.store.records(of: app) else { continue }
            guard let desired = try? record.merged() else {
                if !lines.isEmpty, lines.first?.contains("deleted") != true { add("\(lines)") }
                continue
            }
            for slot in desired.assignment.entries.map(\.slot)
            where inspection.states["\(slot)"] != nil
                && !lines.contains(where: { line in
                    line.hasPrefix("\(slot) ") && line.contains("runs since")
                })
            {
                add("\(slot): \(lines)")
            }
        }
        return found
    }
}
