package import StellarAPI
package import StellarCore
package import StellarPlanning
package import StellarState
import StellarStore
import SwiftProtobuf

/// The state of all volumes, for `sctl volumes list`, `ps`, `why` and `cluster health`. It reads only the local store.
package struct VolumesView: Sendable {
    package var cache: LiveAppCache
    package var nodes: [NodeView]
    /// Seconds since 1970.
    package var now: Int64

    package init(cache: LiveAppCache, nodes: [NodeView], now: Int64) {
        self.cache = cache
        self.nodes = nodes
        self.now = now
    }

    /// Returns the volume problems of each of an app's replicas, with possible remedies. Replicas without problems are
    /// omitted.
    package func problemsOfReplicas(in desired: DesiredApp) -> [ContainerID: [String]] {
        let users = desired.volumeUsers
        guard !users.isEmpty else { return [:] }
        let catalog = cache.volumeCatalog(of: desired.app.name)
        let holders = Dictionary(grouping: cache.store.volumes(of: desired.app.name), by: \.id)
        let available = nodes.availableIDs
        let site: SiteNodes? = cache.site(of: desired.app.name, among: nodes)
        var problems: [ContainerID: [String]] = [:]
        for (replica, volumes) in users {
            // A volume without any claim is about to get one.
            let found = volumes.filter { !catalog.claims(of: $0).isEmpty }.compactMap {
                VolumeReport(
                    $0,
                    catalog: catalog,
                    holders: holders[$0] ?? [],
                    available: available,
                    store: cache.store,
                    site: site
                )
                .problem(now: now)
            }
            if !found.isEmpty { problems[replica] = found }
        }
        return problems
    }

    /// The volume findings for `sctl cluster health`. An unusable volume is a problem if a service uses it, and a
    /// warning otherwise.
    package var health: (problems: [String], warnings: [String]) {
        var problems = Set(cache.current.apps.values.flatMap { problemsOfReplicas(in: $0).values.joined() })
        var warnings: [String] = []
        let reports: [VolumeReport] = cache.volumeReports(nodes: nodes)
        let mounted: Set<VolumeID> = mountedVolumes(inAppsOf: reports.map(\.volume))
        for report in reports where report.condition != .deleted {
            warnings += self.warnings(of: report)
            guard let problem = report.problem(now: now) else { continue }
            if use(of: report.volume, mounted: mounted) == .unused {
                warnings.append(problem)
            } else {
                problems.insert(problem)
            }
        }
        return (problems.sorted(), warnings)
    }

    /// The response to `request`, without measured sizes.
    package func list(_ request: VolumeListRequest) throws -> VolumeListResponse {
        if let name = request.names.first(where: { Selection($0) == nil && VolumeID($0) == nil }) {
            throw StellarError(
                .invalidArgument,
                "invalid name \"\(name)\": specify a volume, an app, a service or a replica"
            )
        }
        func select(_ volumes: [VolumeID]) -> Set<VolumeID> {
            Set(request.names.isEmpty ? volumes : request.names.flatMap { cache.volumes(named: $0, among: volumes) })
        }
        func isShown(_ node: String) -> Bool { request.node.isEmpty || request.node == node }
        var response = VolumeListResponse()
        guard !request.trash else {
            let trash = cache.store.trashedVolumes()
            let selected = select(trash.map(\.item.status.volume))
            response.trash = trash.filter { isShown($0.node) && selected.contains($0.item.status.volume) }
                .map { VolumeTrashItem($0.item, on: $0.node) }
            return response
        }
        let apps: Set<String> = Set(request.names.map { String($0.prefix { $0 != "." }) })
        let reports: [VolumeReport] = cache.volumeReports(of: apps.count == 1 ? apps.first : nil, nodes: nodes)
        let selected = select(reports.map(\.volume))
        let mounted: Set<VolumeID> = mountedVolumes(inAppsOf: Array(selected))
        for report in reports where selected.contains(report.volume) {
            let rows = rows(of: report, mounted: mounted).filter { isShown($0.node) }
            guard !rows.isEmpty else { continue }
            response.volumes += rows
            if let problem = report.problem(now: now) { response.problems.append(problem) }
            response.warnings += warnings(of: report)
        }
        return response
    }

    private func warnings(of report: VolumeReport) -> [String] {
        let desired = cache.current.apps[report.volume.app]
        var warnings = report.warnings(standby: desired?.standby(of: report.volume), now: now)
        if let desired, desired.restore == nil,
            let status = report.holders.map(\.status).first(where: { $0.isPrimary(under: report.primary) }),
            desired.rollout == nil, let lag = desired.describeLag(of: status)
        {
            warnings.append(lag)
        }
        return warnings
    }

    /// One row for each claim, whether or not its node has the data, and then one for each other node that has data.
    private func rows(of report: VolumeReport, mounted: Set<VolumeID>) -> [VolumeVolume] {
        let claims = report.primary.map { [$0] } ?? report.claims.filter(\.hasData)
        let role: VolumeVolume.Role =
            switch report.condition {
            case .ready: report.primary?.hasData == true ? .primary : .new
            case .unreachable: .unreachable
            case .missing: .missing
            case .conflict, .deleted: .conflict
            }
        var template = VolumeVolume()
        template.id = "\(report.volume)"
        template.use = use(of: report.volume, mounted: mounted)
        template.global = services(using: report.volume).contains(where: \.isGlobal)
        var others = report.holders
        var rows: [VolumeVolume] = []
        for claim in claims {
            var row = template
            row.node = claim.node ?? ""
            row.role = role
            if let backup = report.backup { row.lastBackup = VolumeLastBackup(backup) }
            if let index = others.firstIndex(where: { $0.node == claim.node && $0.status.fulfils(claim) }) {
                let status = others.remove(at: index).status
                row.createdAt.seconds = status.createdAt
                if let time = status.lastFreezeMilliseconds { row.lastFreezeMs = time }
            }
            rows.append(row)
        }
        for holder in others {
            var row = template
            row.node = holder.node
            row.role = holder.status.role == .copy ? .copy : .diverged
            row.createdAt.seconds = holder.status.createdAt
            if let time = holder.status.updatedAt { row.updatedAt.seconds = time }
            if let size = holder.status.size { row.size = size }
            rows.append(row)
        }
        return rows
    }

    /// Returns the services that use a volume. During a rollout, this includes the services of older revisions.
    private func services(using volume: VolumeID) -> [Service] {
        (cache.current.apps[volume.app]?.specs ?? []).flatMap { $0.services(using: volume) }
    }

    /// Returns the volumes that replicas mount. It goes through each app's replicas once, instead of once for each volume.
    private func mountedVolumes(inAppsOf volumes: [VolumeID]) -> Set<VolumeID> {
        let apps: [DesiredApp] = Set(volumes.map(\.app)).compactMap { cache.current.apps[$0] }
        return Set(apps.flatMap(\.volumeUsers).flatMap(\.volumes))
    }

    private func use(of volume: VolumeID, mounted: Set<VolumeID>) -> VolumeVolume.Use {
        let apps = cache.current
        if mounted.contains(volume) { return .inUse }
        guard services(using: volume).isEmpty else { return .stopped }
        // A revision that this node has not received, or cannot read, may need the volume.
        return apps.undecodable[volume.app] == nil && cache.store.hasSynced ? .unused : .unknown
    }
}

extension VolumeTrashItem {
    fileprivate init(_ item: TrashedVolume, on node: String) {
        self.init()
        id = item.id
        volume = "\(item.status.volume)"
        self.node = node
        reason = item.reason.rawValue
        wasPrimary = item.wasPrimary
        trashedAt.seconds = item.time
        updatedAt.seconds = item.status.updatedAt ?? item.time
    }
}

extension VolumeLastBackup {
    fileprivate init(_ backup: VolumeBackup) {
        self.init()
        id = backup.id
        time.seconds = backup.time
        size = backup.size
        dump = backup.isDump
    }
}
