import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

// The commands that give a volume another primary: promote, reset and undelete.
extension VolumeCommands {
    /// Makes a node's copy or diverged data the primary of a group of volumes.
    ///
    /// - Parameters:
    ///   - node: nil picks the reachable node with the newest data.
    ///   - isConfirmed: false only throws an error that says what would be lost.
    package func promote(_ name: String, on node: String?, isConfirmed: Bool) async throws -> Outcome {
        let all = try await finder.group(named: name)
        let available = await context.nodes().availableIDs
        let first = all.first { $0.condition != .ready } ?? all[0]
        let newest = first.condition == .conflict ? nil : first.promotable.first { available.contains($0.node) }?.node
        let own = context.node.id
        let isHome = all.allSatisfy { $0.condition == .ready && $0.primary?.node == own }
        if isHome, node ?? newest ?? own == own, !context.store.hasExchanged,
            all.contains(where: { !$0.copies.isEmpty })
        {
            return try await startWithoutSync(all, isConfirmed: isConfirmed)
        }
        guard let node = node ?? newest else {
            let problem = first.condition == .conflict ? first.problem(now: context.clock.unixSeconds) : nil
            throw AppError(
                .failedPrecondition,
                problem
                    ?? "no reachable node has a copy of volume \(first.volume) (see: \(Remedy("volumes", "list", first.volume)))"
            )
        }
        // If only some volumes of the group are broken, the others keep their primaries.
        let broken = all.filter { $0.condition != .ready }
        let group = broken.isEmpty ? all.filter { $0.primary?.node != node } : broken
        guard !group.isEmpty else {
            throw AppError(.alreadyExists, "\(node) already has the primary of volume \(first.volume)")
        }
        let losses = try group.map { report in
            guard let holder = report.holders.first(where: { $0.node == node }) else {
                throw AppError(
                    .notFound,
                    "\(node) has no copy of volume \(report.volume) (see: \(Remedy("volumes", "list", report.volume)))"
                )
            }
            let source = VolumeReport.describe(holder, now: context.clock.unixSeconds)
            let writes =
                holder.status.updatedAt.map { "without the writes made after \(WallClock.rfc3339($0))" }
                ?? "without the writes made on other nodes, whose data is kept as diverged"
            let isOutdated =
                holder.status.handover.isEmpty && report.primary?.snapshot == nil
                && report.primary?.id == holder.status.claim.id && report.primary != holder.status.claim
            return "volume \(report.volume) will continue from \(source), \(writes)"
                + (isOutdated ? ", and as it was before its last restore" : "")
        }
        return try await replacePrimary(of: group, by: .promote, on: node, losses: losses, isConfirmed: isConfirmed)
    }

    /// Uses this node's primaries, which are waiting for a sync with another node. The claims do not change, so a promotion
    /// that this node has missed still wins.
    private func startWithoutSync(_ group: [VolumeReport], isConfirmed: Bool) async throws -> Outcome {
        let outcome = Outcome(volumes: group.map(\.volume), node: context.node.id)
        guard isConfirmed else {
            throw AppError(
                .failedPrecondition,
                "nothing was changed, because this can lose data: if a copy of volume \(group[0].volume) was promoted, "
                    + "new writes on \(outcome.node) will end up as diverged data. To continue, add --yes"
            )
        }
        try await dispatcher.perform(.confirm, outcome.volumes, on: outcome.node) { _ in }
        return try await dispatcher.start(outcome, leaving: group)
    }

    /// Replaces the selected volumes with empty ones. If some of them have no usable primary, only those are replaced.
    ///
    /// - Parameter node: where to create the empty volumes; nil keeps the primary's node if it is reachable.
    /// - Parameter isConfirmed: if false, only throws an error that says which data would be lost.
    package func reset(_ name: String, on node: String?, isConfirmed: Bool) async throws -> Outcome {
        let named = try await finder.reports(named: name)
        let broken = named.filter { $0.condition != .ready }
        let reports = broken.isEmpty ? named : broken
        _ = try await finder.group(named: name)
        let losses = reports.map { report in
            let copy = report.promotable.first.map { ", although \($0.node) has data that you could promote instead" }
            let backup = report.backup.map { ", although you could restore \($0) instead" }
            return "volume \(report.volume) will start empty\(copy ?? backup ?? "")"
        }
        let home = reports[0].condition == .unreachable ? nil : reports[0].primary?.node
        var chosen = node ?? home
        if chosen == nil {
            let desired = context.cache.current.apps[reports[0].volume.app]
            chosen = try await VolumeDestination(of: reports.map(\.volume), in: desired, finder: finder)
                .choose(nil, leaving: []).id
        }
        return try await replacePrimary(
            of: reports,
            by: .reset,
            on: chosen ?? "",
            losses: losses,
            isConfirmed: isConfirmed
        )
    }

    /// Makes data in the trash the primary of its volume.
    ///
    /// - Parameter item: the id of an item in the trash; nil takes the item with the newest data.
    ///
    /// The secrets that were removed with the app come back too. An app's name stands for the volumes deleted with it.
    package func undelete(_ name: String, item: String?, isConfirmed: Bool) async throws -> Outcome {
        let app = String(name.prefix { $0 != "." })
        var outcome = Outcome(volumes: [], node: "")
        var names = [name]
        if name == app, item == nil {
            let catalog = context.cache.volumeCatalog(of: app)
            let trashed = Set(context.store.trashedVolumes().map(\.item.status.volume).filter { $0.app == app })
            let hasSecrets = !context.store.entries(in: Tables.secretTrash, under: app).isEmpty
            let deleted: Set<VolumeID> = trashed.filter { !catalog.exists($0) }
            let earlier: Set<VolumeID> = context.volumesDeletedEarlier(than: app, among: deleted)
            names = deleted.subtracting(earlier).sorted().map { "\($0)" }
            let existing: [VolumeID] = trashed.filter(catalog.exists).sorted()
            if let first = existing.first {
                let (subject, object, each): (String, String, String) =
                    existing.count == 1
                    ? ("volume \(first) exists", "it", "\(Remedy("volumes", "undelete", first))")
                    : (
                        "\(existing.count) volumes exist", "them",
                        "\(Remedy("volumes", "undelete", "VOLUME")) for each one in \(Remedy("volumes", "list", "--trash", app))"
                    )
                outcome.notes.append(
                    "\(subject) again. To replace \(object) and the app's secrets with those in the trash: \(Remedy("rm", app)), and then \(each)"
                )
            }
            outcome.notes += earlier.sorted().map {
                "volume \($0) was deleted before the app. To get it back too: \(Remedy("volumes", "undelete", $0))"
            }
            if names.isEmpty, !hasSecrets, outcome.notes.isEmpty { names = [name] }
        }
        var found: [Undeletion] = []
        let trash: [String: [TrashItem]] = Dictionary(grouping: context.store.trashedVolumes()) {
            "\($0.item.status.volume)"
        }
        for name in names { found.append(try await undeletion(of: name, item: item, among: trash[name] ?? [])) }
        // A volume that loses no writes needs no question, so a node takes all of those at once.
        let canGroup: Bool = FeatureLevel.objection(to: "", needing: 2, among: await context.members()) == nil
        let isBatched: (Undeletion) -> Bool = { [count = found.count] in
            canGroup && $0.losses.isEmpty && count <= VolumeRequest.maximumVolumes
        }
        let batches: [String: [Undeletion]] = Dictionary(grouping: found.filter(isBatched), by: \.node)
        for group in batches.sorted(by: { $0.key < $1.key }).map(\.value)
            + found.filter({ !isBatched($0) }).map({ [$0] })
        {
            let result: Outcome = try await replacePrimary(
                of: group.map(\.report),
                by: .undelete(item: group[0].item.id, others: group.dropFirst().map(\.item.id).nonEmpty),
                on: group[0].node,
                losses: group[0].losses,
                isConfirmed: isConfirmed
            )
            outcome = Outcome(
                volumes: outcome.volumes + result.volumes,
                node: result.node,
                notes: outcome.notes + result.notes
            )
        }
        let removal: Int64? = found.map(\.item.time).max()
        // The secrets must not change under data that stays.
        guard !names.isEmpty || outcome.notes.isEmpty else {
            throw AppError(.alreadyExists, outcome.notes.joined(separator: "; "))
        }
        outcome.notes += try await SecretCommands(context: context).undelete(of: app, near: removal, by: requester)
        return outcome
    }

    /// An item in the trash of a node that is to become a volume's primary.
    private struct Undeletion {
        var report: VolumeReport
        var item: TrashedVolume
        var node: String
        var losses: [String]
    }

    private typealias TrashItem = (node: String, item: TrashedVolume)

    private func undeletion(of name: String, item: String?, among trash: [TrashItem]) async throws -> Undeletion {
        let items: [TrashItem] = trash.filter { item ?? $0.item.id == $0.item.id }
        // The later attempts of a failed restore put only their own, incomplete data in the trash.
        let whole = items.filter { !$0.item.status.awaitsDump }.nonEmpty ?? items
        guard let volume = VolumeID(name), let (node, found) = whole.max(by: { $0.item.hasOlderData(than: $1.item) })
        else {
            throw AppError(
                .notFound,
                "no matching data for \"\(name)\" in the trash (see: \(Remedy("volumes", "list", "--trash", "--all-apps")))"
            )
        }
        try finder.checkAccess(to: [volume])
        await context.witnesses.catchUp(volume.app)
        try checkSecretsCanReturn(with: volume, deletedAt: found.time)
        let catalog = context.cache.volumeCatalog(of: volume.app)
        let report = VolumeReport(
            volume,
            catalog: catalog,
            holders: context.store.volumes(of: volume.app),
            available: await context.nodes().availableIDs,
            store: context.store
        )
        let time = WallClock.rfc3339(found.status.updatedAt ?? found.time)
        // No writes are lost only if the volume is deleted and this item was its last primary.
        let isComplete = found.status.handover.contains { $0.node == nil && catalog.claims(of: volume) == [$0] }
        let losses =
            isComplete
            ? []
            : ["the undeleted data of volume \(volume) is from \(time) on \(node), and lacks all later writes"]
        return Undeletion(report: report, item: found, node: node, losses: losses)
    }

    /// Throws if the app is running with other secrets than those that went to the trash with the data.
    private func checkSecretsCanReturn(with volume: VolumeID, deletedAt time: Int64) throws {
        var secrets: AppSecrets = SecretCommands(context: context).secrets(of: volume.app)
        var random: RandomSource = context.random
        let inUse: [String] = try secrets.restoreFromTrash(near: time, now: context.clock.unixSeconds, random: &random)
            .inUse
        guard !inUse.isEmpty else { return }
        throw AppError(
            .failedPrecondition,
            "nothing was changed, because that data of volume \(volume) may need the earlier values of the secrets "
                + "\(inUse.joined(separator: ", ")), and \(volume.app) now uses others. Remove the app, which keeps its "
                + "volumes: \(Remedy("rm", volume.app)). Then repeat this command, and deploy"
        )
    }

    private func replacePrimary(
        of reports: [VolumeReport],
        by action: VolumeRequest.Action,
        on node: String,
        losses: [String],
        isConfirmed: Bool
    ) async throws -> Outcome {
        try await finder.checkSite(of: reports[0].volume, allows: node)
        for report in reports where report.condition == .ready && report.primary?.hasData == true {
            try finder.checkUnused(
                report.volume,
                hint: ". If \(report.primary?.node ?? "") has just failed, try again in a few seconds"
            )
        }
        _ = try await context.availableNode(node)
        let relocation: VolumeRelocation = await VolumeRelocation(of: reports.map(\.volume), to: node, context)
        let desired = context.cache.current.apps[reports[0].volume.app]
        let trash: [TrashedVolume] = context.store.trashedVolumes().map(\.item)
        let lags = reports.compactMap { report -> String? in
            let source: VolumeStatus? =
                switch action {
                case .promote: report.holders.first { $0.node == node }?.status
                case .undelete(let id, let others):
                    trash.first { $0.status.volume == report.volume && ([id] + (others ?? [])).contains($0.id) }?.status
                default: nil
                }
            var data: VolumeStatus = source ?? VolumeStatus(blank: report.volume)
            data.steps = data.steps ?? StepLog()
            return desired?.describeLag(of: data)
        }
        guard isConfirmed || losses.isEmpty && relocation.notes.isEmpty else {
            let risk = losses.isEmpty ? "" : ", because this can lose data: \(losses.joined(separator: "; "))"
            let diverged = reports.first { $0.others.contains { $0.status.role == .diverged } }
            let hint = diverged.map { ". \($0.sizeHint)" } ?? ""
            let silent = reports.first { $0.condition == .unreachable }?.primary?.node
            let check = silent.map { "make sure that \($0) is really off, and " } ?? ""
            var sentences =
                ["nothing was changed\(risk)\(hint)."] + relocation.notes + lags.map { "Afterwards, \($0)." }
            sentences.append("To continue, \(check)add --yes")
            throw AppError(.failedPrecondition, sentences.joined(separator: " "))
        }
        let volumes = reports.map(\.volume)
        try await dispatcher.perform(action, volumes, on: node) { _ in }
        for loss in losses { context.events.add(.volumeReplaced, of: volumes[0].app, loss) }
        try await relocation.finish(by: requester)
        return try await dispatcher.start(
            Outcome(volumes: volumes, node: node, notes: losses + relocation.notes + lags),
            leaving: reports
        )
    }
}
