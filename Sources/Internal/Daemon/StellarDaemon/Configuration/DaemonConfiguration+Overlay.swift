import StellarPeers
import StellarSystem

/// A cluster gets its overlay when it is created. Each node saves it, and only the `Overlay` setting changes it.
extension DaemonConfiguration {
    /// nil if the node is new, or its cluster uses `routes` although nobody chose that.
    var chosenOverlay: OverlayKind? { self.configuredOverlay ?? savedOverlay }

    /// The overlay that the node uses.
    var overlay: OverlayKind { chosenOverlay ?? .routes }

    /// - Throws: ``StartError`` if the saved overlay is damaged. Guessing could send traffic in the clear.
    mutating func loadSavedOverlay() throws {
        guard let name = try NodeIdentity.overlay(in: identityPath) else { return }
        savedOverlay = OverlayKind(rawValue: name)
        guard chosenOverlay == nil else { return }
        throw StartError(
            "the overlay that is saved in \(identityPath) is not valid; set Overlay to that of the other nodes",
            status: .badConfiguration
        )
    }

    /// Returns the configuration with the cluster's overlay, and saves a changed setting for later starts.
    func settlingOverlay(of identity: NodeIdentity) throws -> DaemonConfiguration {
        var settled: DaemonConfiguration = self
        try settled.loadSavedOverlay()
        if let configured = self.configuredOverlay, configured != settled.savedOverlay {
            try identity.saveOverlay(configured.rawValue)
        }
        return settled
    }
}
