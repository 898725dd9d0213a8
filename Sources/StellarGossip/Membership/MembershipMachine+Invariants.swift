import StellarInvariants

/// Invariants, which tests and debug builds check.
///
/// ``checkInvariants()`` runs after every event and compares only a few counts. ``checkTables()`` scans every member
/// and queued message, so it runs only after a push/pull and at the start of a probe round.
extension MembershipMachine {
    /// Asserts the cheap invariants, after each event.
    ///
    /// - Returns: Always `true`, so that the call can be wrapped in `assert` and omitted from release builds.
    func checkInvariants() -> Bool {
        // A member missing from the probe order would never be detected as dead.
        invariant(order.count == slotOfName.count, "the round of probes has not each member once")
        invariant(slots.count == order.count + freeSlots.count, "a slot is lost")
        invariant(probeIndex <= order.count, "the round of probes ended without a new one")
        // The time-outs and the number of transmissions grow with this count.
        invariant((0...order.count).contains(presentCount), "the count of present members is wrong")
        // A node that suspected itself would gossip its own death.
        invariant(ownState == (isLeaving ? .left : .alive), "this node is \(ownState) in its own view")
        if let probe {
            // Otherwise the machine would wait for a time that has no handler.
            invariant(probe.indirect <= probe.end, "the indirect pings come after the end of the probe")
            // More nacks than helpers would lower the awareness score of a node that is slow.
            invariant(probe.evidence.nacks <= probe.evidence.expectedNacks, "a nack without a helper was counted")
        }
        // Only the first relay sets the deadline, so a finished relay at the front would block the others' timers.
        invariant(relayOrder.count == relays.count, "\(relays.count) relays wait, \(relayOrder.count) have a timer")
        invariant(relayOrder.first.map { relays[$0] != nil } ?? true, "the next timer is for a relay that has ended")
        // Untrusted requests must not exhaust memory.
        invariant(relays.count <= Self.maximumRelays, "\(relays.count) relays")
        invariant(contested.count <= Self.maximumContests, "\(contested.count) contests")
        // A candidate without a timer would never be admitted or removed.
        invariant(
            candidates.count == candidateOrder.count,
            "\(candidates.count) candidates, \(candidateOrder.count) timers"
        )
        invariant(candidates.count == candidateNames.count && candidates.count <= Self.maximumCandidates)
        for (slot, contest) in contested {
            // Otherwise the newcomer would get the name of another node.
            invariant(slots[slot]?.name == contest.claim.node, "a contest is about a forgotten member")
        }
        return queue.checkInvariants() && userQueue.checkInvariants()
    }

    /// Asserts the invariants of each member and each queued message.
    func checkTables() -> Bool {
        var present = 0
        var seen = [Bool](repeating: false, count: slots.count)
        for slot in order {
            guard let member = slots[slot] else {
                invariantFailure("the free slot \(slot) is in the round of probes")
                continue
            }
            // A slot that comes twice hides that another one is missing.
            invariant(!seen[slot], "\(member.name) is in the round of probes twice")
            seen[slot] = true
            invariant(slotOfName[member.name] == slot, "\(member.name) is found under another slot")
            if member.isPresent { present += 1 }
            // A stale suspicion would cause a false death, and a suspect without a suspicion would never time out.
            let isSuspect = member.state == .suspect
            invariant((member.suspicion != nil) == isSuspect, "\(member.name) has no suspicion, or a stale one")
            if let suspicion = member.suspicion {
                // Otherwise its end would pass without a timer.
                invariant(nextSuspicion.map { $0 <= suspicion.deadline } ?? false, "no timer runs for \(member.name)")
            }
        }
        invariant(present == presentCount, "\(present) members are present, not \(presentCount)")
        return queue.checkTiers() && userQueue.checkTiers()
    }
}
