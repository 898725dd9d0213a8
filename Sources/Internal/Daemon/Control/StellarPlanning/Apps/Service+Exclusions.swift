package import StellarCore

extension Service {
    /// Whether the service wants a volume that it mounts to be saved, as files or as a dump.
    package func backsUp(_ volume: VolumeID) -> Bool { backup != .disabled && !excludedPaths(in: volume).contains("") }

    /// The excluded paths, relative to a volume that the service mounts. An empty path is the whole volume.
    package func excludedPaths(in volume: VolumeID) -> [String] {
        let own = volumes.filter { $0.name == volume.name }.map(\.destination.pathParts)
        return backupExclusions.compactMap { path in
            let parts = path.pathParts.filter { $0 != "." }
            // Without this shortcut, a service with many volumes and exclusions would stall every backup.
            guard own.contains(where: { parts.starts(with: $0) }) else { return nil }
            let enclosing = volumes.filter { parts.starts(with: $0.destination.pathParts) }
            guard let mount = enclosing.max(by: { $0.destination.pathParts.count < $1.destination.pathParts.count }),
                mount.name == volume.name
            else { return nil }
            let inside: [String] = mount.subpath.pathParts + parts.dropFirst(mount.destination.pathParts.count)
            return inside.joined(separator: "/")
        }
    }
}

extension App {
    /// Whether a service writes to a volume that it has not left out of backups.
    package var hasVolumesToBackUp: Bool {
        services.contains { service in
            service.volumes.contains { !$0.readOnly && service.backsUp(VolumeID(app: name, name: $0.name)) }
        }
    }

    /// Whether a backup has everything that the services write, so that it can undo a deploy.
    package var backsUpAllData: Bool {
        services.allSatisfy { service in
            service.volumes.allSatisfy { $0.readOnly || service.backsUp(VolumeID(app: name, name: $0.name)) }
                && service.dataMounts.allSatisfy(\.isReadOnly)
        }
    }
}
