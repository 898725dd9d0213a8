import CStellarLinux

/// Reports changes to the host's firewall, so that removed rules can be restored quickly.
///
/// Relies on nftables notifications, which also cover `iptables` with the nftables backend. Legacy iptables produces no
/// notifications.
enum FirewallWatch {
    /// `NFNLGRP_NFTABLES` of linux/netfilter/nfnetlink.h.
    private static let group: UInt32 = 7

    static func changes() -> AsyncStream<Void> {
        NetlinkNotifications.arrivals(family: NETLINK_NETFILTER, groups: [group])
    }
}
