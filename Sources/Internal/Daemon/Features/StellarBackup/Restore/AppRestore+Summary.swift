import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarSystem
import SwiftProtobuf

extension AppRestore {
    /// The plan that the user is asked to confirm.
    func summary() async -> BackupRestoreSummary {
        var summary = BackupRestoreSummary()
        summary.backup = backup?.id ?? ""
        summary.time.seconds = backup?.time ?? 0
        summary.volumes = plan.parts.flatMap { node, part in part.volumes.map { describe($0, of: part, on: node) } }
            .sorted { $0.name < $1.name }
        let running = Set(current?.activeAssignment.entries.map(\.slot.service) ?? [])
        summary.stopping = (plan.definition == nil ? running.intersection(affectedServices) : running).sorted()
            .map { "\(plan.name).\($0)" }
        summary.changes = await serviceChanges + secretChanges + placementChanges() + hostMounts.changes
        summary.warnings = await plan.warnings + dataWarnings + imageWarnings()
        summary.warnings += await newerData()
        if let current, current.restore == nil, let next = plan.finalDefinition {
            summary.warnings += next.app.protectionsLost(since: current.app)
        }
        if saved == nil {
            describeDeploys(in: &summary)
        } else if VolumeID(source) == nil || !Set(plan.missing).isDisjoint(with: plan.volumes) {
            summary.warnings += plan.missingWarnings
        } else if !plan.missing.isEmpty {
            summary.changes.append("Not restored: \(plan.missing.names)")
        }
        if saved != nil, let release = plan.definition {
            for status in store.primaries(of: plan.name)
            where plan.missing.contains(status.volume) && !plan.volumes.contains(status.volume)
                && release.differs(from: status.lastUse, of: status.volume)
            {
                summary.warnings.append(
                    "volume \(status.volume) was used by another version, which may have migrated it. The restored version may not work with it"
                )
            }
        }
        // Nothing has used the volumes since an unfinished restore saved them.
        summary.discardsWrites =
            purpose != .giveUp && plan.volumes.contains { catalog.claims(of: $0).contains(where: \.hasData) }
            || !isCopy && !plan.dumpsWithoutVolumes.isEmpty
        switch undo {
        case .skip(let gaps): summary.notBackedUp = gaps
        case .save(let undo):
            let excluded = undo.excluded.sorted { $0.key < $1.key }
            summary.backsUpFirst = true
            summary.notBackedUp =
                undo.gaps + excluded.map { "\($1.joined(separator: ", ")) in volume \($0) (backup_exclude)" }
                + undo.dumps.keys.sorted().map { "what is written between the dump of \($0) and the stop of the app" }
        }
        if !erasing.isEmpty {
            let erased = erasing.flatMap { plan.parts[$0]?.volumes ?? [] }.map(\.id).sorted()
            summary.changes.append("The data and trash of \(erased.names) are deleted to make room.")
        }
        summary.deletesFirst = !erasing.isEmpty
        return summary
    }

    /// For a restore that keeps the release: names the deploys that the data has missed, and the steps that it needs.
    private func describeDeploys(in summary: inout BackupRestoreSummary) {
        guard let current, !isCopy else { return }
        let older = plan.parts.values.flatMap(\.volumes).filter { current.differs(from: $0.lastUse, of: $0.id) }
        guard !older.isEmpty else { return }
        if let version = older.compactMap(\.lastUse?.version).min(), version != current.release.id.number {
            let deploys = AppHistory(of: plan.name, in: store).revisions.filter { $0.release.id.number > version }
            summary.changes.append("The data is from version \(version). These versions came later:")
            summary.changes += deploys.reversed().map {
                "  \($0.release.id.number)  \(WallClock.rfc3339($0.time))  \($0.command)"
            }
        }
        for volume in older.sorted(by: { $0.id < $1.id }) {
            if plan.reruns.isSuperset(of: current.dueServices(for: volume.status)) {
                let work = current.describeWork(for: volume.status)
                summary.changes += work.map { ["Runs again for \(volume.id): \($0)"] } ?? []
            } else if let lag = current.describeLag(of: volume.status) {
                summary.warnings.append("afterwards, \(lag)")
            }
            if current.isBehind(volume.status) {
                summary.warnings.append(
                    "a later version of \(plan.name) has migrated the data of volume \(volume.id), which version "
                        + "\(current.release.id.number) may not be able to read"
                )
            }
        }
        summary.offersCode =
            backup?.beforeRestore == nil && VolumeID(source) != nil
            && manifest?.state.desiredApp(named: plan.name) != nil
    }

    /// Offers the copies that have later writes than the backup, unless the primary has those too.
    private func newerData() async -> [String] {
        guard !isCopy, let time = backup?.time else { return [] }
        let nodes = await apps.context.nodes()
        let reports = apps.context.cache.volumeReports(of: plan.name, nodes: nodes)
        return reports.filter { plan.volumes.contains($0.volume) }.flatMap { report in
            report.promotable.filter { holder in
                let isRedundant = report.condition == .ready && holder.status.role == .copy
                return !isRedundant && holder.status.updatedAt ?? .max > time
                    && nodes.availableIDs.contains(holder.node)
            }.map { holder in
                let data = VolumeReport.describe(holder, now: session.context.clock.unixSeconds)
                let isReplaced = plan.parts[holder.node]?.volumes.contains { $0.id == report.volume } == true
                let fate =
                    isReplaced
                    ? "The restore moves it to the trash. "
                    : holder.status.role == .copy
                        ? "After the restore, it goes to the trash if \(holder.node) is needed for a standby copy. "
                        : ""
                return
                    "\(data) of volume \(report.volume) \(holder.status.updatedAt == nil ? "may be" : "is") newer than "
                    + "this backup. \(fate)To use it, do not restore, but run: \(Remedy("volumes", "promote", report.volume, "--node", holder.node))"
            }
        }
    }

    private func imageWarnings() async -> [String] {
        guard let definition = plan.definition else { return [] }
        let included = saved == nil ? [] : manifest?.images.flatMap(\.images.keys) ?? []
        return await apps.missingImages(of: definition, besides: Set(included)).sorted(by: <).map { service, reason in
            "the restore cannot finish, because \(plan.name).\(service) cannot get its image: \(reason)"
        }
    }

    /// The services whose image the restore changes.
    var servicesWithOtherImages: [Service] {
        (plan.definition?.pinned.services ?? []).filter {
            current?.pinned.service(named: $0.name)?.hasImage(of: $0) == false
        }
    }

    /// The places where the restored version would find data that the backup does not have.
    var dataLeftAsItIs: [String] {
        let used = catalog.claims.filter(\.hasData).map(\.volume).filter {
            plan.definition?.app.services(using: $0).isEmpty == false
        }
        let upgraded: [Service] = servicesWithOtherImages
        // A backup of some volumes stands only for the services that got a new image. The plan warns about the rest.
        let left: [VolumeID] = Set(used).subtracting(plan.volumes).union(plan.missing).sorted().filter { volume in
            backup?.isOfSomeVolumes != true
                || upgraded.contains {
                    !$0.canOverlap && $0.volumes.contains { $0.name == volume.name && !$0.readOnly }
                }
        }
        return left.map { "volume \($0)" }
    }

    private func describe(
        _ volume: RestoreData.Volume,
        of part: RestoreData,
        on node: String
    ) -> BackupRestoreSummary.Volume {
        let dump = part.dumps.first { dump in dump.replaces.contains { $0.moved(to: plan.name) == volume.id } }
        var row = BackupRestoreSummary.Volume()
        (row.name, row.node) = ("\(volume.id)", node)
        row.size = volume.saved?.size ?? dump?.size ?? 0
        row.source = volume.saved != nil ? "files" : dump != nil ? "dump" : "empty"
        return row
    }

    /// The app's new group, and the ports that become public.
    private func placementChanges() async -> [String] {
        guard !removesApp, let after = movedApp else { return [] }
        let groups = after.groupChanges(since: current, among: await apps.context.nodes()).map { "\($0)." }
        return await groups + apps.context.portNotes(moving: current, to: after)
    }

    private var serviceChanges: [String] {
        let name = plan.name
        var lines: [String] = []
        if removesApp { return ["\(name) is removed, because it was not deployed at that time."] }
        guard let after = plan.finalDefinition ?? current else {
            let next: Remedy =
                store.awaitedSite(of: name) == nil ? Remedy("deploy") : Remedy("backups", "restore", name)
            return ["\(name) is not deployed, so nothing starts. To use the data: \(next)"]
        }
        // An app that is being restored has temporary settings.
        if let current, current.restore == nil, plan.definition != nil {
            lines += after.changeSummary(since: current).map { "Changes to \(name).\($0)" }
        }
        for service in after.app.services.map(\.name) where after.isTurnedOff(service) {
            let loads =
                plan.definition?.app.service(named: service)?.replicas ?? 0 > 0
                ? "runs while a dump loads, and then " : ""
            let state = after.override(of: service).isRemoved ? "removed" : "stopped"
            lines.append("\(name).\(service) \(loads)stays \(state). To start it: \(after.commandToStart(service))")
        }
        return lines
    }

    /// The secrets that now have another value than in `versions`.
    private func secrets(differingFrom versions: [String: String]) -> [String] {
        apps.secrets.secrets(of: plan.name).versions.filter { versions[$0.key] ?? $0.value != $0.value }.keys.sorted()
    }

    private var secretChanges: [String] {
        secrets(differingFrom: saved?.secretVersions ?? [:]).map {
            "Secret \(plan.name).\($0) gets the value that it had at that time."
        }
    }

    private var dataWarnings: [String] {
        guard !isCopy, let manifest else { return [] }
        var lines: [String] = []
        for volume in plan.parts.values.flatMap(\.volumes).sorted(by: { $0.id < $1.id }) {
            guard let paths = volume.saved?.excluded.nonEmpty else { continue }
            lines.append("volume \(volume.id) comes back without its excluded paths: \(paths.joined(separator: ", "))")
        }
        let then = manifest.state.desiredApp(named: plan.name)
        if let then, then.release.stop != nil, then.release.parent != nil {
            lines.append("this backup was made after a deploy had failed. \(then.adviceToGoBack)")
        }
        guard saved != nil else {
            lines += plan.volumes.filter { current?.app.services(using: $0).isEmpty == true }.map {
                "no service mounts volume \($0), so \(plan.name) will not use this data"
            }
            let old = then?.app.secretVersions ?? [:]
            return lines
                + secrets(differingFrom: old).map {
                    "secret \(plan.name).\($0) has changed since this backup; if the data needs its old value, restore the whole app"
                }
        }
        if current == nil, store.awaitedSite(of: plan.name) == nil, plan.volumes.contains(where: catalog.exists) {
            lines.append(
                "\(plan.name) was removed, but still has its volumes; to keep their newer data, deploy it instead"
            )
        }
        return lines
    }
}
