import Logging
package import StellarCore
package import StellarState
import StellarStorage

/// This node's share of commands.
extension Reconciler {
    package typealias Progress = SlotWatchers.Progress

    /// Brings this node's slots of an app to what they should be now, and waits for it: what is as it should be is left
    /// alone, what changed is replaced, what is no longer the app's is removed. A slot that fails keeps no other from being
    /// done, and is tried again.
    ///
    /// - Parameter occasion: `requested` starts slots at rest, too.
    /// - Returns: The slots that do not run, or could not be removed.
    package func reconcile(_ name: String, _ occasion: Occasion, _ progress: @escaping Progress) async -> [SlotFailure]
    {
        pending.remove(name)
        await beginTogether(name)
        let ids = machines.keys.filter { $0.app == name }
        let waiting = inheritors(ids)
        for id in waiting { machines[id]?.waitsForOthers += 1 }
        // A slot may have got another machine since.
        defer { for id in waiting where machines[id]?.waitsForOthers ?? 0 > 0 { machines[id]?.waitsForOthers -= 1 } }
        let request = { (machine: inout SlotMachine, token: SlotMachine.Token) in
            machine.desired == nil ? machine.requestRemoval(token) : machine.request(occasion, token)
        }
        let failures = await self.request(ids.filter { !waiting.contains($0) }, progress, request)
        return waiting.isEmpty ? failures : failures + (await self.request(Array(waiting), progress, request))
    }

    /// The slots that write to folders of slots that go: after a service was renamed, two databases would otherwise have the same
    /// files open. They start when the others are gone.
    private func inheritors(_ ids: [ContainerID]) -> Set<ContainerID> {
        let leaving = ids.compactMap { machines[$0]?.desired == nil ? machines[$0]?.former : nil }
        guard !leaving.isEmpty else { return [] }
        return Set(
            ids.filter { id in
                guard let machine = machines[id], let service = machine.desired?.slot.service else { return false }
                return !machine.hasProcess && leaving.contains { $0.sharesFolders(with: service) }
            }
        )
    }

    /// Stops the processes of slots of this node and starts them again.
    package func restart(_ ids: [ContainerID], _ progress: @escaping Progress) async -> [SlotFailure] {
        await request(ids.filter { machines[$0] != nil }, progress) { machine, token in machine.requestRestart(token) }
    }

    /// A slot gets a new container, whatever it has now.
    ///
    /// - Returns: why it does not run.
    package func replaceContainer(_ id: ContainerID) async throws -> SlotFailure? {
        try await slotJournal.begin([id: .replace])
        journaled([id: .replace])
        return await request([id], { _ in }) { machine, token in machine.request(.requested, token) }.first
    }

    /// Requests something of slots, and waits for the outcomes.
    package func request(
        _ ids: [ContainerID],
        _ progress: @escaping Progress,
        _ request: (inout SlotMachine, SlotMachine.Token) -> [SlotEffect]
    ) async -> [SlotFailure] {
        var waiting: [(id: ContainerID, token: SlotMachine.Token)] = []
        for id in ids.sorted() {
            let token = watchers.add(progress)
            waiting.append((id, token))
            send(id) { request(&$0, token) }
        }
        var failures: [SlotFailure] = []
        for (id, token) in waiting {
            if let failure = await watchers.outcome(of: token, id) { failures.append(failure) }
        }
        return failures
    }

    /// Writes into the journal, in one transaction, all slots of an app that are about to be made because of a record that
    /// came from elsewhere. Where it cannot, each slot says why.
    private func beginTogether(_ name: String) async {
        let new = machines.values.filter { $0.id.app == name && $0.isNew }.compactMap(\.desired?.slot)
        guard new.count > 1 else { return }
        let operations = Dictionary(new.map { ($0.id, SlotOperation.create) }, uniquingKeysWith: { first, _ in first })
        let ids = new.filter(\.service.network).map(\.id.description).sorted()
        do {
            _ = try await addresses.allocate(ids, node: node.id, changes: []) {
                try SlotJournal.begin(operations, $0)
            }
            journaled(operations.filter { machines[$0.key]?.journal == nil })
        } catch {
            logger.debug("cannot begin all slots together", metadata: ["reason": "\(Cause(of: error).message)"])
        }
    }

    /// Pulls images, each for the slot that stands for it. Nothing but images is changed.
    ///
    /// - Throws: `SlotFailure` where an image cannot be had; anything else where this node cannot work.
    package func prepare(_ images: [Slot], _ progress: @escaping Progress) async throws {
        let runner = runner
        try await withThrowingTaskGroup { group in
            for slot in images {
                group.addTask {
                    // Not the image's fault: another node may do.
                    if try await runner.hasImage(slot.service) { return }
                    do {
                        try await runner.ensureImage(slot.service) { step in
                            progress(SlotProgress(id: slot.id, state: .pulling, pull: step))
                        }
                    } catch {
                        throw SlotFailure(slot.id, error)
                    }
                }
            }
            try await group.waitForAll()
        }
    }

    /// This node's subnet is another now: each of its slots that has the network gets a new container, with an address of
    /// that subnet; what is at rest gets one when it is started. What fails is tried again by the next pass.
    ///
    /// - Throws: where the journal cannot be written; nothing has happened then.
    package func readdress() async throws {
        let networked = machines.values.filter { !$0.isAtRest && $0.desired?.slot.service.network == true }.map(\.id)
        let operations = Dictionary(
            networked.map { ($0, SlotOperation.replace) },
            uniquingKeysWith: { first, _ in first }
        )
        try await slotJournal.begin(operations)
        journaled(operations)
        for id in networked.sorted() { send(id) { $0.request(.noticed) } }
    }
}
