import FoundationEssentials
import NIOCore
import StellarAPI
import StellarBackup
import StellarCore
import StellarGossip
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem
import Synchronization

extension ClusterSimulation {
    /// Gives a new daemon its backup coordinator, if the simulation has a backup location.
    func startBackups(of daemon: SimulatedDaemon, as life: SimulatedLife) {
        guard let storage else { return }
        let host = SimulatedBackupHost(life: life, cluster: self, storage: storage, store: daemon.store)
        // A daemon empties the staging area when it starts.
        hosts[life.index].disk.staging = [:]
        hosts[life.index].disk.downloads = [:]
        let context = BackupContext(
            cluster: host,
            apps: daemon.apps,
            reconciler: daemon.reconciler,
            host: host,
            access: nil,
            random: RandomSource { self.draw() },
            logger: SimulatedDaemon.silent
        )
        life.backups = BackupCoordinator(context: context)
    }
}

/// Connects the backup code of a simulated daemon to its host, its peers and the storage.
private struct SimulatedBackupHost: BackupHost {
    let life: SimulatedLife
    let cluster: ClusterSimulation
    let storage: SimulatedStorage
    let store: ReplicatedStore

    var disk: any BackupDisk { self }
    var images: any BackupImages { self }
    private var host: SimulatedHost { cluster.hosts[life.index] }

    func repository(at location: BackupLocation) -> any BackupRepository {
        SimulatedRepository(location: location, storage: storage, host: host, clock: clock)
    }

    func container(of replica: ContainerID) -> any DumpTarget { SimulatedDatabase(replica: replica, host: host) }

    func checkDirectory(_ path: String, savedTo location: BackupLocation) throws {
        throw StellarError(.notFound, "\(path): no such directory")
    }
}

extension SimulatedBackupHost: BackupCluster {
    var own: Node { cluster.node(life.index) }
    var clock: HostClock { cluster.clock(of: life) }

    /// Simulated daemons do not watch their disks, so this adds what they would announce.
    func nodes() -> [NodeView] {
        store.labeled(cluster.views(of: life.index)).map { view in
            var view = view
            view.isDiskFull = cluster.hosts[cluster.index(of: view.id)].disk.isFull
            return view
        }
    }

    func gossipKeys() -> [GossipKey] { [] }

    func perform(
        _ task: PeerBackupTask,
        on node: String,
        by requester: Requester,
        report: @escaping BackupReporter
    ) async throws -> Data {
        if let view = nodes().first(where: { $0.id == node }), !view.isReachable {
            throw StellarError(.unavailable, view.standing)
        }
        let index = cluster.index(of: node)
        return try await cluster.call(index, from: life) { _ in
            guard let backups = cluster.lives[index]?.backups else { throw CancellationError() }
            return try await backups.context.perform(task, by: requester, report: report)
        }
    }
}

extension SimulatedBackupHost: BackupDisk {
    func save(
        _ statuses: [VolumeStatus],
        for task: SaveVolumes,
        after gate: CaptureGate?,
        in session: BackupSession
    ) async throws -> [SavedVolume] {
        func save(_ volume: VolumeID, rows: [Int]?, after first: SnapshotSummary?) async throws -> SnapshotSummary {
            guard let rows else { throw HostFault(description: "\(volume) is gone") }
            let fingerprint: Int = rows.hashValue
            if let first, first.fingerprint == fingerprint { return first }
            var summary: SnapshotSummary
            if let earlier = task.earlierSnapshot(of: volume, matching: fingerprint) {
                summary = earlier
            } else {
                let file: String = SimulatedRepository.volumeFile
                summary = try await session.repository.save(file: file, tags: [task.tag], progress: { _, _ in }) {
                    try await $0(ByteBuffer(rows: rows))
                }
            }
            summary.fingerprint = fingerprint
            return summary
        }
        let volumes: [VolumeID] = statuses.map(\.volume)
        var summaries: [VolumeID: SnapshotSummary] = [:]
        if let gate {
            for id in volumes { summaries[id] = try await save(id, rows: host.disk.contents(of: id)?.rows, after: nil) }
            try await gate.wait()
        }
        let captured = try await host.step(.finalPass) { $0.disk }
        for id in volumes {
            let first: SnapshotSummary? = summaries[id]
            summaries[id] = try await save(id, rows: captured.contents(of: id)?.rows, after: first)
        }
        return task.saved(statuses, as: summaries)
    }

    func shortage(for bytes: UInt64, without volumes: [VolumeID], staged tokens: [String]) -> String? {
        host.disk.isFull || host.disk.isTight && volumes.isEmpty ? "the disk is too full" : nil
    }

    func withRoom(
        for bytes: UInt64,
        describedAs name: String,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws {
        try host.disk.checkSpace()
        try await body()
    }

    func stagingTokens() -> [String] { host.disk.downloads.keys.sorted() }

    func stage(
        _ volumes: [VolumeID: SavedVolume],
        dumps: [SavedDump],
        token: String,
        in session: BackupSession
    ) async throws {
        host.disk.downloads[token] = [:]
        for (id, saved) in volumes.sorted(by: { $0.key < $1.key }) {
            try await session.repository.read(file: SimulatedRepository.volumeFile, of: saved.snapshot) { buffer in
                try await host.step(.receiveVolume) {
                    $0.disk.staging[token, default: [:]][id] = VolumeContents(branch: 0, rows: buffer.rows)
                }
            }
        }
        for dump in dumps {
            try await session.repository.read(file: dump.file, of: dump.snapshot) {
                host.disk.downloads[token]?[dump.file] = Array($0.readableBytesView)
            }
        }
    }

    func load(
        _ dump: SavedDump,
        token: String,
        into container: any DumpTarget,
        progress: @escaping BackupRepository.Progress
    ) async throws {
        guard let bytes = host.disk.downloads[token]?[dump.file] else {
            throw HostFault(description: "\(dump.file) is gone")
        }
        let unread = Mutex<[ByteBuffer]>([ByteBuffer(bytes: bytes)])
        try await container.load(dump.commands.restore) { unread.withLock { $0.popLast() } }
    }
}

/// All simulated images come from a registry, so there are none to save.
extension SimulatedBackupHost: BackupImages {
    func protecting<Result>(_ images: [ImageReference], _ body: () async throws -> Result) async throws -> Result {
        try await body()
    }

    func keep(_ image: ImageReference) {}
    func save(_ images: [ImageReference], backup: String, in session: BackupSession) -> [SavedImages] { [] }
    func load(_ images: [ImageReference], from saved: SavedImages, in session: BackupSession) {}
}

/// A replica whose dump and restore commands read and append the rows of the volume that their last argument names.
private struct SimulatedDatabase: DumpTarget {
    let replica: ContainerID
    let host: SimulatedHost

    var isRunning: Bool { host.running.contains("\(replica)") }

    func openPorts() -> Set<UInt16> { [] }

    func dump(_ arguments: [String], stallLimit: Duration, to sink: @escaping BackupRepository.Sink) async throws {
        try await sink(ByteBuffer(rows: try await run(arguments, appending: [])))
    }

    func load(_ arguments: [String], from next: @escaping @Sendable () async throws -> ByteBuffer?) async throws {
        while let rows = try await next()?.rows {
            // Two steps let a fault leave half of the dump.
            _ = try await run(arguments, appending: rows.prefix(rows.count / 2))
            _ = try await run(arguments, appending: rows.dropFirst(rows.count / 2))
        }
    }

    /// Waits while the replica is frozen, and returns all rows of the volume.
    private func run(_ arguments: [String], appending rows: ArraySlice<Int>) async throws -> [Int] {
        let result = try await host.step(rows.isEmpty ? .readVolumes : .loadDump) { state -> [Int]? in
            if state.frozen.contains("\(replica)") { return nil }
            guard let container = state.containers["\(replica)"], container.isRunning,
                let inode = container.mounts.first(where: { $0.key.name == arguments.last })?.value
            else { throw HostFault(description: "\(replica) is not running") }
            state.disk.contents[inode]?.rows += rows
            return state.disk.contents[inode]?.rows ?? []
        }
        if let result { return result }
        return try await run(arguments, appending: rows)
    }
}

extension ByteBuffer {
    init(rows: [Int]) { self.init(string: rows.map { "\($0)\n" }.joined()) }

    fileprivate var rows: [Int] { String(buffer: self).split(separator: "\n").compactMap { Int($0) } }
}
