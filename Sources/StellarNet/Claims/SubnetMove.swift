package import StellarCore

/// Tracks whether a node's containers must be reattached because its subnet changed.
///
/// ## Design
/// The host is reconfigured first, then the containers move, and only then is the new subnet saved to disk. If the
/// daemon crashes in between, it finds the old subnet on disk and moves the containers on its next start.
package struct SubnetMove: Sendable, Hashable {
    /// The subnet that the bridge, firewall, nameserver and IP allocator use, or nil if there is none yet.
    package private(set) var hostSubnet: IPv4Subnet?
    /// The containers' subnet as saved on disk, or nil if none was saved.
    package private(set) var recorded: IPv4Subnet?
    /// Whether the containers must move to ``hostSubnet``.
    package private(set) var isPending = false

    /// - Parameter recorded: The subnet saved on disk.
    package init(recorded: IPv4Subnet? = nil) {
        self.recorded = recorded
    }

    /// Records that the host now uses `subnet`.
    ///
    /// - Parameter droppedAddresses: Whether containers had addresses outside of `subnet`.
    /// - Returns: whether the containers must move.
    @discardableResult
    package mutating func hostUses(_ subnet: IPv4Subnet, droppedAddresses: Bool) -> Bool {
        hostSubnet = subnet
        let mustMove = droppedAddresses || (recorded ?? subnet) != subnet
        if mustMove { isPending = true }
        return mustMove
    }

    /// Records that the containers have moved to ``hostSubnet``.
    package mutating func containersMoved() {
        isPending = false
    }

    /// The subnet to save to disk, or nil if it is already saved or a move is pending.
    package var unrecorded: IPv4Subnet? {
        isPending || hostSubnet == recorded ? nil : hostSubnet
    }

    /// Records that `subnet` was saved to disk.
    package mutating func wasRecorded(_ subnet: IPv4Subnet) {
        recorded = subnet
    }
}
