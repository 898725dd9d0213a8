package import StellarCore
package import StellarSystem

/// Which node may run which slot, as one node has granted it: to one at a time.
///
/// A node runs a slot that must never run twice only while more than half of all nodes have granted it. Two such majorities have a
/// node in common, and that one does not grant it twice.
package struct LeaseGrants: Sendable, Hashable {
    package struct Grant: Sendable, Hashable {
        package var holder: String
        package var until: MonotonicTime
        /// When its holder asked for it, by its own clock.
        package var sent: MonotonicTime
    }

    /// More than all slots of a large cluster; a grant is some hundred bytes.
    package static let maximum = 20_000
    /// No longer than a node may be gone before others run its replicas.
    private static let longestTerm = Duration.seconds(86_400)

    package private(set) var grants: [ContainerID: Grant] = [:]
    /// Nothing is known of what it granted before.
    private var memory: MonotonicTime

    package init(since memory: MonotonicTime) {
        self.memory = memory
    }

    /// - Parameter sent: when the node asked, by its own clock.
    /// - Returns: What is refused: each slot with the node that has it, empty where that is not known.
    mutating func claim(
        _ claims: [LeaseClaim],
        by node: String,
        sent: MonotonicTime,
        now: MonotonicTime
    ) -> [ContainerID: String] {
        grants = grants.filter { $0.value.until > now }
        var refused: [ContainerID: String] = [:]
        for claim in claims {
            let grant = grants[claim.slot]
            if let grant, grant.holder != node {
                if claim.term > .zero { refused[claim.slot] = grant.holder }
            } else if claim.term <= .zero {
                if let grant, grant.sent <= sent { grants[claim.slot] = nil }
            } else if grant == nil, isForgetful(claim, now) || grants.count >= Self.maximum {
                refused[claim.slot] = ""
            } else {
                let until = now + min(claim.term, Self.longestTerm)
                // A late request must not shorten what a later one got.
                if let grant, sent < grant.sent, until <= grant.until { continue }
                grants[claim.slot] = Grant(holder: node, until: until, sent: sent)
            }
        }
        return refused
    }

    /// Whether this node may have granted the slot to another one before it forgot everything.
    private func isForgetful(_ claim: LeaseClaim, _ now: MonotonicTime) -> Bool {
        !claim.isHeld && now - memory < claim.term
    }
}

extension LeaseGrants {
    /// A line for the start of the memory, and one for each grant: `shop.db.0 81234000000 51234000000 ctr-01`.
    package var text: String {
        let lines = grants.sorted { $0.key < $1.key }.map { id, grant in
            "\(id) \(grant.until.nanoseconds) \(grant.sent.nanoseconds) \(grant.holder)"
        }
        return (["\(memory.nanoseconds)"] + lines).map { $0 + "\n" }.joined()
    }

    /// nil for what is no such text.
    package init?(text: String) {
        let lines = text.split(separator: "\n")
        guard let memory = lines.first.flatMap({ Int64($0) }) else { return nil }
        self.init(since: MonotonicTime(nanoseconds: memory))
        for line in lines.dropFirst() {
            let parts = line.split(separator: " ", maxSplits: 3)
            guard parts.count == 4, let id = ContainerID(String(parts[0])), let until = Int64(parts[1]),
                let sent = Int64(parts[2])
            else { return nil }
            grants[id] = Grant(
                holder: String(parts[3]),
                until: MonotonicTime(nanoseconds: until),
                sent: MonotonicTime(nanoseconds: sent)
            )
        }
    }
}
