import FoundationEssentials
import StellarCore

/// The network configuration that a plugin gets on standard input.
enum CNIConfiguration: Sendable, Hashable {
    /// The container's own loopback interface.
    case loopback
    /// The host's bridge.
    case bridge(Bridge)

    struct Bridge: Sendable, Hashable {
        /// The bridge's interface name.
        var name: String
        var ipam: IPAM
        /// The MTU of container interfaces, in bytes; nil uses the kernel's default.
        var mtu: UInt32?
    }

    /// The network's name in configurations.
    static let networkName = "stellar"
    static let ipamPlugin = "stellar-cni-ipam"

    /// The plugin's name.
    var type: String {
        switch self {
        case .loopback: "loopback"
        case .bridge: "bridge"
        }
    }

    private struct Document: Encodable {
        var cniVersion: CNIVersion
        var name: String
        var type: String
        var bridge: String?
        var isGateway: Bool?
        var hairpinMode: Bool?
        var ipMasq: Bool?
        var mtu: UInt32?
        var ipam: IPAM
    }

    /// The settings of the plugin that allocates addresses.
    struct IPAM: Encodable, Hashable {
        struct Address: Encodable, Hashable {
            var address: String
        }

        enum CodingKeys: String, CodingKey {
            case type, addresses, socket, subnet, routes, dataDir
            case nodeID = "node_name"
        }

        var type: String
        var addresses: [Address]?
        var nodeID: String?
        var socket: String?
        var subnet: IPv4Subnet?
        var routes: [[String: String]]?
        var dataDir: String?
    }

    /// Encodes the configuration as JSON. `previous` is the raw result of ADD.
    func encoded(version: CNIVersion, previous: [UInt8]? = nil) throws -> [UInt8] {
        let document =
            switch self {
            case .loopback:
                Document(
                    cniVersion: version,
                    name: "loopback",
                    type: type,
                    ipam: IPAM(type: "static", addresses: [.init(address: "127.0.0.1/8")])
                )
            case .bridge(let bridge):
                Document(
                    cniVersion: version,
                    name: Self.networkName,
                    type: type,
                    bridge: bridge.name,
                    isGateway: true,
                    hairpinMode: true,
                    // The node's firewall masquerades for all containers (``NodeFirewall``).
                    ipMasq: false,
                    mtu: bridge.mtu,
                    ipam: bridge.ipam
                )
            }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        var text = Array(try encoder.encode(document))
        if let previous {
            // Pass the result through verbatim, to preserve fields that Stellar does not know.
            text.removeLast()
            text += Array(#","prevResult":"#.utf8) + previous + Array("}".utf8)
        }
        return text
    }
}

extension CNIConfiguration.IPAM {
    init(_ network: ContainerNetworkConfiguration) {
        if let daemon = network.daemon {
            self.init(type: CNIConfiguration.ipamPlugin, nodeID: daemon.nodeID, socket: daemon.socket)
        } else {
            // https://www.cni.dev/plugins/current/ipam/host-local/
            let routes = network.subnet?.gateway.map { [["dst": "0.0.0.0/0", "gw": "\($0)"]] }
            self.init(type: "host-local", subnet: network.subnet, routes: routes, dataDir: network.stateDirectory)
        }
    }
}
