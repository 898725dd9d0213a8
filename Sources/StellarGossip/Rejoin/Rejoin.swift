import StellarInvariants
import StellarSystem

/// A state machine that schedules reconnection attempts to configured peers and former members.
///
/// memberlist forgets a dead node after 30 seconds, so a longer network partition never heals by itself. This machine
/// retries indefinitely. It heals partitions of any length and lets nodes find each other after a full cluster restart.
///
/// ## Design
/// The machine is a value type and performs no I/O. The caller supplies the time, randomness, attempt results and
/// membership changes. Call ``takeAttempts(now:)`` at ``deadline`` to get the attempts to start.
package struct Rejoin: Sendable {
    /// An attempt to reach a peer. Report its result by calling `ended`.
    package struct Attempt: Sendable, Hashable {
        package var target: Target.Key
        package var address: PeerAddress
    }

    /// The reconnection state of one peer.
    package struct Target: Sendable, Hashable {
        package enum Key: Sendable, Hashable {
            case declared(PeerAddress)
            /// A node, by its name.
            case known(String)
        }

        package let key: Key
        package var address: PeerAddress
        /// The endpoints that the address resolved to in the last attempt.
        package var endpoints: [GossipEndpoint] = []
        /// Whether the address belongs to a live member or to this node.
        package var isReached = false
        package var isRunning = false
        /// Failed attempts since it was last reached, or since the search started.
        package var failures = 0
        package var attempts = 0
        package var lastAttempt: GossipTime?
        package var lastSuccess: GossipTime?
        package var lastError: String?
        /// The time of the next attempt; nil if none is planned.
        package var next: GossipTime?
    }

    /// A node that is or was a member.
    package struct Known: Sendable, Hashable {
        package var endpoint: GossipEndpoint
        package var metadata: [UInt8]
        package var state: NodeState
        /// When it entered this state.
        package var since: GossipTime
        /// When it was last seen alive; meaningless while it is alive.
        package var lastSeen: GossipTime
    }

    /// The result of an attempt.
    package enum Outcome: Sendable, Hashable {
        /// The name was resolved, and a live member, or this node itself, is at one of the addresses.
        case isMember([GossipEndpoint])
        /// A peer responded.
        case answered([GossipEndpoint])
        case failed([GossipEndpoint], String)
    }

    let configuration: RejoinConfiguration
    private let ownName: String
    /// Whether this node pays for its traffic.
    package var isMetered = false
    package private(set) var targets: [Target.Key: Target] = [:]
    /// The targets in insertion order, which breaks ties between attempts that are due together.
    package private(set) var order: [Target.Key] = []
    package private(set) var known: [String: Known] = [:]
    private var running = 0
    /// The earliest start of the next attempt. See ``RejoinConfiguration/spacing``.
    private var pause: GossipTime
    private let declared: [Target.Key]
    /// When to call ``takeAttempts(now:)``; nil while it has nothing to return.
    package private(set) var deadline: GossipTime?
    /// Incremented whenever the peer list needs to be saved.
    private(set) var version = 0

    package init(name: String, declared: [PeerAddress], configuration: RejoinConfiguration, now: GossipTime) {
        ownName = name
        self.configuration = configuration
        self.declared = declared.map { .declared($0) }
        pause = now
        for address in declared { add(.declared(address), address, next: now) }
        invariant(checkInvariants())
    }

    private mutating func add(_ key: Target.Key, _ address: PeerAddress, next: GossipTime?) {
        guard targets[key] == nil else { return }
        targets[key] = Target(key: key, address: address, next: next)
        order.append(key)
        if let next { expect(next) }
    }

    private mutating func removeTarget(_ key: Target.Key) {
        guard let target = targets.removeValue(forKey: key) else { return }
        if target.isRunning { running -= 1 }
        order.removeAll { $0 == key }
        findDeadline()
    }

    // MARK: Attempts

    /// Computes the deadline from all targets, after one became later or was removed. For a new time ``expect(_:)``
    /// suffices.
    private mutating func findDeadline() {
        deadline = nil
        for target in targets.values where !target.isRunning {
            if let next = target.next { expect(next) }
        }
    }

    private mutating func expect(_ next: GossipTime) {
        guard running < configuration.maximumAttempts else { return }
        deadline = max(pause, deadline.map { min($0, next) } ?? next)
    }

    /// Returns the attempts to start now.
    package mutating func takeAttempts(now: GossipTime) -> [Attempt] {
        guard let deadline, now >= deadline else { return [] }
        // The target that has waited longest comes first, so that repeated attempts do not delay the first attempts of
        // others.
        let waiting = order.compactMap { targets[$0] }
            .filter { !$0.isRunning && $0.next.map { now >= $0 } ?? false }
            .sorted { ($0.next ?? now) < ($1.next ?? now) }
        var due: [Attempt] = []
        for var target in waiting.prefix(configuration.maximumAttempts - running) {
            target.isRunning = true
            target.attempts += 1
            target.lastAttempt = now
            targets[target.key] = target
            due.append(Attempt(target: target.key, address: target.address))
        }
        running += due.count
        pause = now + configuration.spacing * due.count
        findDeadline()
        invariant(checkInvariants())
        return due
    }

    /// Records the result of an attempt. The result is ignored if the target has since been forgotten.
    package mutating func ended(
        _ attempt: Attempt,
        _ outcome: Outcome,
        now: GossipTime,
        using random: inout some RandomNumberGenerator
    ) {
        guard var target = targets[attempt.target], target.isRunning else { return }
        target.isRunning = false
        running -= 1
        switch outcome {
        case .isMember(let endpoints):
            target.endpoints = endpoints
            target.isReached = true
            target.lastError = nil
        case .answered(let endpoints):
            target.endpoints = endpoints
            target.lastSuccess = now
            target.lastError = nil
            target.isReached = known.values.contains { node in
                node.state == .alive && endpoints.contains { $0.isSame(as: node.endpoint) }
            }
        case .failed(let endpoints, let reason):
            if !endpoints.isEmpty { target.endpoints = endpoints }
            target.isReached = false
            target.lastError = reason
        }
        if case .known(let name) = attempt.target {
            // Keep retrying until the node is a live member again, even if some peer responded at its address.
            target.isReached = isPresent(name)
            target.failures += 1
            // It may have left while the attempt ran.
            let isSought = !target.isReached && known[name]?.state != .left
            target.next = isSought ? now + delay(target.failures, using: &random) : nil
        } else if case .failed = outcome {
            target.failures += 1
            target.next = now + delay(target.failures, using: &random)
        } else {
            // A DNS name or NAT address may later lead to a different node, so keep checking at the slowest rate.
            target.failures = 0
            target.next = now + configuration.longestDelay
        }
        targets[attempt.target] = target
        // The finished attempt may also allow a waiting one to start.
        findDeadline()
        invariant(checkInvariants())
    }

    /// The delay before the next attempt: `first × factor ^ (failures - 1)`, up to the longest, less the jitter.
    private func delay(_ failures: Int, using random: inout some RandomNumberGenerator) -> Duration {
        let longest = isMetered ? configuration.longestMeteredDelay : configuration.longestDelay
        return Backoff(from: configuration.firstDelay, to: longest, factor: Double(configuration.factor))
            .delay(failures: failures)
            * (1 - Double.random(in: 0...1, using: &random) * configuration.jitter)
    }

    private func isPresent(_ name: String) -> Bool {
        known[name].map { $0.state == .alive || $0.state == .suspect } ?? false
    }

    // MARK: Members

    /// Records that a node joined, or that its address or metadata changed.
    package mutating func saw(_ member: Member) {
        guard member.name != ownName else { return }
        defer { invariant(checkInvariants()) }
        let before = known[member.name]
        let node = Known(
            endpoint: member.endpoint,
            metadata: member.metadata,
            state: .alive,
            since: member.since,
            lastSeen: member.since
        )
        guard before != nil || makeRoom() else { return }
        known[member.name] = node
        let key = Target.Key.known(member.name)
        let address = PeerAddress(member.endpoint)
        add(key, address, next: nil)
        if var target = targets[key] {
            target.address = address
            target.endpoints = [member.endpoint]
            target.isReached = true
            target.failures = 0
            target.lastError = nil
            let wasAwaited = target.next != nil
            target.next = nil
            targets[key] = target
            if wasAwaited { findDeadline() }
        }
        for key in declared where targets[key]?.endpoints.contains(where: { $0.isSame(as: member.endpoint) }) ?? false {
            targets[key]?.isReached = true
            targets[key]?.lastError = nil
        }
        if before?.endpoint != node.endpoint || before?.metadata != node.metadata || before?.state == .left {
            version += 1
        }
    }

    /// Records that a node died or left.
    package mutating func lost(_ member: Member, now: GossipTime, using random: inout some RandomNumberGenerator) {
        guard var node = known[member.name] else { return }
        node.state = member.state
        node.since = now
        node.lastSeen = member.lastSeen
        known[member.name] = node
        version += 1
        let next = member.state == .left ? nil : now + delay(1, using: &random)
        for key in order {
            guard var target = targets[key] else { continue }
            switch key {
            case .known(member.name):
                target.next = next
            case .declared where target.isReached && target.endpoints.contains { $0.isSame(as: member.endpoint) }:
                target.next = now + delay(1, using: &random)
            default:
                continue
            }
            target.isReached = false
            target.failures = 0
            targets[key] = target
        }
        findDeadline()
        invariant(checkInvariants())
    }

    /// Loads the saved peers and schedules an immediate attempt for each one that had not left.
    package mutating func load(_ peers: [KnownPeer], unixSeconds: Int64, now: GossipTime) {
        for peer in peers.prefix(configuration.maximumKnown) where peer.name != ownName && known[peer.name] == nil {
            // Clamped before the subtraction, which a damaged file could make overflow.
            let lastSeen = max(peer.lastSeen, unixSeconds - Self.oldest)
            let age = Duration.seconds(max(unixSeconds - lastSeen, 0))
            let seen = GossipTime(nanoseconds: now.nanoseconds &- age.nanoseconds)
            known[peer.name] = Known(
                endpoint: peer.endpoint,
                metadata: peer.metadata,
                state: peer.hasLeft ? .left : .dead,
                since: seen,
                lastSeen: seen
            )
            add(.known(peer.name), PeerAddress(peer.endpoint), next: peer.hasLeft ? nil : now)
        }
        invariant(checkInvariants())
    }

    /// The maximum age of a saved peer in seconds (100 years), in case the clock was never set.
    private static let oldest: Int64 = 100 * 365 * 86_400

    /// The peers to save, sorted by name.
    package func saved(unixSeconds: Int64, now: GossipTime) -> [KnownPeer] {
        known.sorted { $0.key < $1.key }.map { name, node in
            let age = isPresent(name) ? 0 : Int64((now - node.lastSeen).inSeconds)
            return KnownPeer(
                name: name,
                endpoint: node.endpoint,
                hasLeft: node.state == .left,
                lastSeen: unixSeconds - max(age, 0),
                metadata: node.metadata
            )
        }
    }

    /// Forgets a known node. Configured peer addresses are kept.
    ///
    /// - Returns: whether the node was known.
    @discardableResult
    package mutating func forget(_ name: String) -> Bool {
        guard known.removeValue(forKey: name) != nil else { return false }
        removeTarget(.known(name))
        version += 1
        invariant(checkInvariants())
        return true
    }

    /// Forgets nodes that left longer ago than ``RejoinConfiguration/leftRetention``.
    mutating func removeExpiredLeftNodes(now: GossipTime) {
        for (name, node) in known where node.state == .left && now - node.since > configuration.leftRetention {
            forget(name)
        }
    }

    /// Forgets a dead or left node if the limit is reached.
    ///
    /// - Returns: false if there is no room because all known nodes are alive.
    private mutating func makeRoom() -> Bool {
        guard known.count >= configuration.maximumKnown else { return true }
        // Evict nodes that left first, then the least recently seen. Names break ties deterministically.
        let oldest = known.filter { !isPresent($0.key) }.min { one, other in
            let (first, second) = (one.value, other.value)
            if (first.state == .left) != (second.state == .left) { return first.state == .left }
            if first.lastSeen != second.lastSeen { return first.lastSeen < second.lastSeen }
            return one.key < other.key
        }
        guard let oldest else { return false }
        forget(oldest.key)
        return true
    }

    // MARK: Invariants

    /// Asserts the machine's invariants by scanning all targets.
    ///
    /// - Returns: Always `true`, so that the call can be wrapped in `assert` and omitted from release builds.
    private func checkInvariants() -> Bool {
        // Each known node is searched exactly when it is not alive, so it needs exactly one target.
        invariant(order.count == targets.count, "a target has no place in the order")
        invariant(
            targets.count == known.count + Set(declared).count,
            "a known node has no target, or a forgotten one has"
        )
        // Peers announced by untrusted hosts must not exhaust memory or disk space.
        invariant(known.count <= max(configuration.maximumKnown, 0), "too many known nodes")
        var (runningTargets, earliest) = (0, GossipTime?.none)
        for (key, target) in targets {
            if target.isRunning { runningTargets += 1 }
            if !target.isRunning, let next = target.next { earliest = earliest.map { min($0, next) } ?? next }
            guard case .known(let name) = key else { continue }
            invariant(known[name] != nil, "\(name) is searched, but not known")
            invariant(target.isReached == isPresent(name), "\(name) is reached, and not alive, or the other way round")
            // Attempts to reach an alive or a left node would never end.
            let mayHaveNext = !isPresent(name) && known[name]?.state != .left
            invariant(target.next == nil || mayHaveNext, "an attempt for \(name) is planned, which is alive or left")
            // Without a scheduled attempt, a dead node would stay lost and a partition would never heal.
            invariant(target.next != nil || target.isRunning || !mayHaveNext, "no attempt for \(name) is planned")
        }
        // A leak in the running count would eventually block all attempts.
        invariant(running == runningTargets && running <= configuration.maximumAttempts, "attempts are miscounted")
        // A missed deadline would stop the search silently.
        let expected = running < configuration.maximumAttempts ? earliest.map { max(pause, $0) } : nil
        invariant(deadline == expected, "the deadline is not that of the next attempt")
        return true
    }
}

extension GossipEndpoint {
    /// Whether both are the same socket, in any form of the address.
    func isSame(as other: GossipEndpoint) -> Bool { port == other.port && address.isSameHost(as: other.address) }
}
