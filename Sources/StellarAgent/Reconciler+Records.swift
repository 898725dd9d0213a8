import Logging
import StellarCore
package import StellarState
import StellarStorage
import StellarStore

/// What should run: records of this node's commands, and of others.
extension Reconciler {
    /// Writes what should run of an app; nil: nothing. From here on it should be so, whatever happens to this process.
    ///
    /// The record, the addresses that its slots get here and the journal are one transaction. Nothing of the host is
    /// touched: ``reconcile(_:_:_:)`` follows.
    ///
    /// - Returns: the record as it was written; nil where something else came after `basis`, and nothing was written.
    package func commit(_ name: String, _ desired: DesiredApp?, after basis: AppVersion?) async throws -> AppRecord? {
        book.current.versions[name] == basis ? try await commit(name, desired) : nil
    }

    /// The same, whatever the newest record is.
    package func commit(_ name: String, _ desired: DesiredApp?) async throws -> AppRecord {
        var desired = desired
        desired?.requester = Requester.current.name
        let previous = book.current.apps[name]
        let history = AppHistory.abandoned(previous, for: desired, store) + AppHistory.changes(name, desired, store)
        let entry = try await write(name, desired, [StoreChange(StoreBucket.apps, name, desired?.encoded)] + history)
        return applied(desired, after: previous, AppRecord(command: entry))
    }

    /// Writes the next turn of a rollout. It gives way to every later command, wherever that was given.
    ///
    /// - Returns: the record as it is now; nil where something else came after `basis`, and nothing was written.
    package func commit(turn desired: DesiredApp, after basis: AppVersion) async throws -> AppRecord? {
        let name = desired.app.name
        guard let record = store.record(of: name), record.version == basis, book.current.versions[name] == basis else {
            return nil
        }
        let key = AppRecord.turnKey(name, of: basis.command)
        var changes = [StoreChange(key, desired.encoded)]
        let previous = book.current.apps[name]
        if let previous, previous.rollbackReason.isEmpty, !desired.rollbackReason.isEmpty {
            changes += AppHistory.failed(previous, desired.rollbackReason, store)
        }
        let turn = try await write(name, desired, changes)
        return applied(desired, after: previous, AppRecord(command: record.command, turn: turn))
    }

    /// - Parameter previous: from before the write. By now, the feed of the store may have given the book the new record.
    private func applied(_ desired: DesiredApp?, after previous: DesiredApp?, _ record: AppRecord) -> AppRecord {
        book.apply(desired, writtenAs: record)
        report(record.app, from: previous, to: desired, isTurn: record.turn != nil)
        apply(record.app)
        return record
    }

    /// - Returns: the first of the changes, as it was written.
    private func write(_ name: String, _ desired: DesiredApp?, _ changes: [StoreChange]) async throws -> StoreEntry {
        let slots = SlotChanges(from: book.current.apps[name], to: desired, on: node.id)
        let (operations, ids) = (slots.operations, slots.made.filter(\.service.network).map(\.id.description))
        let written: [StoreEntry]
        if ids.isEmpty {
            written = try await store.write(changes) { try SlotJournal.begin(operations, $0) }
        } else {
            written = try await addresses.allocate(ids, node: node.id, changes: changes) {
                try SlotJournal.begin(operations, $0)
            }.entries
        }
        guard let entry = written.first else { throw Cause(.internalError, "the record of \(name) was not written") }
        journaled(operations)
        return entry
    }

    /// The disk has these operations.
    func journaled(_ operations: [ContainerID: SlotOperation]) {
        for (id, operation) in operations {
            ensureMachine(id)
            machines[id]?.journal = operation
        }
    }

    /// Applies the newest record of an app to this node's slots. Nothing of the host is touched.
    package func apply(_ name: String) {
        let book = book.current
        // What nobody can decode changes nothing, and is not applied: it may be explained yet.
        guard book.undecodable[name] == nil else { return }
        guard applied[name] != book.versions[name] || book.apps[name] == nil else { return }
        // The record of an app that is gone may come back as it was.
        applied[name] = book.apps[name] == nil ? nil : book.versions[name]
        directory.setServices(book.apps[name]?.services.map(\.name) ?? [], of: name)
        let slots = book.apps[name]?.slots(on: node.id) ?? []
        let gone = Set(known(of: name).map(\.id)).subtracting(slots.map(\.id))
        // During a rollout, replicas of one service have different forms.
        var hashes: [Service: SpecificationHash] = [:]
        for slot in slots {
            let hash = hashes[slot.service] ?? SpecificationHash(of: slot.service)
            hashes[slot.service] = hash
            send(slot.id) { $0.apply(DesiredSlot(slot, specification: hash)) }
        }
        for id in gone.sorted() { send(id) { $0.apply(nil) } }
        if !slots.isEmpty || !gone.isEmpty { pending.insert(name) }
    }

    private func known(of app: String) -> [Slot] {
        machines.values.compactMap { $0.id.app == app ? $0.desired?.slot : nil }
    }

    /// Applies the records of apps that changed, and brings them about.
    func bookChanged(_ names: Set<String>) {
        for name in names.sorted() {
            apply(name)
            reconcileInBackground(name)
        }
    }

    /// Runs a command about an app: the command brings about what newer records of the app say meanwhile.
    package func holding<Result: Sendable>(
        _ name: String,
        _ body: @Sendable () async throws -> Result
    ) async rethrows -> Result {
        commands[name, default: 0] += 1
        defer {
            commands[name, default: 1] -= 1
            if commands[name] == 0 {
                commands[name] = nil
                reconcileInBackground(name)
            }
        }
        return try await body()
    }

    private func reconcileInBackground(_ name: String) {
        guard commands[name] == nil, pending.contains(name) else { return }
        queue.submit { [weak self] in
            guard let self, (try? await self.recover()) != nil else { return }
            for failure in await self.reconcile(name, .noticed, { _ in }) {
                self.logger.warning(
                    "slot does not run",
                    metadata: ["slot": "\(failure.id)", "reason": "\(failure.reason)"]
                )
            }
        }
    }
}
