import CStellarLinux

/// Subscribes to kernel notifications about interfaces or the firewall, through netlink multicast groups (netlink(7)).
enum NetlinkNotifications {
    /// Yields when a matching notification arrives. Several notifications may be coalesced. Finishes if the
    /// subscription fails or the task is cancelled.
    static func arrivals(
        family: Int32,
        groups: [UInt32],
        where isWanted: @escaping @Sendable ([UInt8]) -> Bool = { _ in true }
    ) -> AsyncStream<Void> {
        DatagramStream.read(groups.map { CStellar_netlink_group(family, $0) }, buffering: 1) { isWanted($0) ? () : nil }
    }
}
