import FoundationEssentials
package import StellarCore

/// The result of a plugin's ADD (CNI specification 0.2.0 to 1.0.0, section "Success", earlier "Result").
package struct CNIResult: Sendable, Hashable {
    /// An interface that the plugin created.
    package struct Interface: Sendable, Hashable, Codable {
        package var name: String
        /// The hardware address, `aa:bb:cc:dd:ee:ff`.
        package var mac: String?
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
        case cniVersion, interfaces, ips, ip4
    }

    /// An entry of `ips`. CNI 1.0.0 removed its `version` field.
    private struct Entry: Decodable {
        var address: String
        var gateway: String?
        var interface: Int?
    }

    /// `ip4` of 0.2.0 and before.
    private struct Legacy: Decodable {
        var ip: String
        var gateway: String?
    }

    package init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        // A result without a version uses the 0.1.0 format.
        let named = try container.decodeIfPresent(String.self, forKey: .cniVersion) ?? CNIVersion.v0_1_0.rawValue
        guard let version = CNIVersion(rawValue: named) else {
            throw DecodingError.dataCorruptedError(
                forKey: .cniVersion,
                in: container,
                debugDescription:
                    "version \(named) is not one of \(CNIVersion.allCases.map(\.rawValue).joined(separator: ", "))"
            )
        }
        self.version = version
        interfaces = try container.decodeIfPresent([Interface].self, forKey: .interfaces) ?? []
        var entries = try container.decodeIfPresent([Entry].self, forKey: .ips) ?? []
        if let legacy = try container.decodeIfPresent(Legacy.self, forKey: .ip4) {
            entries.append(Entry(address: legacy.ip, gateway: legacy.gateway))
        }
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

/// The error object that a failing plugin prints (CNI specification, section "Error").
package struct CNIPluginError: Sendable, Hashable, Codable, CustomStringConvertible {
    /// The error code. The specification reserves 1 to 99; codes from 100 are plugin-specific.
    package var code: Int
    package var message: String
    package var details: String?

    private enum CodingKeys: String, CodingKey {
        case code, message = "msg", details
    }

    package var description: String {
        let details = details.map { $0.isEmpty ? "" : "; \($0)" } ?? ""
        return "\(message)\(details) (code \(code))"
    }
}
