import Glibc
import StellarAPI
import StellarPlatform
import StellarSystem

/// Builds this host's configuration from the defaults, the file and the flags.
package enum DefaultConfiguration {
    /// The defaults of this host, as `stellar config` prints them.
    ///
    /// - Parameter interface: The network interface whose address to use, or nil to detect one.
    package static func text(nodeID: String?, interface: String?, peers: [String], namespace: String?) -> String {
        var configuration = defaults(interface: interface ?? environmentVariable("STELLAR_CONFIG_NIC"))
        if let id = nodeID ?? environmentVariable("STELLAR_CONFIG_NODE_ID") { configuration.nodeID = id }
        if let namespace = namespace ?? environmentVariable("CONTAINERD_NAMESPACE") {
            configuration.namespace = namespace
        }
        let given = environmentVariable("STELLAR_CONFIG_PEERS")?.split(separator: ",").map(String.init) ?? []
        configuration.peers = peers.isEmpty ? given : peers
        return ConfigurationFile.text(configuration)
    }

    /// Loads the daemon's configuration. Flags override the file, which overrides the defaults.
    package static func load(
        file: String?,
        flags: ServerFlag.Arguments
    ) throws(ConfigurationError) -> DaemonConfiguration {
        var configuration = defaults(interface: nil)
        if let namespace = environmentVariable("CONTAINERD_NAMESPACE") { configuration.namespace = namespace }
        if let token = environmentVariable("STELLAR_JOIN") { configuration.joinToken = token }
        if let file { try ConfigurationFile.apply(try read(file), name: file, to: &configuration) }
        try configuration.apply(flags)
        // The daemon reports a failure when it starts. Other commands may run without access to the data directory.
        try? configuration.loadSavedOverlay()
        configuration.followRenumbering(to: AddressDetection.candidates())
        return configuration
    }

    private static func defaults(interface: String?) -> DaemonConfiguration {
        let configured = AddressDetection.choose(from: AddressDetection.candidates(), interface: interface)
        return DaemonConfiguration(hostName: AddressDetection.hostName(), address: configured)
    }

    private static func read(_ path: String) throws(ConfigurationError) -> [UInt8] {
        do {
            return try FileBytes.read(path, limit: ConfigurationFile.maximumBytes)
        } catch {
            throw ConfigurationError(["cannot read \(path): \(error)"])
        }
    }
}
