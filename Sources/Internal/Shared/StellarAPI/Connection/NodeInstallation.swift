import StellarPlatform

/// The node on this machine, as far as a client can tell without its daemon.
package enum NodeInstallation {
    package static let defaultDataDirectory = "/var/lib/stellar"

    /// Whether this machine is set up as a node, with the default paths.
    package static var exists: Bool {
        ["/etc/stellar.json", defaultDataDirectory].contains { (path: String) in access(path, F_OK) == 0 }
    }
}
