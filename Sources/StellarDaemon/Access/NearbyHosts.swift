import StellarCore
import StellarNet
import StellarRPC

/// Which callers the admission window is for: hosts of the networks that this host is connected to.
enum NearbyHosts {
    /// Whether a caller is in such a network, and no container. A caller on this host must be root: other users of the host
    /// are strangers, too.
    ///
    /// - Parameter bridge: the one of this daemon's containers.
    static func contain(_ caller: Caller, excluding bridge: String) -> Bool {
        guard let ends = caller.ends, let address = HostPort(ends.client).flatMap({ IPv4Address($0.host) }) else {
            return false
        }
        let own = AddressDetection.candidates().filter { $0.isUp }
        if own.contains(where: { $0.address == address }) { return ends.user == 0 }
        return own.contains { candidate in
            candidate.interface != bridge && !candidate.isForContainers && candidate.subnet?.contains(address) ?? false
        }
    }
}
