import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Finds the volumes that a user has named, and checks what a command may do with them.
struct VolumeFinder {
    let context: OrchestratorContext
    let requester: Requester

    /// The reports of the volumes that `name` (a volume, app, service or replica) selects. Fetches the latest volume claims
    /// from the other nodes first.
    func reports(named name: String) async throws -> [VolumeReport] {
        let app = String(name.prefix { $0 != "." })
        await context.witnesses.catchUp(app)
        let all = context.cache.volumeReports(of: app, nodes: await context.nodes())
        let named = Set(context.cache.volumes(named: name, among: all.map(\.volume)))
        let reports = all.filter { named.contains($0.volume) }
        guard !reports.isEmpty else {
            throw AppError(.notFound, "no volume matches \"\(name)\" (see: \(Remedy("volumes", "list", "--all-apps")))")
        }
        return reports
    }

    /// The report of the volume that `name` selects. Throws if `name` selects several volumes or the user may not access the
    /// volume.
    func report(named name: String) async throws -> VolumeReport {
        let reports = try await reports(named: name)
        guard reports.count == 1 else { throw ambiguous(name, reports.map(\.volume)) }
        try checkAccess(to: [reports[0].volume])
        return reports[0]
    }

    /// The reports of the volumes that `name` selects, plus all volumes that must stay on the same node as those.
    func group(named name: String) async throws -> [VolumeReport] {
        let named = try await reports(named: name).map(\.volume)
        let desired = context.cache.current.apps[named[0].app]
        let used = named.filter { desired?.app.services(using: $0).isEmpty == false }
        let wanted = used.isEmpty ? named : used
        let group = Set(desired?.volumes(tiedTo: wanted[0]) ?? []).union([wanted[0]])
        guard group.isSuperset(of: wanted) else { throw ambiguous(name, wanted) }
        try checkAccess(to: group.sorted())
        return context.cache.volumeReports(of: named[0].app, nodes: await context.nodes()).filter {
            group.contains($0.volume)
        }
    }

    private func ambiguous(_ name: String, _ volumes: [VolumeID]) -> AppError {
        let names = volumes.prefix(10).map(\.description).joined(separator: ", ")
        return AppError(.invalidArgument, "\(name) has several volumes; specify one: \(names)")
    }

    /// Throws if the user may not access the volumes' app, or if any node has marked one of the volumes as admin-only. The
    /// node that performs the action checks its own copy again.
    func checkAccess(to volumes: [VolumeID]) throws {
        guard let app = volumes.first?.app else { return }
        try requester.checkAccess(to: App(name: app))
        try requester.checkAccess(toExisting: context.cache.current.apps[app])
        for holder in context.store.volumes(of: app) where volumes.contains(holder.id) {
            try holder.status.checkAccess(by: requester)
        }
    }

    /// Throws if any replica in the app's desired state mounts the volume.
    func checkUnused(_ volume: VolumeID, hint: String = "") throws {
        guard let replica = context.cache.current.apps[volume.app]?.replicas(using: volume).first else { return }
        throw AppError(
            .failedPrecondition,
            "volume \(volume) is in use by \(replica). Stop it first: \(Remedy("stop", "\(replica.app).\(replica.service)"))\(hint)"
        )
    }

    /// Throws if a node belongs to another site than the volume's app, whose replicas and ports would follow the data.
    ///
    /// - Parameter isRestore: also refuses a node that belongs to no site.
    func checkSite(of volume: VolumeID, allows node: String, isRestore: Bool = false) async throws {
        guard let site = context.cache.site(of: volume.app, among: await context.nodes()),
            isRestore ? !site.contains(node) : site.isForeign(node)
        else { return }
        throw AppError(
            .failedPrecondition,
            "nothing was changed, because volume \(volume) belongs to the site \(site.name), and \(node) does not. "
                + "Choose a node with the label \(Site.nodeLabel)=\(site.name) (see: \(Remedy("node", "list")))"
        )
    }
}
