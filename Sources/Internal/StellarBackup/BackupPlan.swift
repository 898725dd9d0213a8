import StellarCore
import StellarState

/// The volumes and dumps to back up for one app.
struct BackupPlan: Sendable {
    /// The volumes that have data. Volumes that share a container form a group, and are captured together.
    var volumeGroups: [[VolumeID]] = []
    var dumps: [(replica: ContainerID, node: String)] = []
    /// Describes each place with data that is left out, such as a bind mount.
    var notCovered: [String] = []
    /// Why the app cannot be backed up now; nil if it can.
    var obstacle: String?

    /// - Parameter desired: nil if the app was removed, and only its volumes remain.
    init(of desired: DesiredApp?, volumes: VolumeCatalog) {
        obstacle = desired?.restore?.explanation
        guard obstacle == nil else { return }
        let existing = volumes.volumes.filter { volumes.claims(of: $0).contains(where: \.hasData) }
        guard let desired else {
            volumeGroups = existing.map { [$0] }
            return
        }
        let app = desired.app
        let dumped = addDumps(of: desired)
        for volume in existing {
            let users = app.services(using: volume)
            let saving = users.filter { $0.backup != .disabled }
            // The project's files are stored only in their volume, and the service cannot start without them.
            if users.isEmpty || app.seededVolumes[volume] != nil
                || saving.contains(where: { dumped[$0.name]?.contains(volume) != true })
            {
                volumeGroups.append([volume])
            } else if saving.isEmpty {
                notCovered.append("volume \(volume) (\"backup\" is false)")
            }
        }
        for (_, mounted) in desired.volumeUsers {
            let joined = volumeGroups.filter { $0.contains(where: mounted.contains) }
            if joined.count > 1 {
                volumeGroups = volumeGroups.filter { !joined.contains($0) } + [joined.joined().sorted()]
            }
        }
        for var service in app.services {
            // A global service has no `dataMounts`, because they do not decide where it runs.
            service.isGlobal = false
            notCovered += service.dataMounts.map {
                "host path \($0.normalSource) of \(app.name).\(service.name) (a bind mount)"
            }
        }
    }

    /// - Returns: the volumes that the dumps stand for, by service.
    private mutating func addDumps(of desired: DesiredApp) -> [String: Set<VolumeID>] {
        let (app, running) = (desired.app, desired.placed.assignment.entries)
        var dumped: [String: Set<VolumeID>] = [:]
        for service in app.services where service.backup.commands != nil {
            let replicas = running.filter { $0.slot.service == service.name }
            guard let first = replicas.first else { continue }
            let written = service.writtenVolumes(of: first.slot)
            let named = written.filter { !$0.isOfImage }
            // Loading a dump on top of the same data would duplicate it.
            guard named.isEmpty || !named.allSatisfy({ app.needsFiles(of: $0) }) else {
                notCovered.append(
                    "the dump of \(app.name).\(service.name) (its volumes are backed up as files instead, because they are "
                        + "shared with another service or come from the project)"
                )
                continue
            }
            let hasOwnData = written.contains { $0.replica != nil }
            dumps += (hasOwnData ? replicas : [first]).map { ($0.slot, $0.node) }
            dumped[service.name] = Set(replicas.flatMap { service.writtenVolumes(of: $0.slot) })
        }
        return dumped
    }
}

extension App {
    fileprivate func needsFiles(of volume: VolumeID) -> Bool {
        seededVolumes[volume] != nil
            || services(using: volume).contains { user in
                let writes = user.replicas > 0 && user.volumes.contains { $0.name == volume.name && !$0.readOnly }
                return user.backup == .files || user.backup != .disabled && !writes
            }
    }
}
