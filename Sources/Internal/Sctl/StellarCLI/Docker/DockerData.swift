import StellarCore

/// A directory or file on the Docker host, and the volume that it becomes.
struct DockerData: Equatable {
    var volume: VolumeID
    var path: String
    /// The part of ``path`` that no container can replace with a link.
    var trustedPrefix: String
    var isFile = false
    /// The directories in it that become other volumes.
    var excluded: [String] = []

    /// Matches the mounts of a project's containers with the app's volumes.
    ///
    /// - Parameter replicas: The replicas that the app will have.
    /// - Throws: ``Failure`` if a container has data for which the app has no place.
    static func find(
        in containers: [DockerContainer],
        for app: App,
        replicas: Set<ContainerID>
    ) throws -> [VolumeID: String] {
        var paths: [VolumeID: String] = [:]
        for (key, containers) in Dictionary(grouping: containers, by: { $0[compose: "service"] }) {
            guard let service = app.service(named: containers[0].serviceName) else { continue }
            let numbered = containers.sorted {
                Int($0[compose: "container-number"]) ?? 0 < Int($1[compose: "container-number"]) ?? 0
            }
            for (number, container) in numbered.enumerated() {
                let replica = ContainerID(app: app.name, service: service.name, replica: number)
                for mount in container.mounts ?? [] where ["volume", "bind"].contains(mount.type) {
                    guard let id = try volume(for: mount, of: service, named: key)?.id(for: replica) else { continue }
                    guard id.replica.map(replicas.contains) ?? true else {
                        throw refusal(
                            "Docker has \(containers.count) containers of \(key) with their own data; give it as many replicas"
                        )
                    }
                    if let other = paths.updateValue(mount.source, forKey: id), other != mount.source {
                        throw refusal("both \(other) and \(mount.source) would become volume \(id); \(sameFiles)")
                    }
                }
            }
        }
        return paths
    }

    /// The volume that takes the place of a mount; nil if there is nothing to copy.
    private static func volume(
        for mount: DockerContainer.Mount,
        of service: Service,
        named key: String
    ) throws -> Volume? {
        let place = mount.destination.pathParts
        if let volume = service.volumes.first(where: { $0.destination.pathParts == place }) {
            guard !volume.isFile || volume.subpath == mount.source.pathParts.last,
                volume.isFile || volume.subpath.isEmpty || mount.type == "volume"
            else {
                throw refusal("on Docker, \(key) mounts \(mount.source) at \(mount.destination); \(sameFiles)")
            }
            return volume
        }
        let shipped = service.files.map(\.destination) + service.secrets.map(\.destination)
        let isFromProject = mount.type == "bind" && shipped.contains { $0.pathParts == place }
        let isOnNode = mount.type == "bind" && service.mounts.contains { $0.destination.pathParts == place }
        if isFromProject || isOnNode || !mount.isWritable || mount.source.hasSuffix(".sock") { return nil }
        // Docker names an anonymous volume with 64 hexadecimal digits. One that the file does not list is the image's.
        if mount.name?.count == 64 {
            var service = service
            service.setImageVolumes([mount.destination])
            if service.job != nil || service.volumes.last?.isOfImage == true {
                return service.volumes.last(where: \.isOfImage)
            }
        }
        throw refusal(
            "on Docker, \(key) has data in \(mount.destination), but the compose file has no volume there; "
                + "add \"- \(mount.destination)\" to its volumes"
        )
    }

    private static let sameFiles = "deploy the compose files that Docker runs"

    private static func refusal(_ message: String) -> Failure { Failure(message.singleLine, status: .conflict) }
}
