package import StellarCore
package import StellarSystem

/// The leases that one node has granted. A replica's lease is granted to only one node at a time.
///
/// A replica with `"availability": "once"` runs only while a majority of nodes grant its lease. Any two majorities
/// share a node, so two nodes can never hold the same lease.
package struct LeaseGrants: Sendable, Hashable {
    package struct Grant: Sendable, Hashable {
        package var holder: String
        package var until: MonotonicTime
        /// When the holder sent the request, on the holder's clock.
        package var sent: MonotonicTime
    }

    /// The maximum number of grants, to limit memory use. A grant takes a few hundred bytes, and even a large cluster has fewer
    /// replicas than this limit.
    package static let maximum = 20_000
    /// The maximum duration of a lease. It equals the longest time that a node may be down before its replicas are rescheduled.
    private static let longestTerm = Duration.seconds(86_400)

    package private(set) var grants: [ContainerID: Grant] = [:]
    /// When this node began recording grants. Any leases that it granted earlier, such as before a reboot, are unknown.
    private var memory: MonotonicTime

    package init(since memory: MonotonicTime) {
        self.memory = memory
    }

    /// Grants, renews or releases leases for a node.
    ///
    /// - Parameter sent: When the node sent the request, on its own clock.
    /// - Returns: The refused replicas, each with its current holder, or "" if the holder is unknown.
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
            } else if grant == nil, mayHaveLostGrant(claim, now) || grants.count >= Self.maximum {
                refused[claim.slot] = ""
            } else {
                let until = now + min(claim.term, Self.longestTerm)
                // Requests can arrive out of order. Ignore an older request that would shorten the lease granted to a newer
                // request.
                if let grant, sent < grant.sent, until <= grant.until { continue }
                grants[claim.slot] = Grant(holder: node, until: until, sent: sent)
            }
        }
        return refused
    }

    /// Whether this node may have granted the lease to another node before a reboot erased its grants, and that lease could
    /// still be valid. If so, a new claim must be refused.
    private func mayHaveLostGrant(_ claim: LeaseClaim, _ now: MonotonicTime) -> Bool {
        !claim.isHeld && now - memory < claim.term
    }
}

extension LeaseGrants {
    /// The grants serialized for saving to a file: a line with the ``memory`` time, then one line per grant with the replica,
    /// expiry time, send time and holder, such as `shop.db.0 81234000000 51234000000 ctr-01`.
    package var text: String {
        let lines = grants.sorted { $0.key < $1.key }.map { id, grant in
            "\(id) \(grant.until.nanoseconds) \(grant.sent.nanoseconds) \(grant.holder)"
        }
        return (["\(memory.nanoseconds)"] + lines).map { $0 + "\n" }.joined()
    }

    /// Parses ``text``; returns nil if it is malformed.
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
