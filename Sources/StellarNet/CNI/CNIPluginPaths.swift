import StellarCore
import StellarSystem

/// Locates CNI plugin binaries.
package enum CNIPluginPaths {
    /// The plugin directories used by containerd, the CNI project's releases, and Debian.
    package static let standard = ["/opt/containerd/bin", "/opt/cni/bin", "/usr/lib/cni"]

    /// Returns the path of the first executable named `plugin` in `directories`.
    ///
    /// - Throws: `StellarError` `failedPrecondition` with the directories searched and how to install the plugin.
    static func find(_ plugin: String, in directories: [String]) throws(StellarError) -> String {
        let isPlainName = !plugin.isEmpty && !plugin.hasSlash && plugin != "." && plugin != ".."
        if isPlainName {
            for directory in directories where ProgramSearch.isExecutable("\(directory)/\(plugin)") {
                return "\(directory)/\(plugin)"
            }
        }
        throw StellarError(
            .failedPrecondition,
            "CNI plugin \(plugin) not found in \(directories.joined(separator: ", ")); \(remedy(plugin))"
        )
    }

    /// Returns the advice to show if a plugin is missing or broken.
    static func remedy(_ plugin: String) -> String {
        plugin == CNIConfiguration.ipamPlugin
            ? "restart the stellar daemon to install it"
            : "install the Debian package containernetworking-plugins, or correct the plugin paths (the daemon's CNIBinPaths)"
    }
}
