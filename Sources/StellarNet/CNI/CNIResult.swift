import FoundationEssentials
package import StellarCore

/// The result of a plugin's ADD (CNI specification 0.3.1 to 1.0.0, section "Success").
package struct CNIResult: Sendable, Hashable {
    /// An interface that the plugin created.
    package struct Interface: Sendable, Hashable, Codable {
        package var name: String
        /// The namespace's path; nil or empty for an interface of the host.
        package var sandbox: String?
    }

    /// An address that the plugin assigned.
    package struct Address: Sendable, Hashable {
        package var address: IPv4Address
        /// The prefix length of the address's network.
        package var prefixLength: Int
        package var gateway: IPv4Address?
        /// The index in ``CNIResult/interfaces`` of the interface with the address.
        package var interface: Int?
    }

    package var version: CNIVersion
    package var interfaces: [Interface]
    /// The IPv4 addresses. IPv6 addresses are ignored.
    package var addresses: [Address]

    /// Returns the first address of the named container interface, or the first address overall if the result lists no
    /// interfaces.
    package func address(of interface: String) -> Address? {
        addresses.first { address in
            guard let index = address.interface, interfaces.indices.contains(index) else { return true }
            return interfaces[index].name == interface && interfaces[index].sandbox?.isEmpty == false
        }
    }
}

extension CNIResult: Decodable {
    private enum CodingKeys: String, CodingKey {
        case cniVersion, interfaces, ips
    }

    /// An entry of `ips`. CNI 1.0.0 removed its `version` field.
    private struct Entry: Decodable {
        var address: String
        var gateway: String?
        var interface: Int?
    }

    package init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        version = try container.decode(CNIVersion.self, forKey: .cniVersion)
        interfaces = try container.decodeIfPresent([Interface].self, forKey: .interfaces) ?? []
        let entries = try container.decodeIfPresent([Entry].self, forKey: .ips) ?? []
        addresses = try entries.compactMap { entry in
            // IPv6 addresses are not used.
            if entry.address.contains(":") { return nil }
            guard let (address, subnet) = IPv4Subnet.parseInterface(entry.address) else {
                throw DecodingError.dataCorruptedError(
                    forKey: .ips,
                    in: container,
                    debugDescription: "\"\(entry.address)\" is not an address with a prefix length"
                )
            }
            return Address(
                address: address,
                prefixLength: subnet.prefixLength,
                gateway: entry.gateway.flatMap { IPv4Address($0) },
                interface: entry.interface
            )
        }
    }
}

extension CNIResult {
    /// Reads a result's JSON text.
    init(text: String) throws {
        self = try JSONDecoder().decode(CNIResult.self, from: Data(text.utf8))
    }
}
