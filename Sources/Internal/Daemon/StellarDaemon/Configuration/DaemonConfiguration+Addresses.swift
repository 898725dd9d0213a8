import StellarCore
import StellarPeers
import StellarState
import StellarSystem

extension DaemonConfiguration {
    private static func ipv4(of address: String) -> IPv4Address? {
        HostPort(address).flatMap { $0.isEveryAddress ? nil : IPv4Address($0.host) }
    }

    /// The host addresses that gossip and the API listen on.
    var boundAddresses: Set<IPv4Address> {
        let gossip = Self.ipv4(of: self.clusterAddress) ?? Self.ipv4(of: self.advertiseAddress)
        return Set([self.overlay == .wireguard ? nil : gossip, Self.ipv4(of: self.grpcAddress)].compactMap(\.self))
    }

    /// The advertised address if it belongs to a NAT instead of this host.
    func externalAddress(given own: [AddressDetection.Candidate]) -> String? {
        guard let address = Self.ipv4(of: self.advertiseAddress), address != Self.ipv4(of: self.clusterAddress),
            address.description != hostAddress, !own.contains(where: { $0.address == address })
        else { return nil }
        return address.description
    }

    func addressPolicy(given own: [AddressDetection.Candidate]) -> AddressPolicy {
        let setting = self.publicAddress.isEmpty ? externalAddress(given: own) ?? "" : self.publicAddress
        let hosts = [self.advertiseAddress, self.clusterAddress].compactMap { HostPort($0)?.host }
        return AddressPolicy(
            setting: AddressPolicy.Public(setting) ?? .detected,
            // The detected address comes first anyway, unless it is the loopback address of a host that was offline.
            preferred: hosts.filter { $0 != hostAddress },
            bridge: self.bridge,
            apiPort: UInt16(clamping: HostPort(self.grpcAddress)?.port ?? Self.defaultPort)
        )
    }

    /// Replaces each listening address that the host no longer has with the host's address in the same subnet.
    mutating func followRenumbering(to own: [AddressDetection.Candidate]) {
        let listening = [self.clusterAddress, self.grpcAddress, self.gatewayAddress].compactMap { Self.ipv4(of: $0) }
        let lost = Set(listening).subtracting(own.map(\.address))
        let usable = own.filter { $0.isUsable && $0.interface != self.bridge }
        let all = DaemonSettings.shared
        for setting in [all.clusterAddress, all.advertiseAddress, all.grpcAddress, all.gatewayAddress] {
            guard let place = HostPort(self[setting]), let old = IPv4Address(place.host), lost.contains(old),
                let new = usable.first(where: { $0.subnet?.contains(old) == true })
            else { continue }
            self[setting] = "\(new.address):\(place.port)"
        }
    }

    /// A warning if other nodes can reach gossip but not the API, which is valid but probably unintended.
    var loopbackWarning: String? {
        guard HostPort(self.clusterAddress)?.isLoopback == false, HostPort(announcedAddress)?.isLoopback == true else {
            return nil
        }
        return "the API listens only on \(self.grpcAddress), so other nodes cannot call this one; set --agent-addr"
    }
}
