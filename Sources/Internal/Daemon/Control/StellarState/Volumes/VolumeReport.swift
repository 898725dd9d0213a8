package import StellarCore
package import StellarPlanning
import StellarStore

/// The state of one volume in the cluster, with explanations for `sctl ps`, `why`, `volumes list` and `cluster health`.
package struct VolumeReport: Sendable {
    package enum Condition: Sendable, Hashable {
        /// The primary is on a reachable node, or that node is about to create it.
        case ready
        /// The node with the volume's primary is down, unreachable, or was removed with `sctl node remove`.
        case unreachable
        /// The primary's node is up but does not have the data. It was reinstalled, or its disk is not mounted.
        case missing
        /// Several nodes claim to have the volume's primary, typically after a network partition.
        case conflict
        /// The volume was deleted. Some nodes may still have copies.
        case deleted
    }

    package let volume: VolumeID
    package let claims: [VolumeClaim]
    package let primary: VolumeClaim?
    /// The nodes that have a primary, copy or diverged data of the volume, with the newest data first and diverged data last.
    package let holders: [NodeVolume]
    package let condition: Condition
    /// Whether the primary's node was removed with `sctl node remove`, and has not come back.
    package let isOnForgottenNode: Bool
    package let backup: VolumeBackup?
    /// The site that the volume belongs to, which limits the advice; nil if it has none.
    private let site: SiteNodes?

    /// Determines the condition of `volume` from its claims in `catalog` and the nodes' reports.
    ///
    /// - Parameter holders: the volume data that the nodes report. Entries for other volumes are ignored.
    /// - Parameter available: the names of the nodes that are up.
    package init(
        _ volume: VolumeID,
        catalog: VolumeCatalog,
        holders: [NodeVolume],
        available: Set<String>,
        store: any StoreBackend,
        site: SiteNodes? = nil
    ) {
        self.volume = volume
        self.site = site
        backup = store.lastBackup(of: volume)
        claims = catalog.claims(of: volume)
        primary = catalog.primary(of: volume)
        // Mark data from an older epoch as diverged here, because a node that is down cannot update its own volume status.
        let own = holders.filter { $0.id == volume }.map { holder in
            var holder = holder
            if catalog.hasDiverged(holder.status) { holder.status.role = .diverged }
            return holder
        }
        self.holders = own.filter { $0.status.role != .diverged } + own.filter { $0.status.role == .diverged }
        isOnForgottenNode = primary?.node.map { !available.contains($0) && store.isForgotten($0) } ?? false
        guard let primary, let node = primary.node else {
            condition = catalog.exists(volume) ? .conflict : .deleted
            return
        }
        let isPresent =
            primary.hasData
            ? self.holders.contains { $0.node == node && $0.status.fulfils(primary) }
            : primary.disk == nil || primary.disk == store.get(node, from: Tables.volumeDisks)
        condition = !available.contains(node) ? .unreachable : isPresent ? .ready : .missing
    }

    /// The volume's data on all nodes, except for the primary itself.
    package var others: [NodeVolume] { holders.filter { $0.node != primary?.node || $0.status.role != .primary } }

    /// The ``others`` that may become the primary. Data on a node of another site may not.
    package var promotable: [NodeVolume] { others.filter { site?.isForeign($0.node) != true } }

    /// The copies of earlier states of the primary, which a standby update may overwrite. Diverged data is excluded.
    package var copies: [NodeVolume] {
        others.filter {
            $0.status.role == .copy && $0.status.claim.id == primary?.id || primary?.descends(from: $0.status) == true
        }
    }

    /// Says why replicas cannot use the volume, and what an operator can do; nil if they can use it.
    ///
    /// - Parameter now: seconds since 1970.
    package func problem(now: Int64) -> String? {
        let node = primary?.node ?? ""
        switch condition {
        case .ready: return nil
        case .deleted:
            guard let target = claims.lazy.compactMap(\.renamedTo).first else {
                let undelete = "If it is still in the trash, bring it back: \(Remedy("volumes", "undelete", volume))"
                return "volume \(volume) was deleted. " + choices(undelete, now: now)
            }
            return "volume \(volume) was renamed to \(target). Use the new name in the app file"
        case .conflict where holders.isEmpty:
            return "volume \(volume) is missing from the disks of all nodes that had it. "
                + choices("If a disk is not mounted, mount it", now: now)
        case .conflict:
            let nodes = claims.filter(\.hasData).compactMap(\.node).sorted().joined(separator: " and ")
            return "volume \(volume) has different data on \(nodes), because both used it during a network partition. "
                + "\(sizeHint). Choose one (the other is kept): \(Remedy("volumes", "promote", volume, "--node", "NODE"))"
        case .unreachable where isOnForgottenNode:
            return "volume \(volume) is on \(node), which was removed from the cluster. "
                + choices(
                    "If you have an exported archive: \(Remedy("volumes", "import", volume, "--node", "NODE"))",
                    now: now
                )
        case .unreachable:
            return "volume \(volume) is on \(node), which is unreachable. " + choices("Wait for \(node)", now: now)
        case .missing:
            return "volume \(volume) is missing from the disk of \(node). "
                + choices("If the disk is not mounted, mount it", now: now)
        }
    }

    private func choices(_ first: String, now: Int64) -> String {
        let promotions = promotable.map { holder in
            "Or use \(Self.describe(holder, now: now)): \(Remedy("volumes", "promote", volume, "--node", holder.node))"
        }
        let hint = others.contains { $0.status.role == .diverged } ? [sizeHint] : []
        // The data of an unreachable node is probably intact, so do not suggest starting without it.
        let mayReturn = condition == .unreachable && !isOnForgottenNode
        let restore =
            backup.map { "Or go back to \($0)" }
            ?? (mayReturn ? "If the data is lost for good and you have backups" : "If you have backups")
        // A dump is restored only with its app.
        let subject = backup?.isDump == true ? volume.app : volume.description
        var lastResorts = ["\(restore): \(Remedy("backups", "restore", subject))"]
        if let site, !site.isAvailable {
            lastResorts = [
                "Its backups can be restored only at the site \(site.name), where no node is up. To replace a lost node, "
                    + "add another one, and label it: \(Site.commandToJoin(site.name))"
            ]
        } else if !mayReturn {
            lastResorts.append("Or start with an empty volume: \(Remedy("volumes", "reset", volume))")
        }
        return ([first] + promotions + hint + lastResorts)
            .joined(separator: ". ")
    }

    /// Advice to show wherever diverged data is offered. Such data can be anything from empty to the only complete copy.
    package var sizeHint: String {
        "To see how much data each node has: \(Remedy("volumes", "list", "--size", volume))"
    }

    /// Describes a node's copy or diverged data to the user, such as `the copy on ctr-01 (5 minutes old)`.
    package static func describe(_ holder: NodeVolume, now: Int64) -> String {
        let kind = holder.status.role == .copy ? "the copy" : "the diverged data"
        return "\(kind) on \(holder.node)" + (age(of: holder.status, now: now).map { " (\($0) old)" } ?? "")
    }

    private static func age(of status: VolumeStatus, now: Int64) -> String? {
        status.updatedAt.map { RelativeTime.format(.seconds(min(max(now &- $0, 1), 1 << 32))) }
    }

    /// Problems that do not stop replicas: diverged data, and standby copies that are missing or overdue.
    package func warnings(standby: StandbyPolicy?, now: Int64) -> [String] {
        guard condition == .ready else { return [] }
        let warnings = others.filter { $0.status.role == .diverged }.map { holder in
            let origin = Self.age(of: holder.status, now: now).map { " (a former standby copy, \($0) old)" } ?? ""
            let rule =
                primary?.passedOver(holder.status) == true
                ? "It goes to the trash if \(holder.node) is needed for a standby copy. "
                : "Until you delete it, \(holder.node) cannot hold a standby copy. "
            let effect = standby == nil ? "" : rule
            let promote: Remedy = Remedy("volumes", "promote", volume, "--node", holder.node)
            return "\(holder.node) has diverged data for volume \(volume)\(origin), "
                + "which may contain writes that the primary lacks. \(effect)"
                + "\(sizeHint). To save the diverged data: \(Remedy("volumes", "export", volume, "--node", holder.node)). "
                + (promotable.contains(holder) ? "To use it instead: \(promote). " : "")
                + "To delete it: \(Remedy("volumes", "delete", volume, "--node", holder.node))"
        }
        return warnings + [standbyWarning(standby, now: now)].compactMap(\.self)
    }

    /// Describes missing or overdue standby copies. A copy is overdue when it has missed two updates, with a minute of slack.
    package func standbyWarning(_ standby: StandbyPolicy?, now: Int64) -> String? {
        guard condition == .ready, let standby,
            let created = holders.first(where: { $0.node == primary?.node })?.status.createdAt
        else { return nil }
        let limit = now - 2 * standby.every.components.seconds - 60
        let fresh = copies.count { $0.status.updatedAt ?? 0 >= limit }
        guard fresh < standby.copies, created < limit else { return nil }
        let overdue = copies.dropFirst(fresh).map { "; \(Self.describe($0, now: now)) is overdue" }
        return "volume \(volume) has \(fresh) of \(standby.copies) standby copies up to date\(overdue.joined())"
    }
}

extension LiveAppCache {
    /// The volumes that the name of a volume, app, service or replica stands for. A volume wins over a service of the same name.
    package func volumes(named name: String, among volumes: [VolumeID]) -> [VolumeID] {
        if let volume = VolumeID(name), volumes.contains(volume) { return [volume] }
        guard let selection = Selection(name) else { return [] }
        let spec = current.apps[selection.app]?.app
        return volumes.filter { volume in
            guard volume.app == selection.app else { return false }
            guard let service = selection.service else { return true }
            if let replica = volume.replica { return selection.contains(replica) }
            return spec?.services(using: volume).contains { $0.name == service } ?? false
        }
    }

    /// A report for each volume that exists, has data on some node, or was deleted while a replica needs it. Sorted by volume.
    ///
    /// - Parameter app: nil for all apps.
    package func volumeReports(of app: String? = nil, nodes: [NodeView]) -> [VolumeReport] {
        let catalog = volumeCatalog(of: app)
        let holders = Dictionary(grouping: store.volumes(of: app), by: \.id)
        let available = nodes.availableIDs
        let needed = catalog.volumes.filter {
            catalog.exists($0) || current.apps[$0.app]?.replicas(using: $0).isEmpty == false
        }
        let volumes: [VolumeID] = Set(needed).union(holders.keys).sorted()
        let sites: [String: SiteNodes] = Set(volumes.map(\.app)).reduce(into: [:]) {
            $0[$1] = site(of: $1, among: nodes)
        }
        return volumes.map {
            VolumeReport(
                $0,
                catalog: catalog,
                holders: holders[$0] ?? [],
                available: available,
                store: store,
                site: sites[$0.app]
            )
        }
    }
}
