import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// The contents of a volume's directory.
///
/// Writes are counted per ``VolumeLedger/Branch``. A branch is a linear log, so a count says exactly which writes are there.
struct VolumeContents: Sendable, Hashable {
    /// The branch that new writes extend.
    var branch: Int
    /// The number of writes from each branch, including the branches that this one was forked from.
    var writes: [Int: Int] = [:]
    /// Whether the data changed while it was copied, so that a database could not start from it.
    var isTorn = false
    /// The data that an ``OperatorYear`` has written, which takes the place of ``writes``.
    var rows: [Int] = []

    var writeCount: Int { writes.values.reduce(0, +) }

    func contains(_ other: VolumeContents) -> Bool { other.writes.allSatisfy { writes[$0.key] ?? 0 >= $0.value } }
}

/// The file system on which a simulated host keeps its volumes.
struct SimulatedDisk: Sendable {
    struct Directory: Sendable {
        /// Containers mount a directory by this number, so they keep using it if it is renamed or moved to the trash.
        var inode: Int
        var status: VolumeStatus
    }

    var id: String
    var volumes: [VolumeID: Directory] = [:]
    var trash: [String: (inode: Int, item: TrashedVolume)] = [:]
    /// The contents of the volumes and of the trash, by inode.
    var contents: [Int: VolumeContents] = [:]
    /// The staging directories, by token.
    var staging: [String: [VolumeID: VolumeContents]] = [:]
    /// The completed captures, by token.
    var captures: [String: [VolumeID: VolumeContents]] = [:]
    /// The ids of all claims that this disk had data for.
    var history: Set<String> = []
    /// When each volume was last written, in milliseconds since 1970.
    var lastWrites: [VolumeID: Int64] = [:]
    /// The dumps that restores have downloaded, by token and file name.
    var downloads: [String: [String: [UInt8]]] = [:]
    var isFull = false
    /// Whether restored data fits only after the current data has been deleted.
    var isTight = false
    var lastInode = 0

    func contents(of volume: VolumeID) -> VolumeContents? { volumes[volume].flatMap { contents[$0.inode] } }

    func checkSpace() throws {
        if isFull { throw StellarError(.resourceExhausted, "not enough disk space: no space left on device") }
    }

    /// - Returns: the inode of the new directory.
    mutating func add(_ data: VolumeContents) -> Int {
        lastInode += 1
        contents[lastInode] = data
        return lastInode
    }
}

extension SimulatedHost.State {
    /// Lets each container that runs and is not frozen make one acknowledged write to each of its volumes.
    ///
    /// The host calls this before each of its steps, so no two steps are too close together for a write to come between them.
    mutating func writeToVolumes() {
        guard let (cluster, life) = simulation, disk.lastInode > 0, cluster.storage == nil else { return }
        for (id, container) in containers where container.isRunning && !frozen.contains(id) {
            for (volume, inode) in container.mounts {
                cluster.recordWrite(to: &disk.contents[inode], of: volume, by: id, on: life.index)
                disk.lastWrites[volume] = cluster.clock(of: life).unixMilliseconds
            }
        }
    }

    /// The inodes of the volumes that a container mounts.
    func mounts(of id: ContainerID, _ service: Service) throws -> [VolumeID: Int] {
        if let (cluster, _) = simulation, service.job == nil {
            for path in SimulatedHost.declaredVolumes(service.image)
            where !service.volumes.contains(where: { $0.destination == path }) {
                let history = cluster.ledger.history(of: id.app)
                cluster.ledger.add(.staleData, at: cluster.time, "\(id) has no volume for \(path)\(history)")
            }
        }
        return try service.volumeIDs(of: id).reduce(into: [:]) { mounts, volume in
            guard let directory = disk.volumes[volume] else { throw HostFault(description: "cannot mount \(volume)") }
            mounts[volume] = directory.inode
        }
    }
}

extension ClusterSimulation {
    /// Makes new volume data, and all writes to the running daemon's database, fail or work again.
    func setDiskFull(_ isFull: Bool, on index: Int) {
        guard hosts[index].disk.isFull != isFull else { return }
        hosts[index].disk.isFull = isFull
        guard let life = lives[index], let database = life.daemon?.database else { return }
        // Read the flag late, because the tasks of two calls can run in either order.
        task(life) { [host = hosts[index]] in
            try? await database.read { try $0.execute("PRAGMA query_only = \(host.disk.isFull)") }
        }
    }

    /// Replaces the disk that has a node's volumes with an empty one, and reboots the host. Does not restart the daemon.
    func loseVolumes(of index: Int) {
        unmountVolumes(of: index)
        hosts[index].unmountedDisk = nil
    }

    /// Reboots a host without the disk that has its volumes. Does not restart the daemon.
    func unmountVolumes(of index: Int) {
        reboot(index)
        volumeLedger.diskBecameUnavailable(hosts[index].disk)
        hosts[index].unmountedDisk = hosts[index].disk
        hosts[index].disk = SimulatedDisk(id: "\(draw())")
    }

    /// Reboots a host with its disk mounted again, which hides anything that was written to the mount point meanwhile.
    func mountVolumes(of index: Int) {
        guard let disk = hosts[index].unmountedDisk else { return }
        loseVolumes(of: index)
        hosts[index].disk = disk
    }
}
