import StellarAPI
package import StellarCore
package import StellarHost
package import StellarState
package import StellarStore
import StellarSystem
package import StellarVolumes
import SwiftProtobuf

/// The real host: restic, the volumes directory and containerd.
package struct LocalBackupHost: BackupHost {
    package let disk: any BackupDisk
    package let images: any BackupImages
    private let node: String
    private let store: ReplicatedStore
    private let commands: ReplicaCommands
    private let dataDirectory: String

    package init(
        node: String,
        store: ReplicatedStore,
        volumes: HostVolumes,
        images: ImageKeeper,
        commands: ReplicaCommands,
        dataDirectory: String
    ) {
        disk = LocalBackupDisk(host: volumes)
        self.images = LocalBackupImages(keeper: images, dataDirectory: dataDirectory)
        self.node = node
        self.store = store
        self.commands = commands
        self.dataDirectory = dataDirectory
    }

    package func repository(at location: BackupLocation) throws -> any BackupRepository {
        try ResticRepository(location, node: node, directory: "\(dataDirectory)/backups")
    }

    /// Reads the manifest of the backup that a `RestoreCluster` request, given in JSON, selects.
    ///
    /// - Parameter cluster: The id that the backup's cluster must have; nil if the node has no identity.
    package static func checkBackup(
        request json: String,
        node: String,
        cluster: String?,
        dataDirectory: String
    ) async throws {
        let request = try BackupRestoreClusterRequest(jsonString: json)
        let location = BackupLocation(request.storage)
        let repository = try ResticRepository(location, node: node, directory: "\(dataDirectory)/backups")
        let manifest = try await repository.manifest(of: repository.catalog().backup(at: request.at))
        guard cluster == nil || manifest.state.cluster == cluster else {
            throw StellarError(
                .failedPrecondition,
                "the backup is of another cluster; use this cluster's backup location, or restore on a new server"
            )
        }
    }

    package func checkDirectory(_ path: String, savedTo location: BackupLocation) async throws {
        try await blocking {
            func refusal(_ reason: String) -> StellarError { StellarError(.failedPrecondition, "\(path) \(reason)") }
            let real = RepositoryDirectory.resolved(path)
            // A container that can write to a parent could point a link at any directory of the node.
            guard real == path.pathParts else { throw refusal("leads through a symbolic link; use the real path") }
            guard VolumeFolders.isDirectory(path), !path.isKernelPath else {
                throw refusal("is not a directory with data")
            }
            guard try RepositoryDirectory.isSharedWithHost(path) else {
                throw refusal("is hidden from the daemon; move the data elsewhere")
            }
            var reserved = [dataDirectory]
            if case .directory(let storage) = try StorageURL(location.url) { reserved.append(storage) }
            for other in reserved where zip(real, RepositoryDirectory.resolved(other)).allSatisfy({ $0 == $1 }) {
                throw refusal("overlaps \(other), which Stellar writes to; choose another directory")
            }
        }
    }

    package func container(of replica: ContainerID) -> any DumpTarget {
        DumpContainer(replica: replica, node: node, store: store, runtime: commands.runtime)
    }
}
