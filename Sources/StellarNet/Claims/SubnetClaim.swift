package import StellarCore

/// A node's claim to a subnet of the cluster network, as recorded in the store.
package struct SubnetClaim: Sendable, Hashable {
    package var node: String
    package var subnet: IPv4Subnet
    /// The store's timestamp for the claim, which is the same on every node.
    package var stamp: UInt64

    package init(node: String, subnet: IPv4Subnet, stamp: UInt64) {
        self.node = node
        self.subnet = subnet
        self.stamp = stamp
    }

    /// Orders claims by priority: oldest first, then by node name. If two claims overlap, the first one wins.
    static func precedes(_ a: SubnetClaim, _ b: SubnetClaim) -> Bool {
        (a.stamp, a.node) < (b.stamp, b.node)
    }
}

/// Resolves conflicts between claims. The result does not depend on the order in which the claims arrived.
package struct SubnetTable: Sendable {
    /// The winning claims, sorted by address. No two overlap.
    package let standing: [SubnetClaim]
    /// The losing claims, oldest first, each with the claim that it lost to.
    package let yielding: [(claim: SubnetClaim, to: SubnetClaim)]

    /// Claims with a shorter prefix are ignored. No cluster network produces one (even a /0 splits into /10s), and a
    /// single handwritten record like that could displace every node.
    private static let shortestPrefix = IPv4Subnet.nodeBits

    package init(_ claims: some Sequence<SubnetClaim>) {
        var standing: [SubnetClaim] = []
        var yielding: [(claim: SubnetClaim, to: SubnetClaim)] = []
        // Claims of the same size are either equal or disjoint, so a dictionary lookup is enough. Only claims of a
        // different size need a linear scan.
        var exact: [IPv4Subnet: SubnetClaim] = [:]
        var sizes: Set<Int> = []
        for claim in claims.sorted(by: SubnetClaim.precedes) where claim.subnet.prefixLength >= Self.shortestPrefix {
            let isOdd = !sizes.subtracting([claim.subnet.prefixLength]).isEmpty
            let holder = exact[claim.subnet] ?? (isOdd ? standing.first { $0.subnet.overlaps(claim.subnet) } : nil)
            if let holder {
                yielding.append((claim, holder))
            } else {
                standing.append(claim)
                exact[claim.subnet] = claim
                sizes.insert(claim.subnet.prefixLength)
            }
        }
        self.standing = standing.sorted { $0.subnet < $1.subnet }
        self.yielding = yielding
    }

    /// Returns the claim that beats the claim of `node`, or nil if `node` has no losing claim.
    package func holder(insteadOf node: String) -> SubnetClaim? {
        yielding.first { $0.claim.node == node }?.to
    }
}
