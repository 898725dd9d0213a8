import SeededRandom
import SimulatedGossip

/// One thing that a ``SitesOperator`` does, or that happens to a site.
enum SiteAction {
    /// What a new version of the project has besides a new variable.
    enum Upgrade: CaseIterable {
        case schema, webImage, databaseImage
    }

    /// What goes wrong when an offline site comes back.
    enum Trouble: CaseIterable {
        case storageDown
        /// The link works for a few seconds, and fails once more.
        case flappingLink
    }

    /// Deploys a new version to all sites. It fails at those that are `broken`.
    case deploy([Upgrade], broken: [String: SiteModel.Code.Defect] = [:], isStorageDown: Bool = false)
    /// Deploys the latest version again, without its defects.
    case redeploy(String)
    case setSecret(String)
    case rollBack(String)
    case backUp
    case restore(String, OperatorModel.Restore, withCode: Bool = false)
    /// Restores a site that has two nodes while the one with its data is off, and then turns that node on again.
    case restoreOnSpareNode(String)
    case disconnect(String, SimulatedSites.Outage)
    case reconnect(String, Trouble? = nil)
    /// Loses every node, and restores the cluster on a new one, which is at a site or with nil a hub.
    case restoreCluster(at: String?)
    /// Adds a node at a site that a cluster restore has left out, and restores the site's app.
    case rebuild(String)
}

/// Chooses random actions that fit the sites' state, and whose results the models can predict.
struct SiteActionChooser {
    private var random: SplitMix64

    init(seed: UInt64) { random = SplitMix64(seed: seed) }

    mutating func next(for models: [String: SiteModel], in world: SimulatedSites) -> SiteAction {
        let sites: [String] = models.keys.sorted()
        // A site that is down comes first.
        for site in sites where world.isOnline(site) {
            guard let model = models[site], model.state.hasStopped else { continue }
            let hasBackup: Bool = model.target(of: .beforeDeploy) != nil
            return random.pick([.redeploy(site), .rollBack(site)] + (hasBackup ? [.restore(site, .beforeDeploy)] : []))
        }
        while true {
            // Most faults need several commands at one site.
            let site: String = random.pick(sites + [sites[0], sites[0]])
            guard let model = models[site] else { continue }
            if random.oneIn(20), models.values.allSatisfy({ $0.target(of: Self.latest) != nil }) {
                return .restoreCluster(at: random.oneIn(2) ? nil : random.pick(sites))
            }
            let action: SiteAction? =
                if world.nodes(at: site).isEmpty {
                    random.pick([.rebuild(site), .rebuild(site), .restore(site, Self.latest), .backUp])
                } else if world.isOnline(site) {
                    action(atOnline: site, model, in: world)
                } else {
                    action(atOffline: site, model)
                }
            if let action { return action }
        }
    }

    private static let latest: OperatorModel.Restore = .backup(id: nil, volume: nil)

    private mutating func action(atOnline site: String, _ model: SiteModel, in world: SimulatedSites) -> SiteAction? {
        if model.target(of: .undo) != nil, random.oneIn(4) { return .restore(site, .undo) }
        let nodes: [Int] = world.nodes(at: site)
        return switch Int.random(in: 0..<24, using: &random) {
        case 0..<4: deploy(breaking: site, mayLackStorage: true)
        case 4: .redeploy(site)
        case 5, 6: .setSecret(site)
        case 7..<10: .rollBack(site)
        case 10, 11: .backUp
        case 12..<16: restore(site, model)
        case 16, 17: model.target(of: .beforeDeploy).map { _ in .restore(site, .beforeDeploy) }
        case _ where nodes.contains(0): nil
        case 18, 19: nodes.count > 1 && model.target(of: Self.latest) != nil ? .restoreOnSpareNode(site) : nil
        default: .disconnect(site, random.pick(SimulatedSites.Outage.allCases + [.link]))
        }
    }

    private mutating func action(atOffline site: String, _ model: SiteModel) -> SiteAction? {
        switch Int.random(in: 0..<16, using: &random) {
        case 0..<5: deploy(breaking: site, mayLackStorage: false)
        case 5, 6: .setSecret(site)
        // A rollback would cancel the change of the secret, if nothing else is waiting.
        case 7, 8: model.waitingSecret == nil || model.waitingChange != nil ? .rollBack(site) : nil
        case 9: .backUp
        case 10, 11: restore(site, model)
        default: .reconnect(site, random.oneIn(3) ? random.pick(SiteAction.Trouble.allCases) : nil)
        }
    }

    private mutating func deploy(breaking site: String, mayLackStorage: Bool) -> SiteAction {
        let upgrades: [SiteAction.Upgrade] = SiteAction.Upgrade.allCases.filter {
            random.chance($0 == .databaseImage ? 0.25 : 0.6)
        }
        return .deploy(
            upgrades,
            broken: random.oneIn(3) ? [site: random.pick(SiteModel.Code.Defect.allCases)] : [:],
            isStorageDown: mayLackStorage && random.oneIn(10)
        )
    }

    private mutating func restore(_ site: String, _ model: SiteModel) -> SiteAction? {
        let id: String? = random.oneIn(2) ? nil : model.backups.randomElement(using: &random)?.id
        let volume: String? = random.pick([nil, nil, SiteModel.database] + SiteModel.volumes)
        let restore: OperatorModel.Restore = .backup(id: id, volume: volume)
        guard model.target(of: restore) != nil else { return nil }
        return .restore(site, restore, withCode: volume != nil && random.oneIn(3))
    }
}
