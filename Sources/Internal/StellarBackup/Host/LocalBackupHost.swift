package import StellarCore
package import StellarHost
package import StellarState
package import StellarStore
package import StellarVolumes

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

    package func container(of replica: ContainerID) -> any DumpTarget {
        DumpContainer(replica: replica, node: node, store: store, runtime: commands.runtime)
    }
}
