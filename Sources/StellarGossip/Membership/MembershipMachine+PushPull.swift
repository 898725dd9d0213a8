import StellarInvariants

/// Push/pull: a full state exchange with one other node, used to join a cluster and to repair missed updates.
extension MembershipMachine {
    mutating func startPushPull(using random: inout some RandomNumberGenerator) {
        let partner = pushPullPartner.flatMap { slotOfName[$0] }.flatMap { self[$0].state == .alive ? [$0] : nil }
        pushPullPartner = nil
        let peers =
            partner ?? pick(1, using: &random) { $0.state == .alive && $0.name != name && !isLinkMetered(to: $0.name) }
        for slot in peers { effects.append(.pushPull(with: self[slot].endpoint)) }
    }

    /// The number of extra push/pulls after a node first finds peers: one within a probe interval, and one within two
    /// more.
    ///
    /// When many nodes join together, each can miss a few announcements, which the regular push/pull would repair only
    /// up to a minute later. The first extra exchange covers simultaneous joins, and the second covers joins a few
    /// seconds apart.
    static let earlyPushPulls = 2

    mutating func schedulePushPullsSoon(now: GossipTime, using random: inout some RandomNumberGenerator) {
        earlyPushPullsLeft = Self.earlyPushPulls
        needsComparison = false
        nextPushPull = min(nextPushPull, now + pushPullDelay(using: &random))
    }

    mutating func pushPullDelay(using random: inout some RandomNumberGenerator) -> Duration {
        guard earlyPushPullsLeft > 0 else {
            return Formulas.pushPullInterval(configuration.pushPullInterval, nodes: presentCount)
        }
        let longest = configuration.probeInterval.nanoseconds * (earlyPushPullsLeft == Self.earlyPushPulls ? 1 : 2)
        earlyPushPullsLeft -= 1
        // Random, or nodes that joined together would all start their push/pulls together.
        return .nanoseconds(Int64.random(in: (longest / 2)...max(longest, 0), using: &random))
    }

    /// Returns the state to send in a push/pull. Call this before merging the peer's state.
    package func localState(isJoin: Bool) -> PushPull {
        let nodes = order.compactMap { slots[$0] }.map { member in
            PushPullNode(
                name: member.name,
                address: member.address,
                port: member.port,
                metadata: member.metadata,
                incarnation: member.incarnation,
                state: member.state,
                versions: member.versions
            )
        }
        return PushPull(nodes: nodes, isJoin: isJoin)
    }

    /// Why a peer's state cannot be merged.
    package enum MergeError: Error, Sendable, Hashable, CustomStringConvertible {
        /// A node speaks a version that another does not understand.
        case versions(node: String, speaks: UInt8, understood: ClosedRange<UInt8>)
        /// The nodes have no common version.
        case noCommonVersion

        package var description: String {
            switch self {
            case .versions(let node, let speaks, let understood):
                "\(node) uses protocol version \(speaks); the cluster supports only "
                    + "\(understood.lowerBound) to \(understood.upperBound)"
            case .noCommonVersion: "the nodes have no protocol version in common"
            }
        }
    }

    /// Merges a peer's state. Nodes that the peer reports as dead are only suspected, so that they can refute it.
    ///
    /// - Throws: ``MergeError`` if the protocol versions are incompatible. Nothing is merged in that case.
    package mutating func merge(
        _ remote: PushPull,
        now: GossipTime,
        using random: inout some RandomNumberGenerator
    ) throws(MergeError) {
        defer { invariant(checkInvariants() && checkTables()) }
        noticeSleep(now: now, using: &random)
        try checkVersions(remote.nodes)
        for node in remote.nodes {
            switch node.state {
            case .alive:
                let claim = Alive(
                    node: node.name,
                    incarnation: node.incarnation,
                    address: node.address,
                    port: node.port,
                    metadata: node.metadata,
                    versions: node.versions
                )
                receive(claim, now: now, using: &random)
            case .left:
                receive(Dead(node: node.name, incarnation: node.incarnation, from: node.name), now: now)
            case .suspect, .dead:
                receive(Suspect(node: node.name, incarnation: node.incarnation, from: name), now: now)
            }
        }
    }

    /// Checks that every live node in both states supports the protocol version that each of the others uses.
    private func checkVersions(_ remote: [PushPullNode]) throws(MergeError) {
        var all: [(String, ProtocolVersions)] = remote.compactMap { node in
            guard node.state == .alive, let versions = node.versions else { return nil }
            return (node.name, versions)
        }
        for slot in order {
            if let member = slots[slot], member.state == .alive { all.append((member.name, member.versions)) }
        }
        let minimum = all.map(\.1.minimum).max() ?? 1
        let maximum = all.map(\.1.maximum).min() ?? 1
        guard minimum <= maximum else { throw .noCommonVersion }
        for (name, versions) in all where !(minimum...maximum).contains(versions.current) {
            throw .versions(node: name, speaks: versions.current, understood: minimum...maximum)
        }
    }
}
