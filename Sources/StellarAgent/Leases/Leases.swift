package import Logging
package import StellarCore
import StellarState
package import StellarSystem

/// The leases of this node: a slot that must never run twice runs here only with one.
///
///     0           ½ term                ¾ term          term
///     confirmed ─ its process stops ─── is killed ───── others may run it
///
/// All nodes are asked again before a sixth of the term is over. The distances are for requests under way, a slow stop, and clocks
/// that go at different speeds.
package actor Leases {
    private struct Lease {
        var term: Duration
        /// When the last request was sent that more than half of all nodes granted.
        var confirmed: MonotonicTime
        /// The term of the next request: the service may have changed.
        var wanted: Duration

        init(term: Duration, confirmed: MonotonicTime) {
            (self.term, self.confirmed, wanted) = (term, confirmed, term)
        }
    }

    /// A slot whose lease is over.
    package struct Loss: Sendable {
        package var slot: ContainerID
        /// When its process has to be gone.
        var deadline: ContinuousClock.Instant
    }

    private static let period = Duration.seconds(1)
    /// How long a slot waits for another node to give it back. A pass tries again.
    private static let timeout = Duration.seconds(10)

    private let own: String
    private let book: LeaseTable
    private let others: any LeasePort
    private let nodes: @Sendable () -> Set<String>
    private let clock: HostClock
    private let renewals: Controller
    private var leases: [ContainerID: Lease] = [:] {
        didSet { if oldValue.isEmpty { scheduleRenewal() } }
    }
    /// Slots that wait for a lease, and so have no process.
    package private(set) var waiting: Set<ContainerID> = []

    /// - Parameters:
    ///   - own: The name of this node.
    ///   - nodes: All nodes of the cluster, also those that are gone.
    package init(
        own: String,
        book: LeaseTable,
        others: any LeasePort,
        nodes: @escaping @Sendable () -> Set<String>,
        clock: HostClock = .system,
        logger: Logger
    ) {
        self.own = own
        self.book = book
        self.others = others
        self.nodes = nodes
        self.clock = clock
        renewals = Controller(failure: "cannot renew leases", clock: clock, logger: logger)
    }

    /// Returns when this node may run a slot.
    ///
    /// - Throws: Unavailable where it may not.
    func acquire(_ slot: ContainerID, term: Duration) async throws {
        leases[slot]?.wanted = term
        if let lease = leases[slot], clock.monotonic - lease.confirmed < lease.term / 2 { return }
        waiting.insert(slot)
        defer { waiting.remove(slot) }
        let end = clock.now + Self.timeout
        while true {
            let sent = clock.monotonic
            let vote = await ask([LeaseClaim(slot: slot, term: term)])
            // A process that was stopped in between has a lease that is over.
            if vote.isGranted(slot), clock.monotonic - sent < term / 2 {
                leases[slot] = Lease(term: term, confirmed: sent)
                return
            }
            // Others may have more luck.
            _ = await ask([LeaseClaim(slot: slot, term: .zero)])
            guard vote.isQuorate, clock.now < end else { throw Cause(.unavailable, vote.objection(to: slot)) }
            // Two nodes that want it at the same moment do not ask again at the same moment.
            let rank = vote.nodes.sorted().firstIndex(of: own) ?? 0
            try await clock.sleep(for: .milliseconds(200 + 50 * (rank % 16)))
        }
    }

    package func has(_ slot: ContainerID) -> Bool { leases[slot] != nil }

    /// The last check before a slot's process starts: what came before may have taken long.
    ///
    /// - Throws: Unavailable where its lease is over.
    package func check(_ slot: ContainerID) throws {
        guard let lease = leases[slot], clock.monotonic - lease.confirmed < lease.term / 2 else {
            throw Cause(.unavailable, "\(slot) may run on one node only, and its lease ended before it started")
        }
    }

    /// A slot runs, perhaps since before the daemon started.
    package func resume(_ slot: ContainerID, term: Duration) {
        leases[slot]?.wanted = term
        guard leases[slot] == nil else { return }
        hold(slot, until: book.grant(of: slot, to: own) ?? clock.monotonic, term: term)
    }

    /// Keeps what is left of a lease, at most for this term.
    ///
    /// The next request may shorten the grants of other nodes without a response. So this node relies on no more from now on, also
    /// after a restart.
    private func hold(_ slot: ContainerID, until: MonotonicTime, term: Duration) {
        let now = clock.monotonic
        var rest = until - now
        if rest > term {
            // The next request is due at once.
            rest = term * 4 / 5
            _ = book.claim([LeaseClaim(slot: slot, term: rest, isHeld: true)], by: own, sent: now)
        }
        leases[slot] = Lease(term: term, confirmed: now + (rest - term))
    }

    /// Nothing of a slot is here any more.
    package func release(_ slot: ContainerID) async {
        guard leases.removeValue(forKey: slot) != nil else { return }
        _ = await ask([LeaseClaim(slot: slot, term: .zero)])
    }

    /// Keeps the leases until cancelled.
    ///
    /// - Parameter lost: ends the process of a slot.
    package func run(lost: @escaping @Sendable (Loss) async -> Void) async {
        await renewals.run(waitsFirst: true) {
            for loss in await renew() { await lost(loss) }
            await scheduleRenewal()
        }
    }

    /// A node without leases needs no timer.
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
                // Read before the rest is: a pause between the two must not make the deadline later.
                let now = clock.now
                let rest = lease.term * 3 / 4 - (clock.monotonic - lease.confirmed)
                lost.append(Loss(slot: slot, deadline: now + max(rest, .zero)))
            }
        }
        return lost
    }

    /// Answers another node.
    package func grant(_ claims: [LeaseClaim], to node: String, sent: MonotonicTime) -> [ContainerID: String] {
        book.claim(claims, by: node, sent: sent)
    }

    private func ask(_ claims: [LeaseClaim]) async -> LeaseVote {
        let sent = clock.monotonic
        var vote = LeaseVote(nodes: nodes().union([own]), responses: await others.claim(claims, sent: sent))
        vote.responses[own] = [:]
        // After a restart of the daemon its own grant counts as that of most nodes. So it only grants itself what they grant.
        let agreed = claims.filter { $0.term <= .zero || vote.isGranted($0.slot) }
        vote.responses[own] = book.claim(agreed, by: own, sent: sent)
        return vote
    }
}
