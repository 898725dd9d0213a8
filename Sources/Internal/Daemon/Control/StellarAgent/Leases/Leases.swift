package import Logging
package import StellarCore
import StellarState
package import StellarSystem

/// Acquires and renews the leases that this node needs for replicas with `"availability": "once"`.
///
///     0           ½ term                ¾ term          term
///     confirmed ─ the process stops ─── is killed ───── other nodes may run it
///
/// A lease is renewed after a sixth of its term. The margins allow for requests in flight, slow shutdowns and clock
/// drift.
package actor Leases {
    private struct Lease {
        var term: Duration
        /// When this node sent the most recent lease request that a majority granted. The lease's term counts from this time.
        var confirmed: MonotonicTime
        /// The lease duration to request at the next renewal. It differs from `term` after a deploy changes the service's lease
        /// term.
        var wanted: Duration

        init(term: Duration, confirmed: MonotonicTime) {
            (self.term, self.confirmed, wanted) = (term, confirmed, term)
        }
    }

    /// A lease that could not be renewed in time.
    package struct Loss: Sendable {
        package var slot: ContainerID
        /// The time by which the replica's process must be gone.
        var deadline: ContinuousClock.Instant
    }

    private static let period = Duration.seconds(1)
    /// How long `acquire` waits for another node to release a lease. After a timeout, the next periodic resync tries again.
    private static let timeout = Duration.seconds(10)

    private let own: String
    private let table: LeaseTable
    private let others: any LeaseBackend
    private let nodes: @Sendable () -> Set<String>
    private let clock: HostClock
    private let renewals: Controller
    private var leases: [ContainerID: Lease] = [:] {
        didSet { if oldValue.isEmpty { scheduleRenewal() } }
    }
    /// Replicas that cannot start yet, because a majority of the nodes has not granted their lease.
    package private(set) var waiting: Set<ContainerID> = []
    /// Whether a lease could not be acquired because too few nodes responded, and that has not changed since.
    private var lacksQuorum = false

    /// - Parameters:
    ///   - own: The name of this node.
    ///   - nodes: All nodes of the cluster, including those that are down.
    package init(
        own: String,
        table: LeaseTable,
        others: any LeaseBackend,
        nodes: @escaping @Sendable () -> Set<String>,
        clock: HostClock = .system,
        logger: Logger
    ) {
        self.own = own
        self.table = table
        self.others = others
        self.nodes = nodes
        self.clock = clock
        renewals = Controller(failure: "cannot renew leases", clock: clock, logger: logger)
    }

    /// Waits until this node holds the lease on a replica.
    ///
    /// - Throws: Unavailable if the lease cannot be acquired.
    func acquire(_ slot: ContainerID, term: Duration) async throws {
        leases[slot]?.wanted = term
        if let lease = leases[slot], clock.monotonic - lease.confirmed < lease.term / 2 { return }
        waiting.insert(slot)
        defer { waiting.remove(slot) }
        let end = clock.now + Self.timeout
        while true {
            let sent = clock.monotonic
            let vote = await ask([LeaseClaim(slot: slot, term: term)])
            // If the daemon was paused during the vote, the lease may already be too old to use.
            if vote.isGranted(slot), clock.monotonic - sent < term / 2 {
                leases[slot] = Lease(term: term, confirmed: sent)
                return
            }
            // The lease was not acquired. Release the grants that some nodes did give, so that a competing node can get a
            // majority.
            _ = await ask([LeaseClaim(slot: slot, term: .zero)])
            lacksQuorum = !vote.isQuorate
            guard vote.isQuorate, clock.now < end else { throw StellarError(.unavailable, vote.objection(to: slot)) }
            // Stagger the retries, so that competing nodes do not collide again.
            let rank = vote.nodes.sorted().firstIndex(of: own) ?? 0
            try await clock.sleep(for: .milliseconds(200 + 50 * (rank % 16)))
        }
    }

    /// Says why this node cannot get leases although gossip reaches a majority; nil if that is not so. The other nodes see
    /// nothing wrong with such a node, so it has to ask them to take its replicas.
    func problem() async -> String? {
        guard lacksQuorum else { return nil }
        let vote = await ask([])
        lacksQuorum = !vote.isQuorate
        let live = vote.nodes.intersection(await others.livePeers() + [own])
        guard lacksQuorum, live.count * 2 > vote.nodes.count else { return nil }
        let silent = live.subtracting(vote.responses.keys).sorted().prefix(3).joined(separator: ", ")
        return "it cannot reach the API port of \(silent); check the firewalls between the nodes"
    }

    package func has(_ slot: ContainerID) -> Bool { leases[slot] != nil }

    /// Checks that the lease is still valid just before the process starts, because the preceding steps can be slow.
    ///
    /// - Throws: Unavailable if the lease has expired.
    package func check(_ slot: ContainerID) throws {
        guard let lease = leases[slot], clock.monotonic - lease.confirmed < lease.term / 2 else {
            throw StellarError(
                .unavailable,
                "\(slot) may run on only one node, and its lease expired before it started"
            )
        }
    }

    /// Keeps renewing the lease of a replica that is already running, for example one that was started before a daemon restart.
    package func resume(_ slot: ContainerID, term: Duration) {
        leases[slot]?.wanted = term
        guard leases[slot] == nil else { return }
        hold(slot, until: table.grant(of: slot, to: own) ?? clock.monotonic, term: term)
    }

    /// Records that this node holds the replica's lease up to the time `until`, but for no longer than `term` from now.
    ///
    /// The cap is needed when the term was reduced. The next renewal may shorten the other nodes' grants even if their
    /// responses are lost, so this node must rely only on the shorter term from now on, also after a restart.
    private func hold(_ slot: ContainerID, until: MonotonicTime, term: Duration) {
        let now = clock.monotonic
        var rest = until - now
        if rest > term {
            // Treat a fifth of the term as already used, so that the lease is due for renewal immediately.
            rest = term * 4 / 5
            _ = table.claim([LeaseClaim(slot: slot, term: rest, isHeld: true)], by: own, sent: now)
        }
        leases[slot] = Lease(term: term, confirmed: now + (rest - term))
    }

    /// Releases the lease after the replica has been removed from this node.
    package func release(_ slot: ContainerID) async {
        guard leases.removeValue(forKey: slot) != nil else { return }
        _ = await ask([LeaseClaim(slot: slot, term: .zero)])
    }

    /// Renews the leases until cancelled.
    ///
    /// - Parameter lost: Called for each lease that could not be renewed in time. The callback must stop the replica.
    package func run(lost: @escaping @Sendable (Loss) async -> Void) async {
        await renewals.run(waitsFirst: true) {
            for loss in await renew() { await lost(loss) }
            await scheduleRenewal()
        }
    }

    /// Schedules the next renewal check, unless this node holds no leases and so has nothing to renew.
    private func scheduleRenewal() {
        if !leases.isEmpty { renewals.wake(after: Self.period) }
    }

    private func renew() async -> [Loss] {
        for (slot, lease) in leases where lease.wanted < lease.term {
            hold(slot, until: lease.confirmed + lease.term, term: lease.wanted)
        }
        let sent = clock.monotonic
        let due = leases.filter { sent - $1.confirmed >= $1.term / 6 || $1.wanted != $1.term }
        guard !due.isEmpty else { return [] }
        let vote = await ask(
            due.map { slot, lease in
                LeaseClaim(slot: slot, term: lease.wanted, isHeld: sent - lease.confirmed < lease.term / 2)
            }
        )
        var lost: [Loss] = []
        for (slot, lease) in due where leases[slot]?.confirmed == lease.confirmed {
            if vote.isGranted(slot) {
                leases[slot]?.confirmed = sent
                leases[slot]?.term = lease.wanted
            } else if clock.monotonic - lease.confirmed >= lease.term / 2 {
                leases[slot] = nil
                // Read `now` first, so that a pause between the two clock reads cannot move the deadline later.
                let now = clock.now
                let rest = lease.term * 3 / 4 - (clock.monotonic - lease.confirmed)
                lost.append(Loss(slot: slot, deadline: now + max(rest, .zero)))
            }
        }
        return lost
    }

    /// Handles another node's lease request and returns the refusals.
    package func grant(_ claims: [LeaseClaim], to node: String, sent: MonotonicTime) -> [ContainerID: String] {
        table.claim(claims, by: node, sent: sent)
    }

    private func ask(_ claims: [LeaseClaim]) async -> LeaseVote {
        let sent = clock.monotonic
        var vote = LeaseVote(nodes: nodes().union([own]), responses: await others.claim(claims, sent: sent))
        vote.responses[own] = [:]
        // Record a lease in this node's own table only if a majority granted it. After a daemon restart, `resume` treats an
        // entry in that table as proof that this node holds the lease.
        let agreed = claims.filter { $0.term <= .zero || vote.isGranted($0.slot) }
        vote.responses[own] = table.claim(agreed, by: own, sent: sent)
        return vote
    }
}
