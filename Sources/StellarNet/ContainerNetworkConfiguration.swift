package import StellarCore

/// The settings of ``ContainerNetwork``.
package struct ContainerNetworkConfiguration: Sendable, Hashable {
    /// The bridge's interface name, at most 15 bytes.
    package var bridge = "stellar0"
    /// This node's ID, under which its IP addresses are allocated.
    package var nodeID: String
    /// This node's part of the cluster's network; its first address is the gateway, on the bridge. nil until
    /// ``ContainerNetwork/use(_:)`` sets it.
    package var subnet: IPv4Subnet?
    /// The daemon's gRPC address, host:port.
    package var peerAddress: String
    /// The daemon's unix socket, which `stellar-cni-ipam` prefers to ``peerAddress``: it needs no TLS and no port.
    package var socket: String?
    /// Namespaces are bound at `<stateDirectory>/ns/<id>/net`.
    package var stateDirectory = "/run/stellar"
    /// The cluster network, which contains ``subnet``. See ``Bridge/ensure()``.
    package var network: IPv4Subnet?
    /// The directories to search for CNI plugins, in order.
    package var pluginPaths = CNIPluginPaths.standard
    /// The directory that is searched first for `stellar-cni-ipam`. No other plugin is looked up there.
    package var ownPluginDirectory: String?
    /// The timeout for each plugin invocation.
    package var pluginTimeout = CNIPlugin.standardTimeout

    package init(nodeID: String, subnet: IPv4Subnet?, peerAddress: String, socket: String? = nil) {
        self.nodeID = nodeID
        self.subnet = subnet
        self.peerAddress = peerAddress
        self.socket = socket
    }
}

/// A container's network namespace and addresses.
package struct NetworkAttachment: Sendable, Hashable {
    /// The container's id.
    package var id: String
    /// The bind mount path of the network namespace, for the OCI spec.
    package var namespacePath: String
    /// The IP address of `eth0`, or nil for a loopback-only container.
    package var address: IPv4Address?
    /// The bridge's address; nil with loopback only.
    package var gateway: IPv4Address?
}
