import Logging
package import StellarCore
package import StellarPlanning
package import StellarState
import StellarStore

/// The operations that user commands, such as deploy and restart, perform on this node's replicas.
extension Reconciler {
    package typealias Progress = SlotWatchers.Progress

    /// Creates, replaces and removes this node's replicas of an app to match the desired state, and waits for the
    /// result. A failing replica does not block the others, and is retried later.
    ///
    /// - Parameter occasion: `requested` also starts replicas that have exited permanently.
    /// - Returns: The replicas that failed to start or could not be removed.
    package func reconcile(_ name: String, _ occasion: Occasion, _ progress: @escaping Progress) async -> [SlotFailure]
    {
        // The revision can arrive through the store before the deploy's own request. That must not run a one-off service twice.
        let started = pending.remove(name) == nil ? cache.current.versions[name]?.command : nil
        await journalNewReplicas(name)
        let ids = machines.keys.filter { $0.app == name && lingering[$0] == nil }
        let desired: DesiredApp? = cache.current.apps[name]
        let hasLingering = lingering.keys.contains { $0.app == name }
        async let lateFailures = hasLingering ? removeLingering(of: name, progress) : []
        let failures = await request(ids, progress) { machine, token in
            let hasStarted =
                started != nil && machine.introducedBy == started
                && machine.desired?.slot.service.restart.condition != .always
            // A deploy must not start a finished replica of the revision that it replaces.
            let isOutdated: Bool = desired?.replica(machine.id)?.standing == .outdated
            let occasion = isOutdated || hasStarted ? .noticed : occasion
            return machine.desired == nil ? machine.requestRemoval(token) : machine.request(occasion, token)
        }
        return await failures + lateFailures
    }

    /// Restarts replicas on this node.
    package func restart(_ ids: [ContainerID], _ progress: @escaping Progress) async -> [SlotFailure] {
        await request(ids.filter { machines[$0] != nil }, progress) { machine, token in machine.requestRestart(token) }
    }

    /// Sends a request to the state machines of several replicas, and waits for the results.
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

    /// Journals all new replicas of an app and allocates their IP addresses in one transaction, to save disk writes. If the
    /// transaction fails, each replica repeats both steps when it starts, and reports its own error.
    private func journalNewReplicas(_ name: String) async {
        let new = machines.values.filter { $0.id.app == name && $0.isNew }.compactMap(\.desired?.slot)
        guard new.count > 1 else { return }
        let operations = Dictionary(new.map { ($0.id, SlotOperation.create) }, uniquingKeysWith: { first, _ in first })
        let ids = new.filter(\.service.network).map(\.id.description).sorted()
        do {
            _ = try await addresses.allocate(ids, node: node.id) {
                try SlotJournal.begin(operations, $0)
            }
            journaled(operations.filter { machines[$0.key]?.journal == nil })
        } catch {
            logger.debug(
                "cannot start the replicas in one batch",
                metadata: ["reason": "\(StellarError(of: error).message)"]
            )
        }
    }

    /// Pulls the images of the given slots, and changes nothing else.
    ///
    /// - Throws: `SlotFailure` if an image cannot be pulled, or a running replica has no room for a successor.
    ///   Any other error means that this node is not working.
    package func prepare(_ images: [Slot], _ progress: @escaping Progress) async throws {
        let runner = runner
        try await withThrowingTaskGroup { group in
            for slot in images {
                group.addTask {
                    // If the local image lookup throws, this node is at fault and not the image, so the error is not wrapped in
                    // a SlotFailure.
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
        // A rollout can go on without this node if the service has replicas elsewhere.
        for id in images.map(\.id)
        where machines[id]?.hasProcess == true && cache.current.apps[id.app]?.nodes(of: id.service) == [node.id] {
            try await runner.checkRoom(toReplace: id, on: node.id)
        }
    }

    /// Recreates all networked containers after this node's subnet has changed. Replicas that have exited permanently
    /// are recreated when they next start, and failures are retried at the next resync.
    ///
    /// - Throws: If the journal cannot be written. Nothing has changed in that case.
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
