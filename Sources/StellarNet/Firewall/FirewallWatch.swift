import CStellarLinux

/// Says when a program changes the host's firewall, so that what it removed of ours is back in a moment.
///
/// The kernel reports changes of nftables, which most hosts' `iptables` makes, too. On a host with the legacy kind of iptables
/// it reports nothing.
enum FirewallWatch {
    /// `NFNLGRP_NFTABLES` of linux/netfilter/nfnetlink.h.
    private static let group: UInt32 = 7

    static func changes() -> AsyncStream<Void> { KernelNews.arrivals(family: NETLINK_NETFILTER, groups: [group]) }
}
