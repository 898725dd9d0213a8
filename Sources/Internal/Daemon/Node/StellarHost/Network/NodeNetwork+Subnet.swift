import Logging
package import StellarCore
import StellarNet
import StellarState
import StellarStore
import StellarSystem

/// Claims this node's subnet, configures it on the host, and moves containers to it.
extension NodeNetwork {
    /// The subnet that containers may start on; nil if none is confirmed and configured yet.
    var usableSubnet: IPv4Subnet? {
        if case .held(let subnet) = claims.standing, subnet == move.hostSubnet { subnet } else { nil }
    }

    /// Returns the subnet that containers may start on, waiting up to ``subnetTimeout`` for the claim to be confirmed.
    ///
    /// - Throws: `StellarError` with `unavailable` if the wait times out.
    @discardableResult
    package func confirmedSubnet() async throws -> IPv4Subnet {
        if let usableSubnet { return usableSubnet }
        let (change, deadline) = (Alarm(clock: clock), clock.now + Self.subnetTimeout)
        nextWaiter += 1
        let id = nextWaiter
        waiters[id] = change
        defer { waiters[id] = nil }
        while clock.now < deadline, !Task.isCancelled {
            change.set(deadline)
            await change.wait()
            if let usableSubnet { return usableSubnet }
        }
        try Task.checkCancellation()
        throw StellarError(.unavailable, whyUnconfirmed)
    }

    /// Explains to the user why containers cannot start yet, and what to do.
    var whyUnconfirmed: String {
        let node = settings.node
        return switch claims.standing {
        case .unclaimed:
            "node \(node) has no subnet yet because it is waiting for its peers; "
                + "try again in a moment, or see \(Remedy("cluster", "health", "--verbose"))"
        case .confirming(let subnet):
            "subnet \(subnet) of node \(node) is not confirmed yet: the claim has not reached all live nodes; "
                + "try again in a moment"
        case .disputed(let subnet, let holder):
            "subnet \(subnet) of node \(node) is disputed: node \(holder) has an older claim; "
                + "try again when node \(node) has another subnet"
        case .exhausted(let reason): reason
        case .held(let subnet):
            "subnet \(subnet) of node \(node) is not configured yet: \(host.problem ?? "try again in a moment")"
        }
    }

    /// The claims of all nodes, from the store.
    var storedClaims: [SubnetClaim] { store.subnetClaims }

    /// Waits for acknowledgements of the claim, and calls the nodes that have not sent one. Nodes normally acknowledge
    /// immediately, but the datagram may be lost.
    func collectAcknowledgements() async {
        guard let stamp = claims.unconfirmedStamp else { return }
        let convergence = await store.waitConverged(StoreStamp(rawValue: stamp), within: Self.acknowledgeTimeout)
        for other in convergence where other.state == .reached { claims.acknowledge(stamp, by: other.node) }
    }

    /// Runs the claim state machine, writes any new claim to the store, and saves a confirmed claim to disk.
    func evaluateClaim() async throws {
        let others = await gossip.members().filter { member in
            // A member that announces no API is not a node, and acknowledges nothing.
            !member.isSelf && (member.state == .alive || member.state == .suspect)
                && !NodeAnnouncement(metadata: member.metadata).address.isEmpty
        }
        let before = claims.standing
        try await findForeignNetworks()
        for _ in 0..<Self.maximumEvaluations {
            let view = SubnetClaims.View(
                claims: storedClaims,
                others: Set(others.map(\.name)),
                seen: store.seen().mapValues(\.rawValue),
                // Gossip discovers nodes before the store has their claims. Claiming earlier could pick a subnet that
                // is in use.
                hasSynced: store.hasExchanged,
                expectsOthers: expectsOthers,
                foreign: foreign.map(\.subnet)
            )
            guard let wanted = claims.evaluate(view, now: now()) else { break }
            try await store.write([Tables.subnets.put(wanted, at: settings.node)])
            logger.info("claimed a subnet", metadata: ["subnet": "\(wanted)"])
        }
        if claims.standing != before { logStanding() }
        if claims.confirmed != storedClaim {
            let confirmed = claims.confirmed
            try await database.write { try StoredClaim.write(confirmed, $0) }
            storedClaim = confirmed
        }
    }

    private func findForeignNetworks() async throws {
        let found = try await host.foreignNetworks()
        guard found != foreign else { return }
        foreign = found
        guard !found.isEmpty else { return }
        logger.warning(
            "host networks overlap the cluster network; containers will not get addresses in those ranges",
            metadata: [
                "network": "\(settings.network)",
                "parts": "\(found.map(\.description).joined(separator: ", "))",
            ]
        )
    }

    /// A safety limit. Normally a claim is written once and evaluated once more.
    private static let maximumEvaluations = 3

    private func logStanding() {
        switch claims.standing {
        case .disputed(let subnet, let node):
            logger.warning(
                "subnet disputed by an older claim; claiming another",
                metadata: ["subnet": "\(subnet)", "node": "\(node)"]
            )
        case .exhausted(let reason): logger.error("no free subnet", metadata: ["reason": "\(reason)"])
        case .unclaimed, .confirming, .held:
            logger.debug("subnet claim changed", metadata: ["standing": "\(claims.standing)"])
        }
    }

    /// Configures the subnet on this host: the IP allocator, bridge, firewall, `resolv.conf` and nameserver.
    func useOnHost(_ subnet: IPv4Subnet) async throws {
        guard subnet != move.hostSubnet, let gateway = subnet.gateway else { return }
        let droppedAddresses = try await addresses.use(subnet)
        var failure: (any Error)?
        do {
            try await host.use(subnet)
        } catch let error as StellarError {
            // Creating a container with a network retries this and reports the error. Loopback-only containers still
            // work.
            failure = error
        }
        try await files.setNameserver(gateway)
        await host.serveNames(on: subnet)
        if move.hostUses(subnet, droppedAddresses: droppedAddresses) {
            logger.notice("moving containers to another subnet", metadata: ["subnet": "\(subnet)"])
        }
        if let failure { throw failure }
    }

    func moveContainersIfDue() async throws {
        if move.isPending {
            try await moveContainers?()
            move.containersMoved()
        }
        if let subnet = move.unrecorded {
            try await database.write(durability: .lazy) { try ContainerSubnet.write(subnet, $0) }
            move.wasRecorded(subnet)
        }
    }
}
