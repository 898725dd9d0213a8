import Logging
import StellarCore
import StellarRPC
import StellarState

/// Allows every caller to call every method, except this node's own containers: a program in one of them would get all of the
/// cluster.
///
/// The authorizer of an open cluster; a secured one has ``MembersOnly``. All services have it, on the port and on the unix socket
/// alike, also reflection and gRPC's health service.
///
/// The firewall keeps containers away from the ports of all nodes (``NodeNetwork``); this holds also where its rules are
/// missing.
struct KeepContainersOut: RPCAuthorizer {
    var events: EventLog?
    var logger: Logger
    /// This node's subnet; nil before it has one, and where containers are allowed.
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
            "containers may not use the API; call it from a host, or start the daemons with --container-access"
        )
    }
}
