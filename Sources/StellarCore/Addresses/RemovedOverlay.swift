/// The error text for the VXLAN overlay of version 0.4.0, shared by the daemon and `sctl cluster upgrade`.
package enum RemovedOverlay {
    package static let name = "vxlan"
    package static let problem = "the VXLAN overlay is no longer supported"
    /// Version 0.4.0 must make the switch, because later versions do not delete the VXLAN device.
    package static let advice = """
        Switch to WireGuard on version 0.4.0, and then upgrade: open 51820/udp between the nodes, and run \
        'sctl network encrypt'. If you set the overlay with --overlay or manage the nodes by hand, change it to \
        wireguard on every node and restart all daemons together.
        """
}
