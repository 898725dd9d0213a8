import StellarCore
import StellarPlanning

/// The volumes, host paths and dumps to back up for one app. All of its data is saved, replaced by a dump, or listed in ``notCovered``.
struct BackupPlan: Sendable {
    /// The volumes that have data. Volumes that share a container form a group, and are captured together.
    var volumeGroups: [[VolumeID]] = []
    /// The paths to leave out of these volumes.
    var excluded: [VolumeID: [String]] = [:]
    /// `replaces` is nil if the service does not declare which volumes its dump replaces.
    var dumps: [(replica: ContainerID, node: String, replaces: [VolumeID]?)] = []
    var hostMounts: [PlannedHostMount] = []
    /// The directories that the backup has apart from apps.
    let chosenHostPaths: [NodePath]
    /// Describes each place with data that is left out on purpose.
    var notCovered: [String] = []
    /// Why the app cannot be backed up now; nil if it can.
    var obstacle: String?

    /// - Parameter desired: nil if the app was removed, and only its volumes remain.
    init(of desired: DesiredApp?, volumes: VolumeCatalog, hostPaths: [NodePath] = []) {
        chosenHostPaths = hostPaths
        obstacle = desired?.restore?.explanation
        guard obstacle == nil else { return }
        let existing = volumes.volumes.filter { volumes.claims(of: $0).contains(where: \.hasData) }
        guard let desired else {
            volumeGroups = existing.map { [$0] }
            return
        }
        addDumps(of: desired)
        let replaced = Set(dumps.flatMap { $0.replaces ?? [] })
        for volume in existing where !replaced.contains(volume) { add(volume, of: desired.app) }
        for (_, mounted) in desired.volumeUsers {
            let joined = volumeGroups.filter { $0.contains(where: mounted.contains) }
            if joined.count > 1 {
                volumeGroups = volumeGroups.filter { !joined.contains($0) } + [joined.joined().sorted()]
            }
        }
        addHostMounts(of: desired)
    }

    /// Leaves out everything but these volumes, and the dumps that take their place.
    mutating func limit(to volumes: [VolumeID]) {
        volumeGroups = volumeGroups.compactMap { $0.filter(volumes.contains).nonEmpty }
        dumps.removeAll { $0.replaces?.contains(where: volumes.contains) != true }
        hostMounts = []
    }

    /// The paths that the services leave out of each volume.
    static func exclusions(in volumes: some Sequence<VolumeID>, of app: App?) -> [VolumeID: [String]] {
        volumes.reduce(into: [:]) { result, volume in
            let paths = (app?.services(using: volume) ?? []).flatMap { $0.excludedPaths(in: volume) }
            result[volume] = Set(paths).subtracting([""]).sorted().nonEmpty
        }
    }

    private mutating func add(_ volume: VolumeID, of app: App) {
        let users = app.services(using: volume)
        let saving = users.filter { $0.backsUp(volume) }
        // The project's files are stored only in their volume, and the service cannot start without them.
        guard users.isEmpty || !saving.isEmpty || app.seededVolumes[volume] != nil else {
            let reason = users.allSatisfy { $0.backup == .disabled } ? "\"backup\" is false" : "backup_exclude"
            return notCovered.append("volume \(volume) (\(reason))")
        }
        volumeGroups.append([volume])
        guard let paths = Self.exclusions(in: [volume], of: app)[volume] else { return }
        excluded[volume] = paths
        notCovered.append("\(paths.joined(separator: ", ")) in volume \(volume) (backup_exclude)")
    }

    private mutating func addHostMounts(of desired: DesiredApp) {
        hostMounts = desired.backedUpHostMounts
        for mount in hostMounts.map(\.mount) where !mount.excluded.isEmpty {
            let paths: String = mount.excluded.joined(separator: ", ")
            notCovered.append("\(paths) in host path \(mount.path) of \(desired.name) (backup_exclude)")
        }
        for service in desired.app.services {
            let mounts: [HostMount] = service.hostMounts
            let written: Set<String> = service.dataFolders
            for path in Set(service.mounts.filter { written.contains($0.source) }.map(\.normalSource)).sorted() {
                guard !hostMounts.contains(where: { $0.mount.path == path }),
                    !chosenHostPaths.contains(where: { path.isPath(atOrBelow: $0.path) })
                else { continue }
                let choice: String = service.backup == .disabled ? "\"backup\" is false" : "backup_exclude"
                let reason: String = mounts.contains { $0.path == path } ? choice : "a system directory"
                notCovered.append("host path \(path) of \(desired.name).\(service.name) (\(reason))")
            }
        }
    }

    private mutating func addDumps(of desired: DesiredApp) {
        let app = desired.app
        let running = desired.activeAssignment.entries
        let replacing = app.replacingServices(among: Set(running.map(\.slot.service)))
        for service in app.services where service.backup.commands != nil {
            let replicas = running.filter { $0.slot.service == service.name }
            let name = "the dump of \(app.name).\(service.name)"
            guard let first = replicas.first else {
                notCovered.append("\(name) (the service is stopped, so its volumes are backed up as files)")
                continue
            }
            guard service.replacedMounts == nil || replacing.contains(service.name) else {
                notCovered.append(
                    "\(name) (its volumes are backed up as files instead, because they are shared with another service or "
                        + "come from the project)"
                )
                continue
            }
            let hasOwnData = service.writtenVolumes(of: first.slot).contains { $0.replica != nil }
            for (replica, node) in hasOwnData ? replicas : [first] {
                dumps.append((replica, node, service.replacedMounts?.map { $0.id(for: replica) }))
            }
        }
    }
}

extension Service {
    /// The volumes that the dump is declared to replace; nil if there is no such list, or if an entry matches no volume.
    var replacedMounts: [Volume]? {
        guard let entries = backup.commands?.replaces else { return nil }
        let mounts = entries.compactMap { volume(replacedAs: $0) }
        return mounts.count == entries.count ? mounts : nil
    }
}

extension App {
    /// The services whose dumps can replace all the volumes that they declare, because nothing else needs those files.
    func replacingServices(among candidates: Set<String>) -> Set<String> {
        func isReplaced(_ mount: Volume) -> Bool {
            let volume = VolumeID(app: name, name: mount.name)
            guard mount.scope != .replica else { return true }
            guard seededVolumes[volume] == nil else { return false }
            return services(using: volume).allSatisfy { user in
                let declares = user.replacedMounts?.contains { $0.name == mount.name } == true
                return user.backup == .disabled || declares && candidates.contains(user.name)
            }
        }
        let remaining = candidates.filter { service(named: $0)?.replacedMounts?.allSatisfy(isReplaced) == true }
        return remaining == candidates ? remaining : replacingServices(among: remaining)
    }

    /// Whether saved files may have the same data as a service's dump. Only the services that it depends on run while the dump
    /// is loaded, so the data can go nowhere else in the app.
    func mayDuplicate(dumpOf service: String, in files: [SavedVolume]) -> Bool {
        let running = requirements(of: service)
        return files.contains { saved in
            let volume = saved.status.volume.moved(to: name)
            return saved.size > 0
                && services(using: volume).contains { user in
                    running.contains(user.name) && user.volumes.contains { $0.name == volume.name && !$0.readOnly }
                }
        }
    }
}
