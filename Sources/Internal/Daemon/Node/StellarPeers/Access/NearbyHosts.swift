import StellarCore
import StellarNet
package import StellarRPC
import StellarState
package import StellarSystem

/// Decides which callers the admission window applies to: hosts on directly connected networks.
package enum NearbyHosts {
    /// Whether a caller is on a subnet of the interface that it connected to, and is not a container. A caller with a
    /// node's address never is, because it could be any user or container on that node.
    ///
    /// - Parameters:
    ///   - own: This host's addresses.
    ///   - bridge: The bridge of this daemon's containers.
    ///   - nodes: The `HOST:PORT` of each running node.
    package static func contain(
        _ caller: Caller,
        of own: [AddressDetection.Candidate],
        excluding bridge: String,
        nodes: [String]
    ) -> Bool {
        guard let ends = caller.ends, let client = address(ends.client) else { return false }
        guard !nodes.map(address).contains(client) else { return false }
        guard HostPort(ends.client)?.isLoopback == false, !own.contains(where: { $0.address == client }) else {
            return false
        }
        let dialed = own.filter { $0.address == address(ends.server) }.map(\.interface)
        return own.contains { candidate in
            candidate.isUp && dialed.contains(candidate.interface) && candidate.interface != bridge
                && !candidate.isForContainers && candidate.subnet?.contains(client) ?? false
        }
    }

    /// Whether both ends of a caller's connection have private addresses.
    static func usesPrivateAddresses(_ caller: Caller) -> Bool {
        caller.ends.map { isPrivate($0.client) && isPrivate($0.server) } ?? false
    }

    /// Whether the host of `HOST:PORT` is an RFC 1918 or loopback address.
    package static func isPrivate(_ end: String) -> Bool {
        address(end)?.isPrivate ?? false
    }

    private static func address(_ end: String) -> IPv4Address? { HostPort(end).flatMap { IPv4Address($0.host) } }
}
