import StellarInvariants
import StellarSystem

/// Resends local writes to the nodes that gossip missed.
///
/// Gossip sends a message to a few random nodes a few times and then drops it. Even without packet loss, about one
/// write in a hundred misses one of thirty nodes. The watermarks tell the origin which nodes those are, and it resends
/// the write to a few of them per round until they acknowledge it.
extension StoreMachine {
    /// Local writes that are waiting for acknowledgements.
    struct Watched: Sendable {
        /// The stamp of the last of these writes.
        var upTo: StoreStamp
        /// When the next round is due.
        var at: MonotonicTime
        /// The number of completed rounds.
        var rounds = 0
    }

    /// A broadcast message with local writes.
    struct RecentRun: Sendable {
        var previous: StoreStamp
        var upTo: StoreStamp
        var message: [UInt8]
    }

    /// The number of nodes per round. A node that lacks more than the recent runs starts an exchange, and this node can
    /// serve only a few at once.
    private static let maximumResends = 4
    /// The number of rounds per write. After that, more resends are unlikely to help, and probes detect the difference.
    static let maximumRounds = 8
    /// The number of messages kept for resending.
    private static let maximumRecentRuns = 8

    /// Starts waiting for acknowledgements of local writes.
    mutating func watchArrival(now: StoreTime) {
        guard !alive.isEmpty else { return }
        // Writes made before the first round are covered by the following round.
        if let watched, watched.rounds == 0 { return }
        watched = Watched(upTo: ownStamp, at: now.monotonic + configuration.resendAfter)
    }

    mutating func remember(_ run: StoreRun, _ message: [UInt8]) {
        recent.append(RecentRun(previous: run.previous, upTo: run.upTo, message: message))
        if recent.count > Self.maximumRecentRuns { recent.removeFirst() }
        invariant(areRecentRunsInOrder, "own writes went out in another order than they were made in")
    }

    mutating func resend(now: StoreTime, using random: inout some RandomNumberGenerator) {
        guard var watched, watched.at <= now.monotonic else { return }
        let behind = alive.filter { (known[$0]?[name] ?? .zero) < watched.upTo }
        let shuffled = behind.shuffled(using: &random)
        let proven = shuffled.filter(hasStore)
        for node in (proven + shuffled.filter { !hasStore($0) }).prefix(Self.maximumResends) { resend(to: node) }
        watched.at = now.monotonic + configuration.resendAfter
        watched.rounds += 1
        if watched.upTo < ownStamp {
            self.watched = Watched(upTo: ownStamp, at: watched.at)
        } else if behind.isEmpty || watched.rounds == Self.maximumRounds {
            self.watched = nil
            recent = []
        } else {
            self.watched = watched
        }
    }

    /// Sends the missing runs if they are still buffered, plus a notice that makes the node acknowledge or start an
    /// exchange.
    private mutating func resend(to node: String) {
        counters.resent += 1
        let reached = known[node]?[name] ?? .zero
        let missing = recent.drop { $0.upTo <= reached }
        if let first = missing.first, first.previous <= reached {
            for run in missing { effects.append(.send(run.message, to: node)) }
        }
        let notice = StoreMessage.notice(holder: name, VersionVector([name: ownStamp]))
        effects.append(.send(notice.encoded(), to: node))
    }
}
