import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

/// Decides what a restore puts on which node, and adapts the app to the nodes that the cluster has now.
struct RestorePlan: Sendable {
    /// The app that gets the data.
    let name: String
    let attempt: UInt64
    private var input: PlacementInput
    private let policy: PrivilegePolicy
    /// The site that the data belongs to; nil if it may go to any node.
    private var site: String?
    /// The responding nodes that are not at ``site``, and that ``input`` therefore lacks.
    private var outsiders: Set<String> = []
    /// The app's state after the restore; nil if only volumes are restored.
    private(set) var definition: DesiredApp?
    /// The overrides of the services that ``definition`` runs only so that a dump can load.
    private(set) var loaders: [String: ServiceOverride] = [:]
    /// The work of each node.
    private(set) var parts: [String: RestoreData] = [:]
    /// The services whose jobs and `pre_start` steps must run.
    private(set) var reruns: Set<String> = []
    /// The volumes that the app uses, but that the backup does not have.
    private(set) var missing: [VolumeID] = []
    /// Says what happens to each of those.
    var missingWarnings: [String] {
        missing.map {
            "volume \($0) is not in the backup, so it \(volumes.contains($0) ? "starts empty" : "keeps its current data")"
        }
    }
    /// The replicas whose dumps are loaded into an existing database.
    private(set) var dumpsWithoutVolumes: [ContainerID] = []
    /// The host paths that the restore creates if they are missing.
    private var savedHostPaths: [String] = []
    /// The differences from the backup.
    var warnings: [String] = []

    /// - Parameter input: has only the nodes that respond, and the volumes that are on them.
    init(for name: String, attempt: UInt64, input: PlacementInput, policy: PrivilegePolicy) {
        self.name = name
        self.attempt = attempt
        self.input = input
        self.policy = policy
    }

    /// ``definition`` without the replicas that run only to load the dumps.
    var finalDefinition: DesiredApp? {
        var final = definition
        for (service, override) in loaders.sorted(by: { $0.key < $1.key }) { final?.impose(override, on: service) }
        final?.removeIdleReplicas()
        return final
    }

    var volumes: [VolumeID] { parts.values.flatMap(\.volumes).map(\.id).sorted() }

    /// The volumes that stay marked as empty until the dumps are loaded.
    var volumesAwaitingDumps: [VolumeID] {
        parts.values.filter { !$0.dumps.isEmpty }.flatMap(\.volumes).filter { $0.saved == nil }.map(\.id)
    }

    /// The services that get dumps, after those that they depend on.
    var dumpedServices: [String] {
        func rank(_ service: String) -> (Int, String) {
            (definition?.app.requirements(of: service).count ?? 0, service)
        }
        return Set(parts.values.flatMap(\.dumps).map(\.replica.service)).sorted { rank($0) < rank($1) }
    }

    private subscript(node: String) -> RestoreData {
        get { parts[node] ?? RestoreData(app: name, attempt: attempt) }
        set { parts[node] = newValue }
    }

    // MARK: Sites

    /// Limits the plan to the nodes of a site. Throws if none of them responds, or if the data belongs to another site.
    mutating func confine(to newSite: String?) throws {
        guard let newSite, newSite != site else { return }
        if let site {
            throw StellarError(
                .failedPrecondition,
                "nothing was changed, because the data belongs to the site \(site), and \(name) to the site \(newSite). "
                    + "Restore it under a name that belongs to no other site"
            )
        }
        let others: Set<String> = Set(
            (input.nodes + input.unavailable).filter { $0.labels[Site.nodeLabel] != newSite }.map(\.id)
        )
        (site, outsiders) = (newSite, others)
        input.nodes.removeAll { others.contains($0.id) }
        input.unavailable.removeAll { others.contains($0.id) }
        input.hostPaths.contents = input.hostPaths.contents.filter { !others.contains($0.key) }
        guard input.nodes.isEmpty, input.unavailable.isEmpty else { return }
        throw StellarError(
            .failedPrecondition,
            "nothing was changed, because this data belongs to the site \(newSite), and no node of that site is available. "
                + "Wait for the site (see: \(Remedy("node", "list"))). To replace a lost node, add another one, and label "
                + "it: \(Site.commandToJoin(newSite))"
        )
    }

    /// Throws if the plan has followed a volume to a node outside its site.
    func checkStaysAtSite() throws {
        let used: Set<String> = outsiders.intersection(parts.keys + (definition?.assignment.entries.map(\.node) ?? []))
        guard let site, let (volume, node) = input.homes.filter({ used.contains($0.value) }).min(by: <) else { return }
        throw StellarError(
            .failedPrecondition,
            "nothing was changed, because volume \(volume) is on \(node), and this data belongs to the site \(site). Move "
                + "the volume there first: \(Remedy("volumes", "move", volume, "--to", input.nodes.first?.id ?? "NODE"))"
        )
    }

    // MARK: Data

    /// Restores a volume on the node of the replicas and volumes that it is tied to.
    mutating func add(_ saved: SavedVolume, as id: VolumeID, in desired: DesiredApp?) throws {
        try confine(to: desired?.app.homeSite)
        let app = desired?.app ?? App(name: name)
        let users = app.services(using: id)
        let replica = id.replica ?? ContainerID(app: name, service: users.first?.name ?? "", replica: 0)
        let assigned = definition?.assignment.entries.first { app.isVolume(id, tiedTo: $0.slot) }?.node
        let home = input.homes[id] ?? input.homes.filter { app.isVolume($0.key, tiedTo: replica) }.values.min()
        let compatible = input.nodes.filter { desired?.canRun(servicesUsing: [id], on: $0) ?? true }
        let nodes = compatible.isEmpty ? input.nodes : compatible
        let permitted = (users + users.flatMap(app.servicesSharingNode)).reduce(nodes) {
            Placement.candidates(for: $1, among: $0)
        }
        let allowed = permitted.map(\.id)
        func rank(_ node: Node) -> (Int, Int, String) {
            let isInGroup = node.group == desired?.group ?? NodeGroups.main
            return (isInGroup ? 0 : 1, -(desired?.singleServices(on: node.id).count ?? 0), node.id)
        }
        let best = (permitted.nonEmpty ?? input.nodes).min { rank($0) < rank($1) }?.id
        let former = allowed.first { $0 == saved.status.claim.node }
        guard let node = assigned ?? home ?? former ?? best else {
            throw StellarError(.unavailable, "no node can take volume \(id) (see: \(Remedy("cluster", "health")))")
        }
        self[node].volumes.append(.init(id: id, saved: saved))
    }

    private mutating func add(_ dump: SavedDump, in desired: DesiredApp) {
        let replica = dump.replica.moved(to: name)
        guard let node = desired.assignment[replica], let service = desired.app.service(named: replica.service) else {
            return warnings.append(
                "the dump of \(dump.replica) is not loaded, because the app no longer has that replica"
            )
        }
        // A declaration also applies to the dumps that were made before it was deployed.
        let isDeclared = desired.app.replacingServices(among: Set(desired.app.services.map(\.name))).contains(
            service.name
        )
        var emptied = Set(service.writtenVolumes(of: replica)).subtracting(volumes)
        if dump.commands.replaces != nil {
            emptied = Set(dump.replaces.map { $0.moved(to: name) })
        } else if isDeclared, let mounts = service.replacedMounts {
            emptied = Set(mounts.map { $0.id(for: replica) })
        } else if !emptied.isEmpty
            || desired.app.mayDuplicate(
                dumpOf: service.name,
                in: parts.values.flatMap(\.volumes).compactMap(\.saved)
            )
        {
            return warnings.append(
                "the dump of \(dump.replica) is not loaded, because the volumes may have the same data. To load it, "
                    + "list the volumes that it replaces in backup.replaces, deploy, and restore again"
            )
        }
        if emptied.isEmpty { dumpsWithoutVolumes.append(replica) }
        var dump = dump
        dump.commands = service.backup.commands ?? dump.commands
        self[node].dumps.append(dump)
        for node in parts.keys { self[node].volumes.removeAll { emptied.contains($0.id) } }
        self[node].volumes += emptied.sorted().map { RestoreData.Volume(id: $0) }
    }

    mutating func leaveOutDump(of replica: ContainerID) {
        dumpsWithoutVolumes.removeAll { $0 == replica }
        for node in parts.keys { self[node].dumps.removeAll { $0.replica.moved(to: replica.app) == replica } }
    }

    /// Restarts the app as it is deployed now, and loads dumps into it.
    mutating func add(
        _ dumps: [SavedDump],
        to settings: DesiredApp,
        replacing current: DesiredApp,
        finished: Set<String>
    ) throws {
        try keep(settings, replacing: current, finished: finished, loading: dumps.map(\.replica.service))
        guard let definition else { return }
        for dump in dumps { add(dump, in: definition) }
    }

    /// Changes each volume that gets data.
    mutating func updateVolumes(_ body: (inout RestoreData.Volume) -> Void) {
        for (node, part) in parts {
            for index in part.volumes.indices { body(&self[node].volumes[index]) }
        }
    }

    /// Runs the steps of these services before they start.
    mutating func rerun(_ services: Set<String>) { reruns.formUnion(services) }

    /// Leaves out the dumps, and stops the app so that it does not serve without their data.
    mutating func keepOnlyFiles() {
        definition = finalDefinition
        loaders = [:]
        for service in definition?.app.services ?? [] where !service.isGlobal && service.replicas > 0 {
            definition?.impose(.stop(service: service.name))
        }
        definition?.removeIdleReplicas()
        for node in parts.keys {
            self[node].dumps = []
            self[node].volumes.removeAll { $0.saved == nil }
        }
    }

    // MARK: The app

    /// Uses settings that this cluster has run, so that the replicas need new nodes only if their numbers change.
    private mutating func keep(
        _ old: DesiredApp,
        replacing current: DesiredApp?,
        finished: Set<String>,
        loading dumped: [String]
    ) throws {
        var desired = copy(of: old, replacing: current)
        loaders = desired.keepOverrides(of: current, loading: dumped)
        reruns = old.servicesAwaitingSteps
        for service in finished.sorted() { skipFinished(service, in: &desired) }
        desired.removeIdleReplicas()
        let slots = desired.assignment.entries.map(\.slot.service)
        let isPlaced = desired.app.services.allSatisfy { service in
            slots.count { $0 == service.name } == service.replicas
        }
        let nodes = Set((input.nodes + input.unavailable).map(\.id))
        let canLoad = desired.assignment.entries.allSatisfy {
            !dumped.contains($0.slot.service) || nodes.contains($0.node)
        }
        if !isPlaced || !canLoad { try place(&desired) }
        definition = desired
    }

    private mutating func skipFinished(_ service: String, in desired: inout DesiredApp) {
        guard desired.app.service(named: service)?.isGlobal == false else { return }
        desired.release.app.setReplicas(of: service, to: 0)
        desired.release.overrule(.count, of: service, at: desired.stamp(notBefore: .zero))
        warnings.append("\(name).\(service) had finished, so it does not run until the next deploy")
    }

    /// Restores a whole app.
    ///
    /// - Parameter intact: the app's volumes that have a usable primary now.
    mutating func add(
        _ saved: SavedApp,
        replacing current: DesiredApp?,
        intact: Set<VolumeID>,
        isRehearsal: Bool
    ) throws {
        guard let old = saved.desired else {
            for volume in saved.volumes { try add(volume, as: volume.status.volume.moved(to: name), in: current) }
            return
        }
        var desired = copy(of: old, replacing: current)
        if name != old.app.name { desired.release.app.originalName = old.app.name }
        if name == old.app.name { savedHostPaths = saved.hostPaths }
        input.hostPaths.expect(savedHostPaths, toBeFilledFor: desired)
        let covered = Set(saved.volumes.map { $0.status.volume.moved(to: name) }).union(intact)
        let dumped = saved.dumps.map(\.replica.service)
        loaders = desired.keepOverrides(of: current, loading: dumped)
        for (index, service) in desired.app.services.enumerated() {
            if name != old.app.name {
                drop(DroppedSetting.shared, from: &desired.app.services[index], because: "it is a copy")
            }
            if isRehearsal { drop([.schedule], from: &desired.app.services[index], because: "this is a rehearsal") }
            let written = desired.assignment.entries.filter { $0.slot.service == service.name }.flatMap {
                service.writtenVolumes(of: $0.slot)
            }
            let startsEmpty = written.contains { id in
                !covered.contains(id) && !desired.app.services(using: id).contains { dumped.contains($0.name) }
            }
            if startsEmpty || old.servicesAwaitingSteps.union(old.release.heldServices).contains(service.name) {
                reruns.insert(service.name)
            } else if saved.finished.contains(service.name) {
                skipFinished(service.name, in: &desired)
            }
        }
        try place(&desired, withDataOf: saved)
        if old.isAdminOnly(under: policy), !desired.isAdminOnly(under: policy) {
            warnings.append("\(name) no longer needs the admin role, so the deploy role can read its secrets and data")
        }
        definition = desired
        for volume in saved.volumes { try add(volume, as: volume.status.volume.moved(to: name), in: desired) }
        for dump in saved.dumps { add(dump, in: desired) }
        for (replica, ids) in desired.volumeUsers {
            guard let node = desired.assignment[replica] else { continue }
            for id in Set(ids).subtracting(volumes + missing).sorted() {
                missing.append(id)
                if !intact.contains(id) { self[node].volumes.append(.init(id: id)) }
            }
        }
    }

    /// The state that the restore starts from, with the restore commands that are deployed now.
    private func copy(of old: DesiredApp, replacing current: DesiredApp?) -> DesiredApp {
        var desired: DesiredApp = old.copyToRestore(as: name, replacing: current)
        // A command from the deploy role must not run in an app that only admins control.
        let acceptsCommands = !desired.isAdminOnly(under: policy) || current?.isAdminOnly(under: policy) == true
        for (index, service) in desired.app.services.enumerated() {
            // A mistake in a restore command shows only now, so the user must be able to correct it.
            if acceptsCommands, let deployed = current?.app.service(named: service.name)?.backup.commands,
                deployed.dump == service.backup.commands?.dump
            {
                desired.app.services[index].backup = .dump(deployed)
            }
        }
        return desired
    }

    private mutating func drop(_ settings: [DroppedSetting], from service: inout Service, because reason: String) {
        let names = settings.filter { setting in
            let before = service
            setting.remove(&service)
            return service != before
        }.map(\.name)
        guard !names.isEmpty else { return }
        warnings.append(
            "\(name).\(service.name) is restored without its \(names.joined(separator: ", ")), because \(reason)"
        )
    }

    // MARK: Placement

    /// Places a whole app, so that each node's replica of a global service gets saved data if there is any left.
    private mutating func place(_ desired: inout DesiredApp, withDataOf saved: SavedApp) throws {
        let previous: Assignment = desired.assignment
        let owners: [ContainerID] = saved.volumes.compactMap(\.status.volume.replica) + saved.dumps.map(\.replica)
        let replicas: Set<ContainerID> = Set(owners.map { $0.moved(to: name) })
        try place(&desired)
        desired.inheritGlobalReplicas(of: previous, saved: replicas, offline: input.offline)
        for replica in replicas.sorted()
        where desired.app.service(named: replica.service)?.isGlobal == true && desired.assignment[replica] == nil {
            warnings.append("no replica uses the data of \(replica), because its service runs only once on each node")
        }
    }

    private mutating func place(_ desired: inout DesiredApp) throws {
        try confine(to: desired.app.homeSite)
        let nodes = input.nodes + input.unavailable
        input = desired.withPlatforms(input)
        // The data must be restored even if the new servers have another CPU.
        let incompatible = desired.app.services.filter { service in
            !input.nodes.contains { input.canRun(imagesOf: [service], on: $0) }
        }
        for service in incompatible {
            input.platforms[service.image] = nil
            warnings.append("\(name).\(service.name) cannot start until you deploy an image for the nodes' CPU")
        }
        for (index, service) in desired.app.services.enumerated() {
            let compatible = nodes.filter { input.canRun(imagesOf: [service], on: $0) }
            if Placement.candidates(for: service, among: compatible).isEmpty {
                drop(
                    [.constraints(keeping: site)],
                    from: &desired.app.services[index],
                    because: "no available node matches them"
                )
            }
            if let copies = service.standby?.copies, copies >= nodes.count {
                warnings.append(
                    "\(name).\(service.name) lacks standby copies until the cluster has \(copies + 1) nodes"
                )
            }
            replaceMissingHostPaths(of: &desired.app.services[index])
        }
        desired.addImageVolumes([:])
        desired.chooseGroup(input, keeping: desired.assignment, mayLeave: true)
        input.group = desired.group
        for index in desired.app.services.indices {
            drop(
                obstacles(toServiceAt: index, of: desired),
                from: &desired.app.services[index],
                because: "it would not fit on the available nodes"
            )
        }
        // The mix of versions after a stopped deploy need not be a valid file.
        if desired.release.stop == nil { desired.app = try desired.app.validated() }
        desired.assignment = try assign(desired.app, keeping: desired.assignment)
        desired.countGlobalReplicas()
    }

    private func assign(_ app: App, keeping previous: Assignment) throws(PlacementErrors) -> Assignment {
        var input = input
        // Replicas follow their volumes, even to a node that the app file does not allow.
        input.before = app
        return try Placement.assign(app, to: input, keeping: previous)
    }

    /// The least important settings without which a service can be placed.
    private func obstacles(toServiceAt index: Int, of desired: DesiredApp) -> [DroppedSetting] {
        let limits: [DroppedSetting] = DroppedSetting.limits(at: site)
        for subset in 0..<1 << limits.count {
            let settings = limits.enumerated().filter { subset >> $0.offset & 1 == 1 }.map(\.element)
            var app = desired.app
            for setting in settings { setting.remove(&app.services[index]) }
            do {
                _ = try assign(app, keeping: desired.assignment)
            } catch {
                if error.errors.contains(where: { $0.service == app.services[index].name }) { continue }
            }
            return settings
        }
        return []
    }

    private mutating func replaceMissingHostPaths(of service: inout Service) {
        let contents = input.hostPaths.contents.values
        var replicated = service
        replicated.isGlobal = false
        for mount in replicated.dataMounts
        where !contents.isEmpty && contents.allSatisfy({ $0[mount.normalSource] == nil }) {
            guard let index = service.mounts.firstIndex(of: mount),
                !savedHostPaths.contains(where: mount.source.overlapsPath)
            else { continue }
            // A read-only path is often a file, which a new directory cannot stand in for.
            if mount.isReadOnly { service.mounts.remove(at: index) } else { service.mounts[index].createsSource = true }
            warnings.append(
                "host path \(mount.normalSource) is not on any available node, so \(name).\(service.name) "
                    + (mount.isReadOnly ? "runs without it" : "gets an empty directory")
            )
        }
    }
}

extension DesiredApp {
    /// Whether the operator has stopped or removed a service, or scaled it to zero.
    func isTurnedOff(_ service: String) -> Bool {
        override(of: service).isStopped || override(of: service).replicas == 0
    }

    /// Keeps what the operator has started, stopped, scaled and removed since this state was saved.
    ///
    /// - Parameter dumped: the services that must run, with their dependencies, to load a dump.
    /// - Returns: the overrides that those services get afterwards.
    fileprivate mutating func keepOverrides(
        of current: DesiredApp?,
        loading dumped: [String]
    ) -> [String: ServiceOverride] {
        let (saved, needed) = (self, dumped.flatMap(app.requirements(of:)))
        var postponed: [String: ServiceOverride] = [:]
        overrides = current?.overrides ?? [:]
        for service in saved.release.app.services {
            let name = service.name
            var kept = saved.override(of: name)
            if let current, let now = current.release.app.service(named: name) {
                let latest = current.restore?.postponed[name] ?? current.override(of: name)
                // Replicas that have their own data come back in the number that was saved.
                let hasOwnData = dumped.contains(name) || service.volumes.contains { $0.scope == .replica }
                if kept.replicas == 0 || latest.replicas != nil && (!hasOwnData || latest.replicas == 0) {
                    kept = latest
                    // The next deploy of an unchanged file must not count as a change of the number.
                    if !service.isGlobal, !now.isGlobal { release.app.setReplicas(of: name, to: now.replicas) }
                }
                kept.isStopped = latest.isStopped
            } else if let latest = current?.override(of: name, in: saved.release), latest.isRemoved {
                kept = latest
            }
            if needed.contains(name), service.job == nil, kept.isStopped || kept.replicas == 0 {
                postponed[name] = kept
                kept = ServiceOverride()
                kept.replicas = saved.wantedReplicas(of: name).map { max($0, 1) }
            }
            impose(kept, on: name)
        }
        return postponed
    }

    fileprivate mutating func removeIdleReplicas() {
        for (id, _) in assignment.entries where app.service(named: id.service)?.replicas ?? 0 == 0 {
            assignment[id] = nil
        }
    }

    /// Whether the app has settings that keep the deploy role from changing it.
    fileprivate func isAdminOnly(under policy: PrivilegePolicy) -> Bool {
        !isRestricted && app.services.contains { !policy.privileges(of: $0).isEmpty }
    }
}

extension App {
    /// A service, and the services without which it cannot start.
    func requirements(of name: String) -> Set<String> {
        var found: Set<String> = []
        var queue = [name]
        while let next = queue.popLast() {
            guard found.insert(next).inserted, let service = service(named: next) else { continue }
            queue += service.dependsOn.keys + [service.networkOwner].compactMap { $0 }
        }
        return found
    }
}
