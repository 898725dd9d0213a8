import FoundationEssentials
package import StellarCore

/// Containers of single commands have volumes of the replicas beside them. Their records say which.
extension VolumeFolders {
    private struct Specification: Decodable {
        struct Mount: Decodable { var source: String? }

        var mounts: [Mount]
    }

    /// Whether a container has a volume, or a folder of it.
    package func has(_ container: ContainerInfo, _ id: VolumeID) -> Bool {
        sources(of: container).contains { $0 == path(id) || $0.isPath(below: path(id)) || $0 == directory }
    }

    /// Whether a container could put a link in the place of the folder that a service has of a volume.
    func canReplace(_ volume: Volume, of replica: ContainerID, _ container: ContainerInfo) -> Bool {
        guard !volume.subpath.isEmpty else { return false }
        let folder = "\(path(VolumeID(replica: replica, name: volume.name)))/\(volume.subpath)"
        return sources(of: container).contains { folder.isPath(below: $0) }
    }

    /// Whether a container has a folder of a volume above or below one of these. Who has the upper one can put a link in the
    /// place of the lower one, which runc would follow out of the volume.
    package func nests(_ container: ContainerInfo, with mounts: [Mount]) -> Bool {
        sources(of: container).filter { $0 == directory || $0.isPath(below: directory) }.contains { source in
            mounts.contains { source.isPath(below: $0.source) || $0.source.isPath(below: source) }
        }
    }

    /// The paths on this node that the container has mounts of. One that cannot be read may have everything.
    private func sources(of container: ContainerInfo) -> [String] {
        let data = Data(container.specification.value)
        guard let read = try? JSONDecoder().decode(Specification.self, from: data) else { return [directory] }
        return read.mounts.compactMap(\.source)
    }
}
