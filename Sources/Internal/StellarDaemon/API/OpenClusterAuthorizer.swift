import Logging
import StellarCore
import StellarPeers
import StellarRPC
import StellarState

/// The authorizer of an open cluster. It allows every call, except from this node's containers, which could otherwise
/// take over the cluster.
///
/// It covers all services on both the TCP port and the Unix socket, including reflection and gRPC health checks. A
/// secured cluster uses ``ClusterAuthorizer`` instead.
///
/// The firewall already blocks containers from the ports of all nodes (``NodeNetwork``). This check is a fallback in
/// case those rules are missing.
struct OpenClusterAuthorizer: RPCAuthorizer {
    var events: EventLog?
    var logger: Logger
    /// Returns this node's subnet; nil if it has none yet, or if containers may use the API.
    var subnet: @Sendable () -> IPv4Subnet?

    func ended(_ call: RPCServerCall, after duration: Duration, _ error: RPCError?) {
        CallLog(logger: logger, isOpen: true, events: events).ended(call, duration, error)
    }

    func authorize(_ caller: Caller, calling method: RPCMethod) async throws {
        guard let subnet = subnet(), let address = HostPort(caller.address).flatMap({ IPv4Address($0.host) }),
            subnet.contains(address), address != subnet.gateway
        else { return }
        throw RPCError(
            .permissionDenied,
            "containers are not allowed to use the API; "
                + "call it from a host, or start the daemons with --container-access"
        )
    }
}
