package import StellarCore

/// The backup that a deploy makes before new code can migrate the app's data.
package struct DeployBackup: Sendable, Hashable, Codable {
    /// Decides whether a deploy makes a backup.
    package struct Rule: Sendable {
        /// Whether the user has asked for a backup.
        var isRequested: Bool
        /// The app's volumes that have data.
        var volumes: [VolumeID]
        /// If the app was removed and has left its volumes: the digests of its images.
        var removedImages: Set<String>?

        package init(isRequested: Bool, volumes: [VolumeID], removedImages: Set<String>?) {
            self.isRequested = isRequested
            self.volumes = volumes
            self.removedImages = removedImages
        }
    }

    /// The backup of `sctl deploy --backup`.
    package static let requested: DeployBackup = DeployBackup(reason: "as requested")

    /// A clause for the user, such as `because shop.db gets a new image`.
    package var reason: String
    /// The only volumes to save; nil for the whole app.
    package var volumes: [VolumeID]?

    /// Whether the deploy ends if the backup fails. A storage outage must not block a hotfix of the user's own code.
    package var isRequired: Bool { volumes == nil }
}

extension DeployBackup.Rule {
    /// The backup before a deploy from `previous` to `next`; nil if it needs none.
    func backup(from previous: DesiredApp?, to next: DesiredApp, _ input: PlacementInput) -> DeployBackup? {
        if isRequested { return previous == nil && volumes.isEmpty ? nil : .requested }
        // The deploy that this one replaces has not got as far as its backup.
        let pending: DeployBackup? = previous?.rollout?.backup
        if pending?.isRequired == true { return pending }
        let (old, new): (App?, App) = ((pending == nil ? previous : previous?.unprepared)?.pinned, next.pinned)
        let upgrades: [(service: Service, volume: VolumeID)] = volumes.flatMap { volume in
            new.services(using: volume).filter { service in
                service.backsUp(volume) && service.volumes.contains { $0.name == volume.name && !$0.readOnly }
                    && !hasRun(service, on: volume, in: old)
            }.map { ($0, volume) }
        }
        func reason(_ services: [Service]) -> String? {
            services.map(\.name).min().map { "because \(next.name).\($0) gets a new image" }
        }
        if let reason = reason(upgrades.map(\.service).filter(\.isPulled)) { return DeployBackup(reason: reason) }
        // A version that starts beside the old one cannot migrate their data without breaking it at once.
        let alone = upgrades.filter { old != nil && $0.service.job == nil && !next.startsFirst($0.service, input) }
        return reason(alone.map(\.service)).map { DeployBackup(reason: $0, volumes: Set(alone.map(\.volume)).sorted()) }
    }

    /// Whether the image of a service has run on a volume.
    private func hasRun(_ service: Service, on volume: VolumeID, in old: App?) -> Bool {
        guard let old else { return removedImages?.contains(ImageReference(service.image)?.digest ?? "") ?? true }
        // A volume that was renamed has no users in the old version.
        let users: [Service] = old.services(using: volume).nonEmpty ?? old.services.filter { $0.name == service.name }
        return users.contains(where: service.hasImage)
    }
}
