import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Cleans up after the previous run of the daemon, a crash or a lost disk.
extension Reconciler {
    /// Inspects the host and starts removing leftovers. It runs once, before any new container is created.
    ///
    /// - Throws: Unavailable if containerd does not respond.
    package func recover() async throws {
        guard !isRecovered else { return }
        try await recoveryLock.withLock { try await self.recoverLocked() }
    }

    private func recoverLocked() async throws {
        guard !isRecovered else { return }
        try await runner.runtime.waitForPendingWork()
        let observed = try await runner.runtime.containers()
        try await readAddresses(of: observed)
        let (strays, present) = (try await strays(observed), Set(observed.map(\.id)))
        // The strays (containers and other resources of no known replica) may belong to apps that this node has not heard of
        // yet, because its database may be new or outdated. Remove them only after waiting for a sync with other nodes.
        if !strays.isEmpty, await awaitsOthers() {
            await sweep(keeping: strays.union(present))
            sweepOnceReceived(strays)
        } else {
            await sweep(keeping: strays.union(present))
            // Remove the leftover containers in the background, so that a process that is slow to exit does not delay startup.
            queue.submit { [weak self] in await self?.remove(strays) }
        }
        isRecovered = true
        reconcile(observed)
    }

    /// Waits for the first sync with other nodes, so that the caller does not act on outdated records. Returns at the latest
    /// `limit` after daemon startup.
    package nonisolated func receiveRecords(within limit: Duration = commandLimit) async {
        let end = start + limit
        while clock.now < end, await awaitsOthers() {
            guard (try? await clock.sleep(for: .milliseconds(20))) != nil else { return }
        }
    }

    private func sweepOnceReceived(_ strays: Set<String>) {
        logger.notice(
            "found orphaned containers; waiting to sync with the other nodes before removing them",
            metadata: ["ids": "\(strays.sorted().joined(separator: ", "))", "for": "\(GoDuration.format(recordsWait))"]
        )
        queue.submit { [weak self, cluster, recordsWait, clock] in
            let end = clock.now + recordsWait
            while await cluster.awaitsOthers(), clock.now < end {
                guard (try? await clock.sleep(for: .milliseconds(100))) != nil else { return }
            }
            await self?.remove(strays)
        }
    }

    /// The ids of containers, namespaces, directories and addresses that belong to none of this node's replicas.
    private func strays(_ observed: [ObservedContainer]) async throws -> Set<String> {
        var strays = Set(observed.map(\.id))
        strays.formUnion(try await runner.network.attachedIDs())
        strays.formUnion(try await runner.files.ids())
        strays.formUnion(await addresses.ids(node: node.id))
        // Keep the containers of apps whose records cannot be decoded: a newer release may have written them.
        let undecodable = cache.current.undecodable
        // A stop that was interrupted is finished as a removal is.
        let resting: [String] = observed.filter { $0.task == nil && ContainerID($0.id).map(isKept) == true }.map(\.id)
        return strays.subtracting(slots.map(\.id.description) + runContainers + resting).filter { id in
            ContainerID(id).map { undecodable[$0.app] == nil } ?? true
        }
    }

    /// How many times to try reading a container's IP address. A read can fail transiently, but a permanent failure must not
    /// block startup.
    private static let addressTries = 10

    /// Reserves the IP addresses that existing containers use, so that none is allocated twice if this node's database is new
    /// or outdated.
    package func readAddresses(of observed: [ObservedContainer]) async throws {
        var ids = Set(observed.map(\.id))
        ids.formUnion(try await runner.network.attachedIDs())
        for id in ids.sorted() { try await readAddress(of: id, tries: Self.addressTries) }
    }

    private func readAddress(of id: String, tries: Int) async throws {
        do {
            guard let address = try await runner.network.address(id) else { return }
            try await addresses.keep(address, of: id, node: node.id)
        } catch  where tries > 1 {
            try await clock.sleep(for: .milliseconds(20))
            try await readAddress(of: id, tries: tries - 1)
        } catch {
            logger.warning("cannot read a container's address", cause: error, metadata: ["id": "\(id)"])
        }
    }

    /// Removes the leftover containers in `strays`, except those that have been assigned to this node since they were found.
    /// Failed removals are retried.
    private func remove(_ strays: Set<String>) async {
        let ids = strays.sorted()
        let runs = runContainers
        let slots = ids.filter { !runs.contains($0) }.compactMap { ContainerID($0) }.filter {
            machines[$0]?.desired == nil
        }
        for id in slots { logger.info("removing an orphaned container", metadata: ["id": "\(id)"]) }
        // Remove all leftover containers concurrently, because each process may take its full stop grace period to exit.
        async let foreign: Void = removeForeign(ids.filter { ContainerID($0) == nil })
        _ = await request(slots, { _ in }, { machine, token in machine.requestRemoval(token) })
        await foreign
    }

    /// Removes containers that have Stellar's labels but whose names are not replica ids.
    func removeForeign(_ ids: [String]) async {
        for id in ids {
            logger.info("removing an orphaned container", metadata: ["id": "\(id)"])
            var delay = SlotMachine.backoff.first
            while await !tryRemoveForeign(id) {
                guard (try? await clock.sleep(for: delay)) != nil else { return }
                delay = SlotMachine.backoff.delay(after: delay)
            }
        }
    }

    /// Kills and removes a container that has no slot, and releases its address.
    nonisolated func removeContainer(_ id: String) async throws {
        try await runner.tearDown(id, grace: .zero)
        try await addresses.release(id, node: node.id)
    }

    func tryRemoveForeign(_ id: String) async -> Bool {
        do {
            try await removeContainer(id)
            return true
        } catch {
            guard !Task.isCancelled else { return true }
            logger.warning("cannot remove a container; retrying", cause: error, metadata: ["id": "\(id)"])
            return false
        }
    }

    /// Removes orphaned snapshots and leases from containerd. No container may be created while this runs.
    private func sweep(keeping strays: Set<String>) async {
        // Only log errors: failing to remove orphaned snapshots must not block daemon startup.
        var swept: [String] = []
        do {
            swept += try await runner.runtime.sweep(keeping: strays.union(slots.map(\.id.description) + runContainers))
        } catch {
            logger.warning("cannot clean up orphaned resources", cause: error)
        }
        for thing in swept { logger.info("removed an orphaned resource", metadata: ["what": "\(thing)"]) }
    }
}
