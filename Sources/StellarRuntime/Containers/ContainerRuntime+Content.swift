import Glibc
import StellarCore
import StellarSystem

extension ContainerRuntime {
    /// Marks a container that has more snapshots than that of its root file system.
    static let contentLabel = "stellar.io/content"

    static func contentKey(of container: String, mount index: Int) -> String { "\(container)/\(index)" }

    /// The service's mounts, with each content image replaced by a read-only bind mount of its layer.
    ///
    /// Containers share the layer's files. An empty snapshot on top keeps them from the garbage collector.
    func resolvingContent(of service: Service, container id: String) async throws -> [StellarCore.Mount] {
        var mounts = service.mounts
        for (index, mount) in mounts.enumerated() {
            guard let image = mount.contentImage?.description else { continue }
            let snapshot = try await prepareSnapshot(
                Self.contentKey(of: id, mount: index),
                of: id,
                on: imageConfiguration(image).chainID?.description ?? "",
                snapshotter: service.snapshotter,
                image: image
            )
            let path = LayeredRoot(mounts: snapshot)?.layers.last.map { "\($0)/\(Mount.contentName)" }
            guard let path, try await blocking({ Self.isFileOrDirectory(path) }) else {
                throw StellarError(
                    .failedPrecondition,
                    "cannot mount \(mount.destination): the first layer of \(image) has no /\(Mount.contentName), "
                        + "or the snapshotter \(service.snapshotter) does not keep layers in directories"
                )
            }
            mounts[index] = Mount(
                source: path,
                destination: mount.destination,
                options: ["rprivate", "ro", "nodev", "nosuid"]
            )
        }
        return mounts
    }

    /// runc would follow a link to the node's own files.
    private static func isFileOrDirectory(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0 && [S_IFREG, S_IFDIR].contains(status.st_mode & S_IFMT)
    }
}
