package import StellarCore

/// Finds a free subnet for a node in the cluster's network.
package enum SubnetPlan {
    /// The lowest of the 1024 node subnets of `network` that overlaps none of `taken`.
    ///
    /// - Parameter skipped: The number of free subnets to leave for other nodes. The last free subnet is never skipped.
    /// - Throws: `StellarError` `invalidArgument` if the network is too small to divide, or `resourceExhausted` if
    ///   every subnet is taken.
    package static func lowestFree(
        of network: IPv4Subnet,
        taken: some Sequence<IPv4Subnet>,
        after skipped: Int = 0
    ) throws(StellarError) -> IPv4Subnet {
        let subnets: [IPv4Subnet]
        do {
            subnets = try network.nodeSubnets()
        } catch {
            throw StellarError(.invalidArgument, error.description)
        }
        let taken = Array(taken)
        // Most claims are exactly one of the subnets; the others come from an earlier `Subnet` setting.
        let exact = Set(taken)
        let odd = exact.filter { $0.prefixLength != network.prefixLength + IPv4Subnet.nodeBits }
        var last: IPv4Subnet?
        var left = skipped
        for subnet in subnets where !exact.contains(subnet) && !odd.contains(where: { $0.overlaps(subnet) }) {
            if left == 0 { return subnet }
            left -= 1
            last = subnet
        }
        if let last { return last }
        throw StellarError(
            .resourceExhausted,
            "no available subnets in network configuration: all \(subnets.count) subnets of \(network) are in use; "
                + "free the subnets of retired nodes (\(Remedy("node", "remove", "--gone", "NODE"))), or configure a larger Subnet"
        )
    }
}
