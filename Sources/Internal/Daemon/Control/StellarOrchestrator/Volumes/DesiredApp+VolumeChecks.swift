import StellarCore
import StellarPlanning

extension DesiredApp {
    /// Throws if a deploy would start a replica on empty data while existing data becomes unused, which is usually a
    /// mistake.
    ///
    /// - Parameter catalog: the app's volumes, which may be left from an app of the same name that was deleted.
    /// - Parameter unchanged: the names of the volumes that have only the project's files.
    /// - Parameter former: the services that the volumes remember. They stand in for those that `previous` lacks.
    func checkKeepsData(
        of previous: DesiredApp?,
        catalog all: VolumeCatalog,
        unchanged: Set<String> = [],
        former: [Service] = []
    ) throws {
        let (app, running): (App, App?) = (app, previous?.app)
        var earlier: App = running ?? App(name: name)
        // If the app exists, a service that is gone matters only when it comes back.
        earlier.services += former.filter {
            previous == nil || running?.service(named: $0.name) == nil && app.service(named: $0.name) != nil
        }
        let catalog = VolumeCatalog(all.claims.filter { !unchanged.contains($0.volume.name) })
        let confirm = "To start with empty data instead, deploy with --allow empty-volumes"
        let unused = catalog.volumes.filter {
            catalog.claims(of: $0).contains(where: \.hasData) && app.services(using: $0).isEmpty
        }
        let seeded: [VolumeID: Volume] = app.seededVolumes
        let existing: [(key: VolumeID, value: Volume)] = seeded.merging(earlier.seededVolumes) { first, _ in first }
            .filter { catalog.exists($0.key) }.sorted { $0.key < $1.key }
        for volume in volumeUsers.flatMap(\.volumes) where !all.exists(volume) {
            try checkHidesNoData(volume, among: seeded, of: existing)
            if let renamed = catalog.claims(of: volume).compactMap(\.renamedTo).first(where: unused.contains) {
                throw AppError(
                    .failedPrecondition,
                    "volume \(volume) was renamed to \(renamed). Use the new name in the file, or stop its services and "
                        + "rename it back: \(Remedy("volumes", "rename", renamed, volume)). \(confirm)"
                )
            }
            // A new, empty volume is suspicious only if the old spec did not declare it and an existing volume with data is
            // unused. Volumes added by scaling up are fine.
            guard !unused.isEmpty, earlier.services(using: volume).isEmpty else { continue }
            try checkKeepsKind(of: volume, earlier: earlier, unused: unused)
            let old = unused.first { !earlier.services(using: $0).isEmpty } ?? unused[0]
            let users = Set((previous?.replicas(using: old) ?? []).map { "\($0.app).\($0.service)" }).sorted()
            let steps =
                users.map { "\(Remedy("stop", $0))" } + [
                    "\(Remedy("volumes", "rename", old, volume))",
                    users.isEmpty ? "this deploy again" : "\(Remedy("up", "-d"))",
                ]
            throw AppError(
                .failedPrecondition,
                "volume \(volume) would start empty, while volume \(old) has data and would no longer be used. To keep the data, run "
                    + "\(steps.joined(separator: ", then ")). \(confirm)"
            )
        }
        for volume in catalog.volumes where catalog.claims(of: volume).contains(where: \.hasData) {
            let (before, after) = (earlier.subpaths(of: volume), app.subpaths(of: volume))
            guard let old = before.subtracting(after).min(), let new = after.subtracting(before).min() else { continue }
            throw AppError(
                .failedPrecondition,
                "the subpath of volume \(volume) would change from \"\(old)\" to \"\(new)\", so the service would no longer see its "
                    + "files. If you have moved the files (for example with \(Remedy("run"))), or want to start without them, deploy with "
                    + "--allow empty-volumes"
            )
        }
        for service in app.services { try checkKeepsMounts(of: service, earlier: earlier, catalog: catalog) }
    }

    /// Throws if a mounted file has become a directory, or the reverse. Renaming its volume would not make the data visible.
    private func checkKeepsKind(of id: VolumeID, earlier: App, unused: [VolumeID]) throws {
        guard let new = app.seededVolumes[id] else { return }
        let before = earlier.seededVolumes
        // A volume may not know its last mount, but its name starts with its kind.
        let twin = "\(new.isFile ? "dir" : "file")\(id.name.drop { $0 != "-" })"
        let old = unused.first { other in
            before[other].map { $0.source == new.source && $0.isFile != new.isFile } ?? (other.name == twin)
        }
        guard let old else { return }
        let (here, there) = new.isFile ? ("file", "directory") : ("directory", "file")
        throw AppError(
            .failedPrecondition,
            "\(new.source) is a \(here) here, but a \(there) in volume \(old), so the app would start without that data. "
                + "Replace it with the \(there) from \(Remedy("volumes", "export", old)), and deploy again. "
                + "To start with empty data instead, deploy with --allow empty-volumes"
        )
    }

    /// Throws if a new volume stands for a path that is inside that of a volume with data, or contains it.
    private func checkHidesNoData(
        _ id: VolumeID,
        among current: [VolumeID: Volume],
        of existing: [(key: VolumeID, value: Volume)]
    ) throws {
        guard let new = current[id] else { return }
        for (other, old) in existing {
            guard new.source.pathParts.lastIndex(of: "..") == old.source.pathParts.lastIndex(of: ".."),
                new.source.isPath(below: old.source) || old.source.isPath(below: new.source) && current[other] == nil
            else { continue }
            throw AppError(
                .failedPrecondition,
                "\(new.source) would become a new volume, without what containers have written to \(old.source). "
                    + "\(old.downloadAdvice(in: app.name)). Then deploy with --allow empty-volumes"
            )
        }
    }

    /// Throws if a service would no longer write to a volume that has its data, or would mount that volume at another path.
    private func checkKeepsMounts(of service: Service, earlier: App, catalog: VolumeCatalog) throws {
        guard let before = earlier.service(named: service.name) else { return }
        func data(_ mount: Volume) -> [String] {
            [mount.name, mount.subpath, mount.scope == .replica ? "replica" : "app"]
        }
        func isSame(_ mount: Volume, as other: Volume) -> Bool {
            data(mount) == data(other) && mount.destination.pathParts == other.destination.pathParts
        }
        let added = service.volumes.filter { mount in !before.volumes.contains { isSame($0, as: mount) } }
        for old in before.volumes where !service.volumes.contains(where: { isSame($0, as: old) }) {
            let hasData = catalog.claims.contains { claim in
                claim.hasData
                    && old.id(
                        for: ContainerID(
                            app: app.name,
                            service: service.name,
                            replica: claim.volume.replica?.replica ?? 0
                        )
                    ) == claim.volume
            }
            let new = added.first { data($0) == data(old) || $0.destination.pathParts == old.destination.pathParts }
            guard hasData, new != nil || !old.readOnly else { continue }
            let change =
                new.map { "would now mount \"\($0.name)\" at \($0.destination), so it may not find that data" }
                ?? "would no longer mount it, so it would start without that data"
            throw AppError(
                .failedPrecondition,
                "\(app.name).\(service.name) has its data in volume \"\(old.name)\" at \(old.destination), but \(change). "
                    + "If you intend this, add --allow empty-volumes"
                    + (old.source.isEmpty ? "" : ". \(old.downloadAdvice(in: app.name))")
            )
        }
    }

    /// Throws if a deploy would make one replica, or replicas that must share a node, mount volumes on different nodes.
    func checkVolumesAreTogether(_ catalog: VolumeCatalog, previous: DesiredApp?) throws {
        let earlier = Dictionary((previous?.volumeUsers ?? []).map { ($0.replica, $0.volumes) }) { first, _ in first }
        for (replica, ids) in volumeUsers where earlier[replica] != ids {
            let homes = ids.compactMap { id in catalog.primary(of: id)?.node.map { (volume: id, node: $0) } }
            guard let first = homes.first, let other = homes.first(where: { $0.node != first.node }) else { continue }
            throw AppError(
                .failedPrecondition,
                "\(replica) needs volume \(first.volume) on \(first.node) and volume \(other.volume) on \(other.node). Move one of "
                    + "them first: \(Remedy("volumes", "move", other.volume, "--to", first.node))"
            )
        }
        for (replica, ids) in volumeUsers {
            guard let own = ids.first(where: catalog.exists), let home = catalog.primary(of: own)?.node else {
                continue
            }
            for other in catalog.volumes {
                guard let node = catalog.primary(of: other)?.node, node != home, app.isVolume(other, tiedTo: replica),
                    previous?.app.isVolume(other, tiedTo: replica) != true
                else { continue }
                throw AppError(
                    .failedPrecondition,
                    "volume \(own) is on \(home) and volume \(other) is on \(node), but their services share files or a network "
                        + "namespace. Move one of them first: \(Remedy("volumes", "move", other, "--to", home))"
                )
            }
        }
    }
}

extension App {
    fileprivate func subpaths(of volume: VolumeID) -> Set<String> {
        Set(services(using: volume).flatMap(\.volumes).filter { $0.name == volume.name }.map(\.subpath))
    }
}

extension Volume {
    fileprivate func downloadAdvice(in app: String) -> String {
        "To get a copy of those files first: \(Remedy("volumes", "export", "\(app).\(name)")) > \(app).\(name).tar"
    }
}
