package import StellarCore
package import StellarState
import StellarStore
import StellarSystem

/// The `sctl volumes` commands. They check the request against the whole cluster, and pass it to the node that has the data.
///
/// A `name` is a volume, or an app, service or replica, which stands for its volumes. All methods throw ``AppError``.
package struct VolumeCommands: Sendable {
    /// The result of a command.
    package struct Outcome: Sendable, Hashable {
        package var volumes: [VolumeID]
        /// The node that has the volumes' data after the command.
        package var node: String
        /// Warnings and hints for the user.
        package var notes: [String] = []
    }

    let context: OrchestratorContext
    let requester: Requester

    /// The reports of the volumes that `name` (a volume, app, service or replica) selects. Fetches the latest volume claims
    /// from the other nodes first.
    package func reports(named name: String) async throws -> [VolumeReport] {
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
    package func report(named name: String) async throws -> VolumeReport {
        let reports = try await reports(named: name)
        guard reports.count == 1 else { throw ambiguous(name, reports.map(\.volume)) }
        try checkAccess(to: [reports[0].volume])
        return reports[0]
    }

    // MARK: Copy and move

    /// Creates or updates a copy of a group of volumes on another node.
    package func copy(
        _ name: String,
        to target: String,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> Outcome {
        let group = try await group(named: name)
        _ = try await availableNode(target)
        try await checkSite(of: group[0].volume, allows: target)
        try await send(.copy(to: target), group, to: target, progress)
        return Outcome(volumes: group.map(\.volume), node: target)
    }

    /// Moves a group of volumes to another node, together with the replicas that use them.
    ///
    /// - Parameter requested: nil lets the scheduler choose. A node that the user names overrides the app file's constraints.
    /// - Parameter isConfirmed: whether the move may make ports public, or change the app's group.
    package func move(
        _ name: String,
        to requested: String?,
        isConfirmed: Bool = false,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> Outcome {
        let group = try await group(named: name)
        let volumes = group.map(\.volume)
        let app = volumes[0].app
        let desired = context.cache.current.apps[app]
        if let hold = desired?.restore { throw AppError(.failedPrecondition, hold.explanation) }
        // A move would make a running rollout fail. One that waits for a node may need exactly this move.
        if desired?.isWaitingForNode(available: await context.nodes().availableIDs) == false {
            try desired?.checkNoRollout()
        }
        let slots = desired?.slots(using: volumes) ?? []
        if let slot = slots.first(where: \.service.isGlobal) {
            throw AppError(
                .failedPrecondition,
                "\(slot.id) belongs to a global service, so its volumes stay on their node"
            )
        }
        let services = volumes.flatMap { desired?.app.services(using: $0) ?? [] }
        let moving = services.flatMap { [$0] + (desired?.app.servicesSharingNode(with: $0) ?? []) }
        if requested == nil, let service = moving.first(where: { !$0.pinningPaths.isEmpty }) {
            throw AppError(
                .failedPrecondition,
                "\(app).\(service.name) also has bind mounts, which do not move. Copy them yourself, and then specify "
                    + "the node: \(Remedy("volumes", "move", volumes[0], "--to", "NODE"))"
            )
        }
        let target = try await target(
            requested,
            for: slots,
            using: volumes,
            of: desired,
            leaving: Set(group.compactMap(\.primary?.node))
        )
        if group.allSatisfy({ $0.primary?.node == target.id }) {
            throw AppError(.alreadyExists, "volume \(volumes[0]) is already on \(target.id)")
        }
        let relocation = await relocation(of: volumes, to: target.id)
        guard isConfirmed || relocation.notes.isEmpty else {
            throw AppError(
                .failedPrecondition,
                "nothing was moved. \(relocation.notes.joined(separator: " ")) To continue: \(Remedy("volumes", "move", volumes[0], "--to", target.id, "--yes"))"
            )
        }
        progress(VolumeProgress(.pulling))
        let pulled: AppOutcome
        do {
            pulled = try await context.agent(of: target).prepare(slots.flatMap(\.imagePulls)) { _ in }
        } catch let error as NodeUnreachable {
            throw AppError(error.reason.code, "nothing was moved: \(error.reason.message)")
        }
        if let error = SlotFailure.error(pulled.failures, withLog: false) { throw AppError(of: error) }
        try await send(.move(to: target.id), group, to: target.id, progress)
        try await finish(relocation, of: app)
        return try await start(Outcome(volumes: volumes, node: target.id, notes: relocation.notes), leaving: group)
    }

    private func send(
        _ action: VolumeRequest.Action,
        _ group: [VolumeReport],
        to target: String,
        _ progress: @escaping VolumeProgressHandler
    ) async throws {
        if let problem = group.lazy.compactMap({ $0.problem(now: context.clock.unixSeconds) }).first {
            throw AppError(.failedPrecondition, problem)
        }
        // Send one request to each node that holds a primary. There is normally one such node, but a deploy or a network
        // partition can leave related volumes on different nodes.
        let sources = Dictionary(grouping: group) { $0.primary?.node ?? "" }.filter { $0.key != target }
        guard !sources.isEmpty else {
            throw AppError(.failedPrecondition, "\(target) has the primary of volume \(group[0].volume)")
        }
        for (source, reports) in sources.sorted(by: { $0.key < $1.key }) {
            try await perform(action, reports.map(\.volume), on: source, progress)
        }
    }

    func target(
        _ requested: String?,
        for slots: [Slot],
        using volumes: [VolumeID],
        of desired: DesiredApp?,
        leaving: Set<String>
    ) async throws -> NodeView {
        if let requested {
            _ = try await availableNode(requested)
            try await checkSite(of: volumes[0], allows: requested)
        }
        let nodes = await context.nodes()
        var input = await context.scheduler.input(moving: desired?.app.name ?? "", nodes: nodes)
        if requested == nil, let site = context.cache.site(of: volumes[0].app, among: nodes) {
            input.markUnavailable { !site.contains($0.id) }
        }
        for node in input.nodes where desired?.canRun(servicesUsing: volumes, on: node) == false {
            input.reasons[node.id] =
                "the services that use volume \(volumes[0]) have no image for the CPU of \(node.id)"
            input.markUnavailable { $0.id == node.id }
        }
        let reason = requested.flatMap { input.reasons[$0] }
        input.markUnavailable { node in requested.map { $0 != node.id } ?? leaving.contains(node.id) }
        // A stopped service has no slots, but must be able to start on the new node.
        let services = requested == nil ? volumes.flatMap { desired?.app.services(using: $0) ?? [] } : []
        let fits = services.reduce(input.nodes) { Placement.candidates(for: $1, among: $0, in: desired?.group) }.filter
        {
            desired?.fit(slots, on: $0, input, ignoringConstraints: requested != nil) ?? true
        }
        let groups = Set(nodes.filter { leaving.contains($0.id) }.map(\.labels.group))
        let isSingle = services.allSatisfy { $0.replicas <= 1 }
        func rank(_ node: Node) -> (Int, Int, Int, String) {
            let companions = isSingle ? desired?.singleServices(on: node.id).count ?? 0 : 0
            return (groups.contains(node.group) ? 0 : 1, -companions, input.load?[node.id]?.replicas ?? 0, node.id)
        }
        // A volume that no service uses stays in its group too.
        let best = fits.filter { requested != nil || !services.isEmpty || groups.contains($0.group) }.min {
            rank($0) < rank($1)
        }
        if let view = nodes.first(where: { $0.id == best?.id }) { return view }
        let replicas = slots.map(\.id.description).joined(separator: ", ")
        guard let requested else {
            let problem = replicas.isEmpty ? "is available for volume \(volumes[0])" : "can run \(replicas)"
            throw AppError(
                .failedPrecondition,
                input.nodes.allSatisfy { groups.contains($0.group) }
                    ? "no other node \(problem)"
                    : "no other node of the same group \(problem); to leave the group: \(Remedy("volumes", "move", volumes[0], "--to", "NODE"))"
            )
        }
        throw AppError(.failedPrecondition, reason ?? "\(requested) has no room for \(replicas)")
    }

    // MARK: Create, rename, delete

    /// Creates an empty volume named `name` on `node`, or on this node if `node` is nil.
    package func create(_ name: String, on node: String?) async throws -> Outcome {
        let volume = try Self.newName(name)
        try checkAccess(to: [volume])
        await context.witnesses.catchUp(volume.app)
        try await checkSite(of: volume, allows: node ?? context.node.id)
        try await perform(.create, [volume], on: node ?? context.node.id) { _ in }
        return Outcome(volumes: [volume], node: node ?? context.node.id)
    }

    /// Renames a volume that no replica is using.
    ///
    /// - Parameter newName: a full name in the same app, or just its last part for a shared volume.
    package func rename(_ name: String, to newName: String) async throws -> Outcome {
        let report = try await report(named: name)
        let target = VolumeID(newName).flatMap { $0.isOfImage ? $0 : nil }
        let renamed = try target ?? Self.newName(newName.contains(".") ? newName : "\(report.volume.app).\(newName)")
        guard renamed.app == report.volume.app else {
            throw AppError(
                .invalidArgument,
                "cannot rename a volume into another app; use \(Remedy("volumes", "export")) and import"
            )
        }
        guard report.condition == .ready, let node = report.primary?.node else {
            throw AppError(.failedPrecondition, report.problem(now: context.clock.unixSeconds) ?? "")
        }
        try checkUnused(report.volume)
        try await perform(.rename(to: renamed), [report.volume], on: node) { _ in }
        return Outcome(volumes: [renamed], node: node)
    }

    /// Moves a volume's data to the trash.
    ///
    /// - Parameter node: nil deletes the volume with all of its copies. Otherwise only that node's copy or diverged data is deleted.
    /// - Parameter isPermanent: whether the user has agreed to lose the data. Otherwise the trash must have room for it.
    /// - Returns: one outcome for each node.
    package func delete(_ name: String, on node: String?, isPermanent: Bool = false) async throws -> [Outcome] {
        let report = try await report(named: name)
        let volume = report.volume
        guard volume.description == name else {
            throw AppError(.invalidArgument, "specify the full name of the volume to delete: \(volume)")
        }
        let nodes = try nodes(deleting: report, on: node)
        let lostPrimary = node == nil && report.isOnForgottenNode ? report.primary : nil
        let remaining = nodes.filter { $0 != lostPrimary?.node }
        for node in remaining { _ = try await availableNode(node) }
        if let lost = lostPrimary {
            // A node that was removed with `sctl node remove` cannot record the deletion, so this node does.
            let tombstone = VolumeClaim(volume: volume, id: lost.id, epoch: lost.epoch &+ 1, generation: 1, node: nil)
            do { try await context.store.write([tombstone.write]) } catch { throw AppError(of: error) }
            context.cache.refresh(volume.app)
        }
        for node in remaining { try await perform(.delete(isPermanent: isPermanent), [volume], on: node) { _ in } }
        return nodes.map { Outcome(volumes: [volume], node: $0) }
    }

    /// The nodes whose data a delete moves to the trash. Throws if the delete is not allowed.
    func nodes(deleting report: VolumeReport, on node: String?) throws -> [String] {
        let volume = report.volume
        if node == nil, report.condition == .conflict {
            throw AppError(.failedPrecondition, report.problem(now: context.clock.unixSeconds) ?? "")
        }
        let home = report.primary?.node
        // The primary's node may have lost the primary, and hold only a copy or diverged data. That can be deleted.
        if let node, node == home, !report.others.contains(where: { $0.node == node }) {
            throw AppError(
                .failedPrecondition,
                "\(node) has the primary of volume \(volume), not a copy. To see which nodes have copies: \(Remedy("volumes", "list", volume))"
            )
        }
        if node == nil { try checkUnused(volume) }
        return node.map { [$0] } ?? [home].compactMap { $0 } + report.others.map(\.node).filter { $0 != home }
    }

    // MARK: Shared steps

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

    private static func newName(_ name: String) throws -> VolumeID {
        guard let volume = VolumeID(name), !volume.isOfImage else {
            throw AppError(
                .invalidArgument,
                "invalid volume name \"\(name)\": write it as APP.VOLUME, with letters, digits and hyphens. "
                    + "For a Compose volume, replace underscores with hyphens"
            )
        }
        return volume
    }

    /// Throws if the user may not access the volumes' app, or if any node has marked one of the volumes as admin-only. The
    /// node that performs the action checks its own copy again.
    package func checkAccess(to volumes: [VolumeID]) throws {
        guard let app = volumes.first?.app else { return }
        try requester.checkAccess(to: App(name: app))
        try requester.checkAccess(toExisting: context.cache.current.apps[app])
        for holder in context.store.volumes(of: app) where volumes.contains(holder.id) {
            try holder.status.checkAccess(by: requester)
        }
    }

    /// Throws if any replica in the app's desired state mounts the volume.
    package func checkUnused(_ volume: VolumeID, hint: String = "") throws {
        guard let replica = context.cache.current.apps[volume.app]?.replicas(using: volume).first else { return }
        throw AppError(
            .failedPrecondition,
            "volume \(volume) is in use by \(replica). Stop it first: \(Remedy("stop", "\(replica.app).\(replica.service)"))\(hint)"
        )
    }

    func availableNode(_ name: String) async throws -> NodeView {
        guard let view = await context.nodes().first(where: { $0.id == name }) else {
            throw AppError(.notFound, "node \(name) not found")
        }
        guard view.isAvailable else { throw AppError(.unavailable, view.standing) }
        return view
    }

    func perform(
        _ action: VolumeRequest.Action,
        _ volumes: [VolumeID],
        on node: String,
        _ progress: @escaping VolumeProgressHandler
    ) async throws {
        let app = volumes[0].app
        let request = VolumeRequest(action, volumes, known: context.cache.volumeCatalog(of: app))
        do {
            let entries = try await context.agent(of: try await availableNode(node)).perform(
                request,
                by: requester,
                progress
            )
            try? await context.witnesses.publishing(app) { try await context.store.take(entries) }
            context.cache.refresh(app)
        } catch let error as NodeUnreachable {
            throw AppError(
                .unavailable,
                "lost contact with \(node), so the outcome is unknown: \(error.reason.message). To see which node has the data: "
                    + "\(Remedy("volumes", "list", app))"
            )
        } catch {
            throw AppError(of: error)
        }
    }

    /// After volumes have changed nodes, waits until their replicas run on `outcome.node` and are removed from the old
    /// nodes.
    ///
    /// - Parameter reports: the volumes' reports from before the change, which name the old nodes.
    func start(_ outcome: Outcome, leaving reports: [VolumeReport]) async throws -> Outcome {
        let app = outcome.volumes[0].app
        guard let desired = context.cache.current.apps[app], let records = context.store.records(of: app) else {
            return outcome
        }
        let slots = desired.slots(using: outcome.volumes)
        let nodes = Set(reports.compactMap(\.primary?.node) + [outcome.node])
        let plan = AppPlan(from: nil, to: desired)
        let result = await context.dispatcher.apply(records, plan, on: nodes, .noticed, by: requester) { _ in }
        if let error = SlotFailure.error(
            result.failures.filter { failure in slots.contains { $0.id == failure.id } },
            withLog: true
        ) {
            throw AppError(error.code, "volume \(outcome.volumes[0]) is on \(outcome.node) now, but \(error.message)")
        }
        var outcome = outcome
        let node = await context.nodes().filter { $0.id == outcome.node }.map { Node(id: $0.id, labels: $0.labels) }
        for service in Set(
            slots.filter { Placement.candidates(for: $0.service, among: node).isEmpty }.map(\.id.service)
        ).sorted() {
            outcome.notes.append(
                "the app file does not allow \(app).\(service) on \(outcome.node); update the file to match"
            )
        }
        outcome.notes += node.flatMap { desired.notesOnSplit(afterMoving: slots, to: $0) }
        return outcome
    }
}

extension DesiredApp {
    /// The replicas that mount any of these volumes.
    func slots(using volumes: [VolumeID]) -> [Slot] {
        let placed = placed
        return volumeUsers.filter { $0.volumes.contains(where: volumes.contains) }
            .compactMap { user in placed.service(of: user.replica).map { Slot(id: user.replica, service: $0) } }
    }

    /// Whether a node has room for these replicas of the app, in addition to the others that it runs.
    fileprivate func fit(_ slots: [Slot], on node: Node, _ input: PlacementInput, ignoringConstraints: Bool) -> Bool {
        var input = input
        input.markUnavailable { $0.id != node.id }
        input.homes = [:]
        input.ignoresGroups = ignoringConstraints
        var trial = self
        for slot in slots { trial.assignment[slot.id] = nil }
        return slots.allSatisfy { slot in
            var service = slot.service
            service.volumes = []
            service.mounts = []
            if ignoringConstraints {
                service.node = nil
                service.placementPreference?.nodeIDs = []
                service.placementPreference?.labels = [:]
            }
            trial.assignment[slot.id] = trial.nodes(for: [slot.id], of: service, input)[slot.id]
            return trial.assignment[slot.id] == node.id
        }
    }
}
