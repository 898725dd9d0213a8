package import StellarCore

/// The volumes of a Compose project that have the same `name`, and so are one volume on Docker.
package struct VolumeAliases: Sendable {
    /// Their common name.
    package let name: String
    /// Their own names in the app, sorted.
    let volumes: [String]
    /// Their mounts as they would be without the common name.
    private(set) var mounts: [(service: String, volume: Volume)] = []

    /// Records where the app mounts these volumes before they are joined. Per-replica volumes are never joined.
    mutating func findMounts(in app: App) {
        mounts = app.services.flatMap { service in
            service.volumes.filter { volumes.contains($0.name) && $0.scope != .replica }.map { (service.name, $0) }
        }
    }

    /// Makes the app mount one volume in place of them all, except for those that already exist.
    ///
    /// - Parameter existing: the names of the app's volumes in the cluster.
    /// - Returns: the names of the volumes that the app mounts now, sorted.
    @discardableResult
    package func join(in app: inout App, existing: Set<String>) -> [String] {
        let mounted: [String] = mounts.map(\.volume.name).sorted()
        guard let common = (mounted + volumes).first(where: existing.contains) ?? mounted.first else { return [] }
        func target(of volume: Volume) -> String { existing.contains(volume.name) ? volume.name : common }
        for (service, volume) in mounts {
            guard let index = app.services.firstIndex(where: { $0.name == service }) else { continue }
            let name: String = target(of: volume)
            let isShared: Bool = mounts.contains { $0.service != service && target(of: $0.volume) == name }
            app.services[index].mount(name, at: volume.destination, scope: isShared ? .app : volume.scope)
        }
        return Set(mounts.map { target(of: $0.volume) }).sorted()
    }
}

extension Service {
    /// Replaces the volume at a path, also in the list of the volumes that a dump replaces.
    fileprivate mutating func mount(_ name: String, at destination: String, scope: Volume.Scope?) {
        guard let index = volumes.firstIndex(where: { $0.destination == destination }) else { return }
        if var commands = backup.commands, volumes[index].name != name {
            commands.replaces = commands.replaces?.map {
                !$0.isAbsolutePath && volume(replacedAs: $0) == volumes[index] ? name : $0
            }
            backup = .dump(commands)
        }
        volumes[index].name = name
        volumes[index].scope = scope
    }
}

extension ProjectTranslator {
    /// Groups the top-level volumes by the names that Docker gives them, and returns the groups with several volumes.
    func findVolumeAliases() -> [VolumeAliases] {
        let groups: [String: [ComposeValue]] = Dictionary(grouping: root["volumes"]?.entries ?? []) {
            $0["name"]?.text ?? ($0["external"]?.flag == true ? $0.key : "\(name)_\($0.key)")
        }
        return groups.filter { $0.value.count > 1 }.sorted { $0.key < $1.key }.map { name, volumes in
            VolumeAliases(name: name, volumes: volumes.map { Name.suggestion(for: $0.key) }.sorted())
        }
    }
}
