import StellarCore

extension IPv4Subnet {
    /// Merges subnets into the smallest equivalent list, sorted by address, to avoid one firewall rule per node.
    static func merged(_ subnets: some Sequence<IPv4Subnet>) -> [IPv4Subnet] {
        var merged: [IPv4Subnet] = []
        for subnet in subnets.sorted() {
            if merged.last?.contains(subnet) == true { continue }
            merged.append(subnet)
            // The merged subnet may merge again with the one before it.
            while merged.count > 1, let whole = merged[merged.count - 2].joined(merged[merged.count - 1]) {
                merged.removeLast(2)
                merged.append(whole)
            }
        }
        return merged
    }

    /// Returns the parent subnet if the two subnets are its halves, or nil otherwise.
    private func joined(_ other: IPv4Subnet) -> IPv4Subnet? {
        guard prefixLength == other.prefixLength, prefixLength > 0, self != other,
            let whole = IPv4Subnet(containing: network, prefixLength: prefixLength - 1), whole.contains(other)
        else { return nil }
        return whole
    }
}
