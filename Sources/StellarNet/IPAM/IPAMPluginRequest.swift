import FoundationEssentials
package import StellarCore

/// The error object that a failing plugin prints (CNI specification, section "Error").
package struct CNIPluginError: Error, Hashable, Codable {
    /// The plugin's own errors begin at 100 (CNI specification, "Error").
    package static let ownCode = 100
    /// "Incompatible CNI version".
    package static let incompatibleVersionCode = 1

    package var code: Int
    package var message: String
    package var details: String?

    private enum CodingKeys: String, CodingKey {
        case code, message = "msg", details
    }

    package init(_ message: String, code: Int = Self.ownCode, details: String? = nil) {
        self.code = code
        self.message = message
        self.details = details
    }

    /// The error as one line of JSON.
    package var text: String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(self) else {
            return #"{"code":\#(code),"msg":"error without text"}"#
        }
        return String(decoding: data, as: UTF8.self)
    }
}

/// A command for `stellar-cni-ipam`, from its environment and standard input (CNI specification).
package enum IPAMPluginRequest: Hashable {
    /// `CNI_COMMAND` is not set, so a user ran the binary directly.
    case describe
    case version
    case add(Target)
    case check(Target)
    case delete(Target)

    /// The container, and the daemon to call.
    package struct Target: Hashable {
        package var version: CNIVersion
        package var containerID: String
        package var nodeID: String
        /// The path of the daemon's Unix socket.
        package var socket: String
        /// For CHECK: the addresses in the result of ADD; nil without a result.
        package var previous: [IPv4Address]?
    }

    package static let program = CNIConfiguration.ipamPlugin

    /// - Parameters:
    ///   - environment: The process's environment variables.
    ///   - input: Reads standard input. Called only for commands that need it.
    package static func parse(
        environment: [String: String],
        input: () throws -> [UInt8]
    ) throws -> IPAMPluginRequest {
        guard let command = environment["CNI_COMMAND"], !command.isEmpty else { return .describe }
        switch command {
        case "VERSION":
            return .version
        case "ADD":
            return .add(try target(environment, needing: ["CNI_NETNS"], try input()))
        case "CHECK":
            let target = try target(environment, needing: ["CNI_NETNS"], try input())
            guard target.version >= .v0_4_0 else {
                throw CNIPluginError(
                    "incompatible CNI versions",
                    code: CNIPluginError.incompatibleVersionCode,
                    details: "config is \"\(target.version.rawValue)\", CHECK needs \"0.4.0\" or newer"
                )
            }
            return .check(target)
        case "DEL":
            return .delete(try target(environment, needing: [], try input()))
        default:
            throw CNIPluginError("unknown CNI_COMMAND: \(command)")
        }
    }

    private struct Document: Decodable {
        struct IPAM: Decodable {
            var node_name: String?
            var socket: String?
        }

        var cniVersion: String?
        var name: String?
        var ipam: IPAM?
        var prevResult: CNIResult?
    }

    private static func target(
        _ environment: [String: String],
        needing more: [String],
        _ input: [UInt8]
    ) throws -> Target {
        let missing = (["CNI_CONTAINERID", "CNI_IFNAME", "CNI_PATH"] + more).filter { environment[$0]?.isEmpty ?? true }
        guard missing.isEmpty, let containerID = environment["CNI_CONTAINERID"] else {
            throw CNIPluginError("required env variables [\(missing.joined(separator: ","))] missing")
        }
        let document: Document
        do {
            document = try JSONDecoder().decode(Document.self, from: Data(input))
        } catch {
            let what = input.isEmpty ? "nothing" : "\(input.count) bytes"
            throw CNIPluginError("cannot decode the network configuration on standard input (\(what)): \(error)")
        }
        let named = document.cniVersion ?? ""
        guard let version = CNIVersion(rawValue: named) else {
            let supported = CNIVersion.allCases.map { "\"\($0.rawValue)\"" }.joined(separator: " ")
            throw CNIPluginError(
                "incompatible CNI versions",
                code: CNIPluginError.incompatibleVersionCode,
                details: "config is \"\(named)\", plugin supports [\(supported)]"
            )
        }
        guard document.name?.isEmpty == false else { throw CNIPluginError("missing network name") }
        guard let ipam = document.ipam else { throw CNIPluginError("IPAM config missing 'ipam' key") }
        guard let node = ipam.node_name, let socket = ipam.socket, !node.isEmpty, !socket.isEmpty else {
            throw CNIPluginError("IPAM config must have node_name and socket")
        }
        return Target(
            version: version,
            containerID: containerID,
            nodeID: node,
            socket: socket,
            previous: document.prevResult?.addresses.map(\.address)
        )
    }
}
