import StellarAgent
import StellarCore
import StellarPlanning
import StellarState

/// The volumes of a ``SimulatedHost``. It does what it is told, like a real file system, and reports to the ``VolumeLedger``.
struct SimulatedVolumes: VolumeBackend {
    /// A deliberate bug, for testing that the checks notice it.
    enum Defect: Sendable, CaseIterable {
        /// The final pass of a transfer sends nothing.
        case skipsFinalPass
        /// Containers keep writing while a capture is completed.
        case doesNotFreeze
        /// A primary that is missing from the disk is created empty.
        case createsMissingVolumes
        /// Diverged data is reported as a copy of the primary, so the next copy overwrites it.
        case hidesDivergence
    }

    /// The length of every freeze, as far as its budget is concerned.
    private static let freezeTime = Duration.milliseconds(100)

    let host: SimulatedHost

    func diskID() async throws -> String { try await host.step(.readVolumes) { $0.disk.id } }

    func volumes(of app: String?) async throws -> [VolumeStatus] {
        try await host.step(.readVolumes) { state in
            if let defect = state.volumeDefect { state.misread(defect) }
            return state.disk.volumes.values.map(\.status).filter { app ?? $0.volume.app == $0.volume.app }
                .sorted { $0.volume < $1.volume }
        }
    }

    func hasEverHad(_ id: String) async throws -> Bool {
        try await host.step(.readVolumes) { $0.disk.history.contains(id) }
    }

    func write(_ status: VolumeStatus) async throws {
        try await host.step(.writeVolume) { state in
            guard let old = state.disk.volumes[status.volume] else { throw Self.notFound(status.volume) }
            if OperatorCommand.isRunning, old.status.claim.id != status.claim.id {
                state.simulation?.cluster.volumeLedger.fork(&state.disk.contents[old.inode], as: status.volume)
            }
            state.disk.volumes[status.volume]?.status = status
            state.disk.history.insert(status.claim.id)
        }
    }

    func install(_ source: VolumeSource, as status: VolumeStatus, displaced: DisplacedData) async throws {
        try await host.step(.installVolume) { try $0.install(source, as: status, displaced: displaced) }
    }

    /// Simulated volumes have no files, and therefore no seeds.
    func apply(seed: String, to volume: VolumeID, _ policy: SeedMergePolicy) -> [String] { [] }
    func has(seed: String, in volume: VolumeID) -> Bool { true }
    func add(_ seed: StoredSeed) {}
    func untrackedFiles(in volume: VolumeID) -> UntrackedFiles? { nil }
    func isUnchanged(_ volume: VolumeID) -> Bool { false }

    func isModified(_ volume: VolumeID, since time: Int64) async throws -> Bool {
        try await host.step(.readVolumes) { $0.disk.lastWrites[volume] ?? 0 > time }
    }

    func discardStaging(token: String) async {
        try? await host.step(.discardStaging) { state in
            state.disk.staging[token] = nil
            state.disk.downloads[token] = nil
        }
    }

    func trash(_ item: TrashedVolume) async throws { try await host.step(.trashVolume) { try $0.moveToTrash(item) } }

    func trashed() async throws -> [TrashedVolume] {
        try await host.step(.readVolumes) { $0.disk.trash.values.map(\.item).sorted { $0.id < $1.id } }
    }

    func purge(_ item: String) async throws {
        try await host.step(.purgeVolume) { state in
            guard let (inode, item) = state.disk.trash.removeValue(forKey: item) else { return }
            state.checkCopied(inode, of: item.status.volume, before: "purged", unlessGivenUp: true)
            state.disk.contents[inode] = nil
        }
    }

    func isLowOnSpace() -> Bool { host.disk.isFull }

    func withRoom(
        for bytes: UInt64,
        of volume: VolumeID,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws {
        try host.disk.checkSpace()
        try await body()
    }

    func users(of volumes: [VolumeID]) async throws -> [ContainerID] {
        try await host.step(.readVolumes) { state in
            state.containers.filter { _, container in
                container.pid != nil && container.exitStatus == nil && volumes.contains { container.mounts[$0] != nil }
            }
            .keys.sorted().compactMap { ContainerID($0) }
        }
    }

    func whileFrozen(
        _ containers: [ContainerID],
        atMost limit: Duration,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws -> Duration? {
        let ids = host.volumeDefect == .doesNotFreeze ? [] : containers.map(\.description)
        // A daemon that crashes never gets here.
        defer { host.frozen.subtract(ids) }
        try await host.step(.freeze) { $0.frozen.formUnion(ids) }
        guard limit >= Self.freezeTime else { return nil }
        try await body()
        return Self.freezeTime
    }

    private struct Capture: CaptureBackend {
        var host: SimulatedHost
        var volumes: [VolumeID]
        var token: String

        func converge() -> Bool { true }

        func complete() async throws {
            for volume in volumes {
                let before = host.disk.contents(of: volume)
                try await host.step(.finalPass) { state in
                    guard var contents = state.disk.contents(of: volume) else { throw notFound(volume) }
                    if contents != before { contents.isTorn = true }
                    state.disk.captures[token, default: [:]][volume] = contents
                }
            }
        }
    }

    func withCapture<Result>(
        of volumes: [VolumeID],
        token: String,
        _ body: (any CaptureBackend) async throws -> Result
    ) async throws -> Result {
        defer { host.disk.captures[token] = nil }
        return try await body(Capture(host: host, volumes: volumes, token: token))
    }

    /// A simulated disk has no change times, so every copy runs both passes.
    func findEqualData(of volume: VolumeID, on node: NodeView, token: String) -> EqualData? { nil }

    func send(
        _ volume: VolumeID,
        to node: NodeView,
        token: String,
        isFinal: Bool,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws -> UInt64 {
        guard let (cluster, life) = host.simulation else { throw HostFault(description: "there is no network") }
        let before = host.disk.contents(of: volume)
        guard var contents = try await host.step(isFinal ? .finalPass : .firstPass, { $0.disk.contents(of: volume) })
        else { throw Self.notFound(volume) }
        if isFinal, host.volumeDefect == .skipsFinalPass { return 0 }
        if contents != before { contents.isTorn = true }
        if isFinal, let captured = host.disk.captures[token]?[volume] { contents = captured }
        let index = cluster.index(of: node.id)
        try await cluster.call(index, from: life) { [contents] daemon in
            try await daemon.reconciler.volumes.checkIncoming(volume, token: token)
            try await cluster.hosts[index].step(.receiveVolume) { state in
                do { try state.disk.checkSpace() } catch {
                    throw VolumeTransfer.failure(of: "\(volume)", to: node.id, error)
                }
                state.disk.staging[token, default: [:]][volume] = contents
            }
        }
        progress(UInt64(contents.writeCount))
        return UInt64(contents.writeCount)
    }

    fileprivate static func notFound(_ what: some CustomStringConvertible) -> StellarError {
        StellarError(.notFound, "\(what): no such file or directory")
    }
}

extension SimulatedHost.State {
    fileprivate mutating func install(_ source: VolumeSource, as status: VolumeStatus, displaced: DisplacedData) throws
    {
        let volume = status.volume
        let old = disk.volumes[volume]
        if old != nil, displaced == .none { throw StellarError(.alreadyExists, "\(volume): file exists") }
        let inode = try take(source, for: status)
        if case .trash(let item) = displaced, old != nil { try moveToTrash(item) }
        disk.volumes[volume] = SimulatedDisk.Directory(inode: inode, status: status)
        disk.history.insert(status.claim.id)
        if displaced == .delete, let old {
            checkCopied(old.inode, of: volume, before: "overwritten", unlessGivenUp: false)
            disk.contents[old.inode] = nil
        }
    }

    /// Removes the source's directory from its place, and returns its inode.
    private mutating func take(_ source: VolumeSource, for status: VolumeStatus) throws -> Int {
        let inode: Int
        switch source {
        case .empty:
            try disk.checkSpace()
            let branch = simulation.map { $0.cluster.recordCreation(status, on: $0.life) }
            return disk.add(VolumeContents(branch: branch ?? 0))
        case .staged(let token):
            guard let staged = disk.staging[token]?.removeValue(forKey: status.volume) else {
                throw SimulatedVolumes.notFound(token)
            }
            if disk.staging[token]?.isEmpty == true { disk.staging[token] = nil }
            if staged.isTorn, let (cluster, life) = simulation {
                cluster.ledger.add(.tornCopy, at: cluster.time, "\(status.volume) on node \(life.index)")
            }
            return disk.add(staged)
        case .trash(let item):
            guard let found = disk.trash.removeValue(forKey: item) else { throw SimulatedVolumes.notFound(item) }
            inode = found.inode
        case .volume(let old):
            guard let found = disk.volumes.removeValue(forKey: old) else { throw SimulatedVolumes.notFound(old) }
            inode = found.inode
        }
        if OperatorCommand.isRunning { simulation?.cluster.volumeLedger.fork(&disk.contents[inode], as: status.volume) }
        return inode
    }

    fileprivate mutating func moveToTrash(_ item: TrashedVolume) throws {
        let volume = item.status.volume
        guard let old = disk.volumes.removeValue(forKey: volume) else { throw SimulatedVolumes.notFound(volume) }
        disk.trash[item.id] = (old.inode, item)
        if OperatorCommand.isRunning, let contents = disk.contents[old.inode] {
            simulation?.cluster.volumeLedger.giveUp(contents)
        }
        checkCopied(old.inode, of: volume, before: "moved to the trash", unlessGivenUp: true)
    }

    /// Checks that some other directory in the cluster has all the writes of this one.
    fileprivate func checkCopied(_ inode: Int, of volume: VolumeID, before action: String, unlessGivenUp: Bool) {
        guard let (cluster, life) = simulation, var contents = disk.contents[inode] else { return }
        if unlessGivenUp {
            contents.writes = contents.writes.filter { !cluster.volumeLedger.branches[$0.key].isGivenUp }
        }
        // This host's lock is held, so its own disks are read directly.
        let peers = cluster.hosts.indices.filter { $0 != life.index }.map { cluster.hosts[$0] }
        let disks = (peers.flatMap { [$0.disk, $0.unmountedDisk] } + [unmountedDisk]).compactMap { $0 }
        let others = disks.flatMap(\.contents.values) + disk.contents.filter { $0.key != inode }.values
        guard !contents.writes.isEmpty, !others.contains(where: { $0.contains(contents) }) else { return }
        let history = cluster.ledger.history(of: volume.app)
        cluster.ledger.add(.lostWrite, at: cluster.time, "\(volume) on node \(life.index) was \(action)\(history)")
    }

    /// Makes the disk look to the daemon as it would if the daemon had the defect.
    fileprivate mutating func misread(_ defect: SimulatedVolumes.Defect) {
        guard let (cluster, life) = simulation, let catalog = life.daemon?.store.volumeCatalog(of: nil) else { return }
        for claim in catalog.volumes.compactMap(catalog.primary) where claim.hasData {
            let status = disk.volumes[claim.volume]?.status
            if defect == .createsMissingVolumes, status == nil, claim.node == cluster.node(life.index).id {
                try? install(.empty, as: VolumeStatus(claim: claim, role: .primary, createdAt: 0), displaced: .none)
            } else if defect == .hidesDivergence, status?.role == .diverged {
                disk.volumes[claim.volume]?.status = VolumeStatus(claim: claim, role: .copy, createdAt: 0)
            }
        }
    }
}
