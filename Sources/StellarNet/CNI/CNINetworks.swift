import StellarSystem

/// The two networks of each container, loopback and bridge, with their plugins.
struct CNINetworks: Sendable {
    var loopback: CNINetwork
    var bridge: CNINetwork
    /// The paths of all plugins.
    var executables: [String]

    /// Whether the plugins and iptables are still installed. Blocks.
    var areInstalled: Bool {
        executables.allSatisfy(ProgramSearch.isExecutable) && ProgramSearch.path(of: "iptables") != nil
    }

    /// Finds the plugins and the newest CNI version they have in common.
    ///
    /// - Throws: `StellarError` if a plugin is missing or does not report its versions.
    static func find(for configuration: ContainerNetworkConfiguration, mtu: UInt32?) async throws -> CNINetworks {
        let own = configuration.ownPluginDirectory.map { [$0] } ?? []
        // CNI_PATH. The bridge plugin uses it only to find the IPAM plugin.
        let paths = own + configuration.pluginPaths
        let ipam = CNIConfiguration.IPAM(configuration)
        let places = [
            ("bridge", configuration.pluginPaths), ("loopback", configuration.pluginPaths),
            (ipam.type, paths),
        ]
        let timeout = configuration.pluginTimeout
        let plugins = try await BlockingThreads.run {
            try ProgramSearch.require("iptables")
            return try places.map { name, paths in
                CNIPlugin(name: name, path: try CNIPluginPaths.find(name, in: paths), timeout: timeout)
            }
        }
        let version = try await commonVersion(of: plugins, paths)
        let bridge = CNIConfiguration.bridge(.init(name: configuration.bridge, ipam: ipam, mtu: mtu))
        return CNINetworks(
            loopback: CNINetwork(plugin: plugins[1], configuration: .loopback, version: version, pluginPaths: paths),
            bridge: CNINetwork(plugin: plugins[0], configuration: bridge, version: version, pluginPaths: paths),
            executables: plugins.map(\.path)
        )
    }

    private static func commonVersion(of plugins: [CNIPlugin], _ paths: [String]) async throws -> CNIVersion {
        let versions = try await withThrowingTaskGroup(of: (Int, Set<CNIVersion>).self) { group in
            for (index, plugin) in plugins.enumerated() {
                group.addTask { (index, try await plugin.supportedVersions(pluginPaths: paths)) }
            }
            var versions = [Set<CNIVersion>](repeating: [], count: plugins.count)
            for try await (index, supported) in group { versions[index] = supported }
            return versions
        }
        return try CNIPlugin.commonVersion(of: zip(plugins, versions).map { (name: $0.name, versions: $1) })
    }
}
