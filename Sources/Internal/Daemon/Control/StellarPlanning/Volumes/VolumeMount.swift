package import StellarCore

/// How a service mounts a volume. The volume's status records this, so that it outlives the service and its app.
package struct VolumeMount: Sendable, Hashable, Codable {
    /// The most mounts that one volume records, which keeps its status small.
    fileprivate static let maximumCount: Int = 16

    package var service: String
    private var destination: String
    private var subpath: String?
    private var source: String?
    @OmittedIfEmpty private var isReadOnly: Bool = false

    fileprivate init(_ volume: Volume, in service: String) {
        self.service = service
        destination = volume.destination
        subpath = volume.subpath.nonEmpty
        source = volume.source.nonEmpty
        isReadOnly = volume.readOnly
    }

    /// The mount as it would be in a spec, under the volume's current name.
    package func volume(_ id: VolumeID) -> Volume {
        var volume: Volume = Volume(
            name: id.name,
            destination: destination,
            readOnly: isReadOnly,
            subpath: subpath ?? "",
            scope: id.replica == nil ? .app : .replica
        )
        volume.source = source ?? ""
        return volume
    }
}

extension App {
    /// The mounts that a volume records while this is its app's spec.
    ///
    /// A volume that no service mounts keeps the `earlier` mounts of services that are gone. A volume of an image needs no
    /// record, because its name contains its path.
    package func mounts(of volume: VolumeID, after earlier: [VolumeMount] = []) -> [VolumeMount] {
        guard !volume.isOfImage else { return [] }
        let users: [Service] = services(using: volume)
        let current: [VolumeMount] = users.flatMap { service in
            service.volumes.filter { $0.name == volume.name }.map { VolumeMount($0, in: service.name) }
        }
        guard current.isEmpty else { return Array(current.prefix(VolumeMount.maximumCount)) }
        return earlier.filter { service(named: $0.service) == nil }
    }
}
