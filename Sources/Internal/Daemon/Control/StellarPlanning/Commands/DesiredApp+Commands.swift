package import StellarCore

import struct StellarStore.StoreStamp

// Pure functions that compute an app's new desired state. `AppCommand.apply` combines them to implement each command.
extension DesiredApp {
    /// Builds the desired state for deploying a release, and chooses a node for each replica. Replicas that exist in `previous`
    /// stay on their nodes if possible.
    init(
        deploying release: Release,
        over previous: DesiredApp?,
        with inputs: AppCommand.Inputs,
        choosesGroup: Bool = false
    ) throws {
        self.init(app: release.app, assignment: Assignment(), createdAt: previous?.createdAt ?? inputs.now)
        self.release = release
        overrides = previous?.overrides ?? [:]
        isRestricted = inputs.isRestricted
        imageVolumes = previous?.imageVolumes ?? [:]
        addImageVolumes(inputs.placement.imageVolumes, previous: previous?.app)
        imagePlatforms = previous?.platformsInUse ?? [:]
        if let previous {
            group = previous.group
            if choosesGroup { chooseGroup(inputs.placement, keeping: previous.assignment, mayLeave: false) }
        } else {
            group = Placement.group(of: app, inputs.placement, keeping: Assignment()) ?? NodeGroups.main
        }
        let homes: Assignment = previous?.assignmentWithStopped(inputs.placement) ?? Assignment()
        assignment = try placeAtSite(inputs.placement, keeping: homes)
        if let previous {
            moves = previous.moves.filter { id, _ in assignment[id] != nil && assignment[id] == previous.assignment[id]
            }
        }
        countGlobalReplicas()
    }

    /// Places the app. If it belongs to a site that is offline, its new replicas wait for that site's nodes.
    private func placeAtSite(_ input: PlacementInput, keeping previous: Assignment) throws -> Assignment {
        var input = input
        if let site = app.site?.name, !input.nodes.contains(where: { $0.labels[Site.nodeLabel] == site }) {
            let offline = input.unavailable.filter {
                $0.labels[Site.nodeLabel] == site && input.offline.contains($0.id)
            }
            input.nodes += offline
            input.unavailable.removeAll(where: offline.contains)
        }
        return try place(app, input, keeping: previous)
    }

    /// The service that `sctl scale NAME` refers to. `NAME` may be just the app if it has one service.
    func scalableService(_ name: String) throws -> String {
        let selection = try Selection(parsing: name)
        guard selection.replica == nil else {
            throw AppError(.invalidArgument, "cannot scale the single replica \(name); specify its service")
        }
        let app = release.app
        let names = app.services.map { "\(app.name).\($0.name)" }.joined(separator: ", ")
        guard selection.service != nil || app.services.count == 1 else {
            throw AppError(.invalidArgument, "\(name) has several services; specify one: \(names)")
        }
        guard let service = app.services.first(where: { selection.service ?? $0.name == $0.name }) else {
            throw AppError(.notFound, "service \(name) not found; specify one of: \(names)")
        }
        guard !service.isGlobal else {
            throw AppError(
                .failedPrecondition,
                "\(app.name).\(service.name) is a global service (one replica per node); "
                    + "to scale it, remove its \"mode\""
            )
        }
        return service.name
    }

    /// Adds overrides, and chooses the nodes of the replicas that they add. Other services are left alone.
    ///
    /// - Parameter replica: the number of the replica that a removal takes away.
    /// - Parameter keepsContainers: whether the replicas that a stop ends keep their containers.
    mutating func override(
        _ changes: [Override.Change],
        at earliest: StoreStamp,
        _ input: PlacementInput,
        removing replica: Int?,
        keepsContainers: Bool
    ) throws {
        let (stamp, wasValid) = (stamp(notBefore: earliest), (try? app.validate()) != nil)
        let (before, homes): (DesiredApp, Assignment) = (self, assignmentWithStopped(input))
        for change in changes {
            var override: Override = Override(change, stamp: stamp)
            if keepsContainers, case .stop(let service) = change {
                for (id, container) in before.containers(of: service) { override.containers[id.replica] = container }
            }
            overrides[change.subject] = override
        }
        for service in Set(changes.compactMap(\.service)).sorted() {
            var replicas = assignment.entries.filter { $0.slot.service == service && $0.slot.replica != replica }
            if app.service(named: service)?.replicas ?? 0 == 0 {
                replicas = []
            } else if replica == nil {
                // The mix of versions after a stopped deploy need not be a valid file.
                if wasValid { try app.validate() }
                replicas = try place(app, input, keeping: homes).entries.filter { $0.slot.service == service }
            }
            resize(service, onto: Dictionary(uniqueKeysWithValues: replicas.map { ($0.slot.replica, $0.node) }))
        }
    }

    /// The override that removes a service or one of its replicas.
    func removal(of selection: Selection, from service: Service) throws -> Override.Change {
        guard selection.replica != nil else { return .remove(service: service.name, leaving: 0) }
        let replicas = placedReplicas(of: service.name)
        guard replicas.contains(where: selection.contains) else { throw AppError.notFound(selection.description) }
        guard !service.isGlobal else {
            throw AppError(
                .failedPrecondition,
                "\(name).\(service.name) is a global service, so its replica would come back. To restart it: \(Remedy("restart", selection))"
            )
        }
        // The batches choose which replicas remain.
        if rollout?.isChanging(service.name) == true { try checkNoRollout() }
        return .remove(service: service.name, leaving: replicas.count - 1)
    }

    /// Refuses a change that the next batch or a rollback would undo.
    package func checkNoRollout() throws {
        guard let update = rollout.map(\.update) else { return }
        let cancel = update?.isRollback == false ? ", or cancel it: \(Remedy("rollback", name))" : ""
        throw AppError(
            .failedPrecondition,
            "a rollout of \(name) is in progress; wait for it to finish (see: \(Remedy("why", name)))\(cancel)"
        )
    }
}

extension DesiredApp {
    /// The ``deployBackup``, if the app is stuck between two versions. The data may then be migrated already, so a deploy that
    /// corrects this has the same backup to go back to.
    package var backupOfUnfinishedDeploy: String? {
        guard deployBackup != nil, release.stop == nil else { return deployBackup }
        return rollbackTarget.map { $0.stop != nil || !$0.hasSameCode(as: release) } == true ? deployBackup : nil
    }

    /// Services share volumes and secrets, so an app that becomes privileged must not keep code that no admin has chosen.
    package func becomesPrivileged(with spec: App, under policy: PrivilegePolicy) -> Bool {
        let needsAdmin = policy.needsAdmin(containerOf:)
        return spec.services.contains(where: needsAdmin) && !app.services.contains(where: needsAdmin)
    }
}
