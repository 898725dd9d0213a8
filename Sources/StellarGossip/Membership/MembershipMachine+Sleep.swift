/// Recovery after the process was paused or the host was suspended.
///
/// A suspended node receives nothing, so missing responses say nothing about its peers. On resume it restarts all
/// timers and runs a push/pull to catch up on missed messages, including refutations. memberlist has no such handling:
/// it suspects the node it last probed and declares suspected nodes dead.
extension MembershipMachine {
    /// The maximum timer delay that is not treated as a suspend. After a shorter delay, messages are still in the
    /// socket buffer and are read before any node is suspected.
    private var allowedLateness: Duration { configuration.probeInterval }

    /// Restarts all timers if this node was suspended. Runs before each event is handled.
    mutating func noticeSleep(now: GossipTime, using random: inout some RandomNumberGenerator) {
        let lateness = now - firmDeadline
        guard lateness > allowedLateness else { return }
        counters.sleeps += 1
        effects.append(.event(.slept(lateness)))
        restartSuspicions(now: now)
        restartContests(now: now)
        restartCandidates(now: now)
        // The nodes that requested the indirect pings have long stopped waiting.
        relays = [:]
        relayOrder = []
        inquiry = nil
        overdueProbe = nil
        nextProbe = now
        nextGossip = now
        nextPushPull = now
        needsComparison = false
        if let current = probe {
            probe = nil
            if slots[current.slot]?.name == current.name { startProbe(of: current.slot, now: now) }
        }
    }

    private mutating func restartSuspicions(now: GossipTime) {
        nextSuspicion = nil
        for slot in order {
            guard var suspicion = self[slot].suspicion else { continue }
            suspicion.restart(now: now)
            self[slot].suspicion = suspicion
            expectSuspicion(suspicion.deadline)
        }
    }
}
