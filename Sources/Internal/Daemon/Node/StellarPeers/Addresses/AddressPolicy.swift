import StellarAPI
import StellarCore
package import StellarState
package import StellarSystem

/// Derives a node's local and public addresses from its settings and interfaces.
package struct AddressPolicy: Sendable {
    /// The `PublicAddress` setting.
    package enum Public: Sendable, Hashable {
        case detected
        case hidden
        case address(String)
        case name(String)

        package init?(_ text: String) {
            let place = HostPort(host: text, port: 1)
            if text.isEmpty {
                self = .detected
            } else if text == "none" {
                self = .hidden
            } else if place.isNumeric, !place.isEveryAddress {
                self = .address(text)
            } else if Name.isHostName(text), text.contains(where: \.isLetter) {
                self = .name(text)
            } else {
                return nil
            }
        }
    }

    /// The limit on the addresses of each kind. Other nodes and clients try all of them.
    private static let maximumAddresses = 8

    let setting: Public
    let apiPort: UInt16
    private let preferred: [String]
    private let bridge: String

    /// - Parameters:
    ///   - preferred: The addresses that come first while an interface has them.
    ///   - bridge: The bridge of this daemon's containers.
    package init(setting: Public, preferred: [String], bridge: String, apiPort: UInt16) {
        self.setting = setting
        self.preferred = preferred
        self.bridge = bridge
        self.apiPort = apiPort
    }

    /// - Parameter discovered: The addresses of the configured name, or the address that another node has verified.
    package func addresses(
        ipv4: [AddressDetection.Candidate],
        ipv6: [AddressDetection.IPv6Candidate],
        discovered: [String]
    ) -> NodeAddresses {
        let all = ipv4.map(\.address.description) + ipv6.map(\.address)
        let usableIPv4 = ipv4.filter { $0.isUsable && $0.interface != bridge }.map(\.address.description)
        let usableIPv6 = ipv6.filter { $0.isUsable && $0.interface != bridge }.map(\.address)
        var local = preferred.filter { all.contains($0) }
        local += usableIPv4.prefix(Self.maximumAddresses)
        local += usableIPv6.prefix(Self.maximumAddresses)
        local = local.firstDistinct(.max)
        let outside = publicAddresses(local: local, discovered: discovered)
        let ordered = outside.filter { IPv4Address($0) != nil } + outside.filter { IPv4Address($0) == nil }
        return NodeAddresses(local: local, public: Array(ordered.prefix(Self.maximumAddresses)), apiPort: apiPort)
    }

    private func publicAddresses(local: [String], discovered: [String]) -> [String] {
        switch setting {
        case .hidden: []
        case .name: discovered
        case .address(let address): learns(local: local) && !discovered.isEmpty ? discovered : [address]
        case .detected: learns(local: local) && !discovered.isEmpty ? discovered : PublicIP.detected(among: local)
        }
    }

    /// Whether the node is behind NAT and should ask another node for its public address.
    func learns(local: [String]) -> Bool {
        guard !local.contains(where: Self.isPublicIPv4) else { return false }
        if case .address(let address) = setting { return Self.isPublicIPv4(address) }
        return setting == .detected
    }

    static func isPublicIPv4(_ text: String) -> Bool { IPv4Address(text) != nil && PublicIP.contains(text) }
}
