package import StellarCore
import StellarPlanning
import StellarStore

/// A site's app that a cluster restore has left out, because the cluster had no node at that site.
///
/// While the app waits, its backups do not expire, and a deploy does not start it without its data.
package struct AwaitedSite: Sendable, Hashable, Codable {
    package var app: String
    package var site: String
    /// The id of the backup that the cluster restore would have taken the app from.
    package var backup: String
    /// The volumes that had data.
    package var volumes: Set<VolumeID>

    package init(app: String, site: String, backup: String, volumes: Set<VolumeID>) {
        self.app = app
        self.site = site
        self.backup = backup
        self.volumes = volumes
    }

    /// Tells the user how to get the app back.
    package var explanation: String {
        "\(app) is not restored yet, and its backups are kept. If the site \(site) has no node, add one, and "
            + "label it: \(Site.commandToJoin(site)). Then restore the app: \(Remedy("backups", "restore", app)). "
            + "If the site is closed for good: \(Remedy("rm", app))"
    }
}

extension StoreBackend {
    /// The apps that wait for their sites, sorted by name.
    package var awaitedSites: [AwaitedSite] { keys(in: Tables.awaitedSites).sorted().compactMap(awaitedSite) }

    /// nil unless the app waits for its site. It no longer does once it is deployed, and no restore holds it.
    package func awaitedSite(of app: String) -> AwaitedSite? {
        guard let awaited = get(app, from: Tables.awaitedSites) else { return nil }
        guard let desired = try? records(of: app)?.merged() else { return awaited }
        return desired.restore == nil ? nil : awaited
    }
}
