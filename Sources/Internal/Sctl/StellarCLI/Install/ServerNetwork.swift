import StellarAPI
import StellarCore

/// The addresses of a server's interfaces, without those of container engines and overlays.
struct ServerNetwork {
    private var links: [(interface: Substring, address: IPv4Address, subnet: IPv4Subnet)] = []
    private var ipv6: [String] = []
    /// The source address of the default route, or of the route to a given peer.
    let source: IPv4Address?

    /// - Parameter lines: Lines such as `10.0.0.2/24 eth0`, in the kernel's order.
    init(links lines: [String], source: IPv4Address?) {
        self.source = source
        let ignored = ContainerInterfaces.namePrefixes + ["wg-stellar"]
        for words in lines.map({ $0.split(separator: " ") }) where words.count == 2 {
            guard !ignored.contains(where: { words[1].hasPrefix($0) }) else { continue }
            if words[0].contains(":") {
                ipv6.append(String(words[0].prefix { $0 != "/" }))
            } else if let (address, subnet) = IPv4Subnet.parseInterface(String(words[0])) {
                links.append((words[1], address, subnet))
            }
        }
    }

    /// All addresses, IPv4 first.
    var addresses: [String] { links.map { "\($0.address)" } + ipv6 }
    var publicAddresses: [String] { PublicIP.detected(among: addresses) }

    /// The address that the daemon uses if none is configured (`AddressDetection`).
    var detected: IPv4Address? { links.first?.address }

    /// The address for the first node of a cluster, which is on a private network if the server has one.
    var preferred: IPv4Address? {
        // A private address on the public interface usually serves the provider's floating IPs, and reaches no other server.
        let outward = links.filter { PublicIP.contains("\($0.address)") }.map { $0.interface }
        let inward = links.filter { $0.address.isPrivate && !outward.contains($0.interface) }.map { $0.address }
        return inward.first { $0 == source } ?? inward.first ?? source ?? detected
    }

    /// The server's address in a private subnet that contains all of `others`. Two sites can use the same range, so only a
    /// ``PortProbe`` proves that the network is shared.
    func privateAddress(inSubnetOf others: [String]) -> IPv4Address? {
        let parsed = others.compactMap { IPv4Address($0) }
        guard parsed.count == others.count else { return nil }
        return links.first { link in
            link.address.isPrivate && parsed.allSatisfy { $0 != link.address && link.subnet.contains($0) }
        }?.address
    }
}
