public import StellarCore

/// The settings of a ``ContainerNetwork``. Its methods throw `invalidArgument` if a setting is invalid.
public struct ContainerNetworkConfiguration: Sendable, Hashable {
    /// A daemon that allocates addresses through `stellar-cni-ipam`.
    struct Daemon: Sendable, Hashable {
        /// The node's ID, under which its IP addresses are allocated.
        var nodeID: String
        /// The path of the daemon's Unix socket.
        var socket: String
    }

    /// The bridge's interface name: 1 to 15 ASCII letters, digits, `-` or `_`, starting with a letter.
    public package(set) var bridge: String
    /// The absolute path of the directory for namespaces and address leases. The default is `/run/stellar-net-BRIDGE`.
    ///
    /// Each network needs its own directory, on a file system that is emptied at boot.
    public var stateDirectory: String
    /// The directories to search for CNI plugins, in order. The default is `/opt/containerd/bin`, `/opt/cni/bin` and
    /// `/usr/lib/cni`.
    public var pluginPaths = CNIPluginPaths.standard
    /// How long one run of a plugin may take: more than zero, and at most an hour. The default is 20 seconds.
    public var pluginTimeout = CNIPlugin.standardTimeout

    /// The initial subnet; nil if ``ContainerNetwork/use(_:)`` sets it later.
    var subnet: IPv4Subnet?
    /// nil for a standalone network, whose addresses come from the `host-local` plugin.
    var daemon: Daemon?
    /// The cluster network, which contains ``subnet``. See ``Bridge/ensure()``.
    package var network: IPv4Subnet?
    /// The directory that is searched first for `stellar-cni-ipam`. No other plugin is looked up there.
    package var ownPluginDirectory: String?

    /// Creates the settings of a network on this host.
    ///
    /// - Parameters:
    ///   - bridge: The name of the bridge to create. See ``bridge``.
    ///   - subnet: A unicast subnet, from /8 to /30, that the host does not use. The bridge gets its `gateway` address, and
    ///     namespaces get its `containerAddresses`.
    public init(bridge: String, subnet: IPv4Subnet) {
        self.bridge = bridge
        self.subnet = subnet
        stateDirectory = "/run/stellar-net-\(bridge)"
    }

    /// Creates the settings of a cluster node's network.
    package init(nodeID: String, subnet: IPv4Subnet?, socket: String) {
        bridge = "stellar0"
        self.subnet = subnet
        stateDirectory = "/run/stellar"
        daemon = Daemon(nodeID: nodeID, socket: socket)
    }

    /// "This network", loopback, multicast and reserved addresses (RFC 6890).
    private static let unusable = ["0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/3"].compactMap { IPv4Subnet($0) }

    func validate() throws(StellarError) {
        func invalid(_ reason: String) -> StellarError { StellarError(.invalidArgument, "invalid \(reason)") }
        guard bridge.count <= 15, bridge.first?.isLetter == true,
            bridge.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0)) })
        else {
            throw invalid("bridge name \"\(bridge)\": use 1 to 15 letters, digits, - or _, starting with a letter")
        }
        if let subnet, !(8...30).contains(subnet.prefixLength) || Self.unusable.contains(where: subnet.overlaps) {
            throw invalid("subnet \(subnet): use a unicast subnet from /8 to /30, such as 10.88.0.0/24")
        }
        guard stateDirectory.isAbsolutePath, !stateDirectory.utf8.contains(0) else {
            throw invalid("state directory \"\(stateDirectory)\": use an absolute path")
        }
        guard pluginTimeout > .zero, pluginTimeout <= .seconds(3600) else {
            throw invalid("plugin timeout: use more than zero, and at most an hour")
        }
    }
}

/// A container's network namespace and addresses.
public struct NetworkAttachment: Sendable, Hashable, Identifiable {
    /// The ID that was passed to ``ContainerNetwork/attach(_:loopbackOnly:)``.
    public var id: String
    /// The file at which the network namespace is mounted (network_namespaces(7)).
    ///
    /// Pass it to `nsenter --net=`, or to a container runtime as the path of the `network` namespace in the OCI spec.
    public var namespacePath: String
    /// The IP address of `eth0`, or nil for a loopback-only container.
    public var address: IPv4Address?
    /// The bridge's address, which is the default route, or nil for a loopback-only container.
    public var gateway: IPv4Address?
}
