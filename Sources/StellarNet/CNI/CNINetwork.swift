import FoundationEssentials
import StellarCore

/// A CNI plugin and its configuration.
///
/// The plugin itself runs the IPAM plugin that the configuration names.
struct CNINetwork: Sendable {
    var plugin: CNIPlugin
    /// The configuration without `cniVersion`, one JSON object.
    var configuration: CNIConfiguration
    var version: CNIVersion
    var pluginPaths: [String]

    /// Attaches the container to the network.
    ///
    /// - Returns: The parsed result, and the raw result to store for CHECK and DEL.
    func add(
        _ containerID: String,
        namespace: String,
        interface: String
    ) async throws -> (result: CNIResult, text: [UInt8]) {
        let output = try await run(.add, containerID, namespace, interface)
        do {
            return (try CNIResult(text: String(decoding: output, as: UTF8.self)), output)
        } catch {
            throw plugin.misbehaved("ADD \(containerID) returned no CNI result", output)
        }
    }

    /// Throws if the container's network does not match `previous`. Does nothing before CNI 0.4.0, which added CHECK.
    func check(_ containerID: String, namespace: String, interface: String, previous: [UInt8]) async throws {
        guard version >= .v0_4_0 else { return }
        _ = try await run(.check, containerID, namespace, interface, previous: previous)
    }

    /// Detaches the container from the network. Succeeds if it is already detached.
    func delete(_ containerID: String, namespace: String?, interface: String, previous: [UInt8]?) async throws {
        _ = try await run(.delete, containerID, namespace, interface, previous: version >= .v0_4_0 ? previous : nil)
    }

    private func run(
        _ command: CNICommand,
        _ containerID: String,
        _ namespace: String?,
        _ interface: String,
        previous: [UInt8]? = nil
    ) async throws -> [UInt8] {
        try await plugin.run(
            CNIInvocation(
                command: command,
                containerID: containerID,
                namespace: namespace,
                interface: interface,
                pluginPaths: pluginPaths,
                configuration: try configuration.encoded(version: version, previous: previous)
            )
        )
    }
}

extension CNIPlugin {
    private struct VersionResponse: Decodable {
        var supportedVersions: [String]
    }

    /// Returns the CNI versions that the plugin supports, ignoring unknown ones.
    func supportedVersions(pluginPaths: [String]) async throws -> Set<CNIVersion> {
        let output = try await run(
            CNIInvocation(
                command: .version,
                containerID: "",
                interface: "",
                pluginPaths: pluginPaths,
                configuration: Array(#"{"cniVersion":"1.0.0"}"#.utf8)
            )
        )
        guard let response = try? JSONDecoder().decode(VersionResponse.self, from: Data(output)) else {
            throw misbehaved("VERSION returned no list of versions", output)
        }
        return Set(response.supportedVersions.compactMap(CNIVersion.init(rawValue:)))
    }

    /// Returns the newest CNI version that all the plugins support.
    static func commonVersion(
        of plugins: [(name: String, versions: Set<CNIVersion>)]
    ) throws(StellarError) -> CNIVersion {
        let common = CNIVersion.allCases.filter { version in plugins.allSatisfy { $0.versions.contains(version) } }
        if let newest = common.max() { return newest }
        let supported = plugins.map { plugin in
            "\(plugin.name): \(plugin.versions.sorted().map(\.rawValue).joined(separator: ", "))"
        }
        throw StellarError(
            .failedPrecondition,
            "the CNI plugins have no version from 0.3.1 to 1.0.0 in common (\(supported.joined(separator: "; "))); "
                + "install CNI plugins 0.6 or newer"
        )
    }
}
