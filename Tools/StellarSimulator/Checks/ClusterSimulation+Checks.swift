import SimulatedGossip
import StellarAPI
import StellarAgent
import StellarCore
import StellarDaemon
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

/// Checks the cluster's invariants after fault injection has stopped.
extension ClusterSimulation {
    typealias Violation = CommandLedger.Violation

    /// How long the cluster may take to converge after the last fault. This allows for nodes to reconnect, for stores
    /// to sync, and for a crash-looping process to wait out ``RestartPolicy/defaultMaxDelay``. A rollout whose replica
    /// waits for a conflicting volume also needs its progress deadline.
    static let convergenceLimit = Duration.seconds(300) + UpdatePolicy().progressDeadline
    /// How long the cluster must stay converged. This is longer than one pass of the reconciler.
    static let restTime = Duration.seconds(20)
    /// How long a running replica may take to stop if its service has become run-once and it cannot get a lease yet.
    private static let leaseTime = Duration.seconds(2)
    /// How long garbage collection of obsolete records may take. A pass needs a timely response from every node, so
    /// packet loss can make one fail.
    private static let collectionLimit = Reconciler.period * 2
    /// Extra time for a status that was written at the last moment to reach the other nodes.
    private static let reportTime = Duration.seconds(1)
    /// How long a daemon may take to respond while its disk is idle.
    private static let responseLimit = Duration.seconds(10)

    /// How often the simulated operator looks for replicas that are waiting for a volume.
    private static let advicePeriod = Duration.seconds(3)

    /// Clears all faults, restarts crashed daemons and waits for convergence. Records violations if it times out.
    func recover(_ network: SimulatedNetwork) {
        gossip.network = network
        for host in hosts { host.faults = HostFaults() }
        crashes = []
        for index in 0..<count { restart(index) }
        var nextAdvice = time + Self.advicePeriod.inNanoseconds
        let isConverged = run(within: Self.convergenceLimit) {
            if isQuiet, differences().isEmpty { return true }
            if time >= nextAdvice {
                nextAdvice = time + Self.advicePeriod.inNanoseconds
                if isConnected { followVolumeAdvice() }
            }
            return false
        }
        guard isConverged else { return ledger.add(differences()) }
        volumeLedger.knownEverywhere = Set(volumeLedger.branches.filter { $0.length > 0 }.map(\.volume))
    }

    /// Whether all daemons run and see each other.
    var isConnected: Bool {
        up.count == count && up.allSatisfy { views(of: $0).count(where: \.isAvailable) == count }
    }

    /// Whether the app caches agree and no command, move or rollout is running. A cheap precheck for ``differences()``.
    var isQuiet: Bool {
        let caches = lives.map { $0?.daemon?.reconciler.cache.current }
        return ledger.pending.isEmpty
            && caches.allSatisfy { cache in
                cache?.apps.allSatisfy { name, desired in
                    desired.moves.isEmpty && desired.rollout == nil
                        && cache?.versions[name] == caches[0]?.versions[name]
                } ?? false
            }
    }

    /// Waits for the cluster to converge, checks that it stays converged, and then inspects each daemon.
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

    /// Returns the records that `RecordCollector` deletes, each with its app and the command that it followed.
    private func collectable(
        in store: ReplicatedStore
    ) -> [(app: String, entry: StoreEntry, command: AppVersion.Write?)] {
        var found: [(app: String, entry: StoreEntry, command: AppVersion.Write?)] = []
        for entry in store.entries(in: Tables.rollouts) {
            if let key = Tables.rollouts.key(of: entry) { found.append((key.app, entry, key.revision)) }
        }
        for row in store.rows(in: Tables.placements) { found.append((row.key.app, row.entry, row.value.command)) }
        for row in store.rows(in: Tables.overrides) { found.append((row.key.parent, row.entry, nil)) }
        return found
    }

    /// Whether a deleted app has a record that cannot be collected yet, because the node that deleted the app has
    /// purged the tombstone but the node that wrote the record has not. See `RecordCollector`.
    private var hasRecordOfAHalfPurgedApp: Bool {
        let stores = up.compactMap { lives[$0]?.daemon?.store }
        return stores.flatMap(collectable).contains { name, entry, _ in
            let delete = stores.first { $0.node == entry.origin }?.entry(name, in: Tables.apps)
            guard let delete, delete.value == nil else { return false }
            return stores.contains { $0.node == delete.origin && $0.entry(name, in: Tables.apps) == nil }
        }
    }

    /// Returns the invariant violations that are visible in the hosts and stores. Empty if the cluster has converged.
    func differences() -> [Violation] {
        var found: [Violation] = []
        func add(_ rule: Violation.Rule, _ detail: String) {
            found.append(Violation(rule: rule, time: time, detail: detail))
        }
        let daemons = lives.map { $0?.daemon }
        for (index, daemon) in daemons.enumerated() where daemon == nil { add(.start, "node \(index)") }
        guard let first = daemons.first ?? nil, found.isEmpty else { return found }
        for command in ledger.pending {
            add(.stuck, "\(command.app): \(command.description)\(ledger.history(of: command.app))")
        }
        // A restarted daemon must withdraw the commands that it was running.
        let names = daemons.indices.map { node($0).id }
        for app in first.store.pendingCommands(on: names, first.reconciler.cache.current).keys.sorted() {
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
            found += cacheDifferences(index, daemon)
        }
        guard found.isEmpty else { return found }
        let records = ledger.apps.map { ($0, first.store.records(of: $0)) }
        for (app, record) in records { found += recordDifferences(app, record) }
        let apps = records.compactMap { try? $0.1?.merged() }
        for desired in apps where desired.rollout != nil {
            add(.stuck, "the rollout of \(desired.name)\(ledger.history(of: desired.name))")
        }
        for id in apps.flatMap(\.unplacedReplicas) { add(.missing, "\(id) has no node\(ledger.history(of: id.app))") }
        for desired in apps { for (id, move) in desired.moves { add(.stuck, "\(id), which left \(move.from)") } }
        for index in hosts.indices { found += hostDifferences(index, apps) }
        return found + volumeDifferences()
    }

    /// Returns the entries that must be equal in all stores. Tombstones are left out once ``passMonths()`` has run,
    /// because nodes purge them at different times.
    func entries(_ daemon: SimulatedDaemon) -> [StoreEntry] {
        passed == 0 ? daemon.store.everything : daemon.store.everything.filter { $0.value != nil }
    }

    /// Returns a violation for each app whose entry in a daemon's app cache does not match its store.
    func cacheDifferences(_ index: Int, _ daemon: SimulatedDaemon) -> [Violation] {
        let cache = daemon.reconciler.cache.current
        let stored = daemon.store.entries(in: Tables.apps)
        let names = Set(stored.map(\.key.key)).union(cache.apps.keys)
        return names.sorted().compactMap { name in
            let record = daemon.store.records(of: name)
            let (known, held) = (cache.versions[name], record?.version)
            guard known != held || (cache.apps[name] == nil) != (record?.revision.value == nil) else { return nil }
            let inCache = "\(known?.short ?? "nothing")\(cache.apps[name] == nil ? ", deleted" : "")"
            let inStore = "\(held?.short ?? "nothing")\(record?.revision.value == nil ? ", deleted" : "")"
            let history = ledger.history(of: name)
            let detail = "\(name) on node \(index): \(inCache) in the cache, \(inStore) in the store\(history)"
            return Violation(rule: .cache, time: time, detail: detail)
        }
    }

    private func recordDifferences(_ app: String, _ record: AppRecords?) -> [Violation] {
        let commands = ledger.commands.filter { $0.app == app }
        let held = quarantined(app)
        let kept = commands.filter { !$0.isGone && !$0.isOverride }.compactMap(\.version).filter { version in
            !held.contains { version <= $0 }
        }.max()
        // Treat an old tombstone as no record. It can come from a node that was offline while a newer one was purged.
        let isEarlierDelete =
            passed > 0
            && record.map { $0.revision.value == nil && $0.version.command < kept ?? $0.version.command } ?? false
        guard let record, !isEarlierDelete else {
            // The record may be missing because the app was deleted and its tombstone has been purged.
            if passed > 0, commands.contains(where: { $0.mayHaveDeleted(kept) }) { return [] }
            return kept.map { _ in
                [Violation(rule: .lost, time: time, detail: "\(app): there is no record\(ledger.history(of: app))")]
            } ?? []
        }
        let version = record.version.command
        if let kept, AppVersion.Write(record.revision) < kept {
            return [
                Violation(
                    rule: .lost,
                    time: time,
                    detail: "\(app): \(version.short) is older than \(kept.short)\(ledger.history(of: app))"
                )
            ]
        }
        // After months, an override may be in quarantine.
        if passed == 0, let store = lives[0]?.daemon?.store,
            let lost = ledger.lostOverrides(of: record, in: store).first
        {
            return [Violation(rule: .lost, time: time, detail: "\(app): \(lost.description)\(ledger.history(of: app))")]
        }
        let desired = try? record.merged()
        let withoutOverrides = record.entries.filter { Tables.overrides.key(of: $0) == nil }
        let written = try? AppRecords(revision: record.revision, others: withoutOverrides)?.merged()
        guard commands.contains(where: { $0.explains(written, version) }), desired.map({ ledger.gave($0.app) }) ?? true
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

    /// Returns the versions of an app that are quarantined because they were written during a months-long partition.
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
        // Skip replicas whose image cannot be pulled: they keep the container of an earlier revision, if any.
        for slot in slots where SimulatedHost.canPull(slot.service.image) {
            let container = host.containers[slot.id.description]
            if container?.isRunning != true {
                let status = lives[index]?.daemon?.store.get(NestedKey(node(index).id, slot.id), from: Tables.replicas)
                add(.missing, "\(slot.id): \(status?.reason ?? "no status")\(ledger.history(of: slot.id.app))")
            } else if container?.service != slot.service,
                container.map({ SpecificationHash(of: $0.service) }) != SpecificationHash(of: slot.service)
            {
                add(.missing, "\(slot.id) does not run its latest spec")
            } else if slot.service.network, (host.attached[slot.id.description] ?? nil) == nil {
                add(.missing, "\(slot.id) has no address")
            }
        }
        let ids = Set(slots.map(\.id.description))
        let known: Set<String> = stoppedContainers(on: index).union(ids)
        for id in Set(host.containers.keys).subtracting(known).sorted() { add(.surplus, id) }
        for id in host.namespaces.union(host.attached.keys).subtracting(known).sorted() {
            add(.leak, "namespace \(id)")
        }
        for id in host.directories.subtracting(known).sorted() { add(.leak, "directory \(id)") }
        if let double = host.doubleAddress { add(.address, double) }
        for (id, address) in host.attached.sorted(by: { $0.key < $1.key }) {
            guard let address else { continue }
            if !subnet(index).contains(address) {
                add(.address, "\(id) has \(address), which is in another node's subnet")
            }
            if host.attached.contains(where: { $0.key > id && $0.value == address }) { add(.address, "\(address)") }
        }
        return found
    }

    /// The containers that a stop keeps on a node. One that still has a process does not count.
    private func stoppedContainers(on index: Int) -> Set<String> {
        let apps: [String: DesiredApp] = lives[index]?.daemon?.reconciler.cache.current.apps ?? [:]
        let kept: [String] = apps.values.flatMap(\.stoppedContainers).filter { $0.value.node == node(index).id }
            .map(\.key.description)
        return Set(kept).intersection(hosts[index].containers.keys).subtracting(hosts[index].running)
    }

    // MARK: Daemon inspection

    /// A snapshot of one daemon's internal tables and of the status that it reports to users.
    private struct Inspection: Sendable {
        var journal: [ContainerID: SlotOperation] = [:]
        /// The state machine of each slot.
        var machines: [ContainerID: SlotMachine] = [:]
        var addresses: [String] = []
        /// The IDs of the node's slots that have networking enabled.
        var networked: [String] = []
        /// The node's slots whose image does not exist in any registry.
        var imageless: Set<ContainerID> = []
        var states: [String: String] = [:]
        /// The output of `sctl why`, keyed by app name.
        var why: [String: [String]] = [:]
    }

    private final class Box<Value>: @unchecked Sendable {  // why: one thread runs a simulation
        var value: Value?
    }

    /// Checks a daemon's internal tables for leaks, and checks that the status it reports to users is correct.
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
                for service in app.replicas where SimulatedHost.canPull(service.image) {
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

    /// Returns a violation for each record that should have been garbage-collected: rollout statuses of
    /// earlier revisions, any record of a deleted app, and the records of a deletion that was not lost.
    private func leakedRecords(_ index: Int, _ daemon: SimulatedDaemon) -> [Violation] {
        let store = daemon.store
        let obsolete = collectable(in: store).filter { app, entry, command in
            guard let revision = store.entry(app, in: Tables.apps), revision.value != nil else { return true }
            return command.map { entry.key.bucket != StoreBucket.placements && $0 != AppVersion.Write(revision) }
                ?? false
        }
        let alerts = daemon.reconciler.cache.current.apps.values.flatMap { AppRemoval.lost(in: $0, store: store) }.map(
            \.entry
        )
        return (obsolete.map(\.entry) + store.entries(in: Tables.removals).filter { !alerts.contains($0) }).map {
            entry in
            let app = obsolete.first { $0.entry == entry }.flatMap { store.entry($0.app, in: Tables.apps) }
            let revision = app.map { "\($0.value == nil ? "tombstone" : "revision") \(AppVersion.Write($0).short)" }
            let record = "\(entry.key.key) in \(entry.key.bucket), written as \(AppVersion.Write(entry).short)"
            let detail = "node \(index): obsolete record \(record); its app has \(revision ?? "no record")"
            return Violation(rule: .leak, time: time, detail: detail)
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
        // A slot whose image cannot be pulled keeps the container of an earlier revision, and thus its address.
        let kept = inspection.imageless.map(\.description).filter { (hosts[index].attached[$0] ?? nil) != nil }
        let known: Set<String> = stoppedContainers(on: index).union(inspection.networked + kept)
        for id in Set(inspection.addresses).subtracting(known).sorted() {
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
                    line.hasPrefix("\(slot) ") && line.contains("running since")
                })
            {
                add("\(slot): \(lines)")
            }
        }
        return found
    }
}
