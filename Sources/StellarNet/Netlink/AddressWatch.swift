import CStellarLinux

/// Reports changes to the host's interfaces and their addresses.
package enum AddressWatch {
    /// `RTNLGRP_LINK`, `RTNLGRP_IPV4_IFADDR` and `RTNLGRP_IPV6_IFADDR` of linux/rtnetlink.h.
    private static let groups: [UInt32] = [1, 5, 9]
    /// Replacing an address takes several steps, and a deploy adds many interfaces.
    private static let settleTime = Duration.seconds(2)

    /// Yields shortly after a change. It finishes if the subscription fails, so callers must also poll occasionally.
    package static func changes() -> any AsyncSequence & Sendable {
        NetlinkNotifications.arrivals(family: NETLINK_ROUTE, groups: groups).map { _ in
            _ = try? await Task.sleep(for: settleTime)
        }
    }
}
