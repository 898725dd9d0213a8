package import StellarCore

/// The result that `stellar-cni-ipam` prints for ADD: an IP address and a default route through the gateway, in the
/// format of the requested CNI version.
package struct IPAMPluginResult: Hashable {
    package var version: CNIVersion
    package var address: IPv4Address
    package var subnet: IPv4Subnet

    /// - Throws: ``CNIPluginError`` if the daemon returned an invalid address or subnet.
    package init(version: CNIVersion, address: String, subnet: String, nodeID: String) throws {
        guard !subnet.isEmpty else {
            throw CNIPluginError("node \(nodeID) has no subnet; is its daemon running under this node ID?")
        }
        guard let parsedSubnet = IPv4Subnet(subnet), parsedSubnet.gateway != nil else {
            throw CNIPluginError(
                "the daemon returned an invalid subnet \"\(subnet)\" for node \(nodeID): expected one with a gateway"
            )
        }
        guard let parsedAddress = IPv4Address(address), parsedSubnet.contains(parsedAddress) else {
            throw CNIPluginError("the daemon returned the address \"\(address)\", which is not in \(subnet)")
        }
        self.version = version
        self.address = parsedAddress
        self.subnet = parsedSubnet
    }

    /// The result as JSON, indented by four spaces. None of the values needs escaping.
    package var text: String {
        let gateway = subnet.gateway?.description ?? ""
        let route = #"{ "dst": "0.0.0.0/0", "gw": "\#(gateway)" }"#
        // CNI 1.0.0 removed the `version` field.
        let family = version < .v1_0_0 ? #""version": "4", "# : ""
        return """
            {
                "cniVersion": "\(version.rawValue)",
                "ips": [
                    { \(family)"address": "\(address)/\(subnet.prefixLength)", "gateway": "\(gateway)" }
                ],
                "routes": [
                    \(route)
                ],
                "dns": {}
            }

            """
    }

    /// The output of the VERSION command.
    package static var versionText: String {
        let versions = CNIVersion.allCases.map { "\"\($0.rawValue)\"" }.joined(separator: ",")
        return #"{"cniVersion":"\#(CNIVersion.v1_0_0.rawValue)","supportedVersions":[\#(versions)]}"# + "\n"
    }
}
