import Glibc
import Logging
import NIOCore
import StellarAPI
import StellarCore
import StellarRuntime
import StellarState
import StellarStore
import StellarSystem

/// This node's volumes: folders on its disk, which it reports to the other nodes.
///
/// A volume stays when its app goes. Those that images declare go with their service.
struct HostVolumes: Sendable {
    /// How often the folders are compared with what this node reports: people may delete some by hand.
    private static let period = Duration.seconds(15)

    var folders: VolumeFolders
    var node: String
    var cache: LiveAppCache
    var policy: PrivilegePolicy
    /// All containers of this node, also those of single commands.
    var containers: @Sendable () async throws -> [ContainerInfo]
    let clock: HostClock
    private let leftoverCleanup: Controller
    private let imageVolumeCleanup: Controller
    private let reports: Controller
    /// Held while the volumes of a replica are changed, or its container is made.
    private let turn = KeyedLock<ContainerID>()
    /// Held while a container is made that has volumes of a replica: its own, or that of a command beside it.
    private let mounting = KeyedLock<ContainerID>()
    private let reporting = KeyedLock<Int>()

    init(
        directory: String,
        node: String,
        cache: LiveAppCache,
        policy: PrivilegePolicy,
        containers: @escaping @Sendable () async throws -> [ContainerInfo],
        clock: HostClock = .system,
        logger: Logger
    ) {
        (folders, self.node, self.cache) = (VolumeFolders(directory: directory), node, cache)
        self.containers = containers
        self.clock = clock
        leftoverCleanup = Controller(failure: "cannot remove unfinished volumes", clock: clock, logger: logger)
        imageVolumeCleanup = Controller(failure: "cannot remove a volume of an image", clock: clock, logger: logger)
        reports = Controller(failure: "cannot report volumes", interval: Self.period, clock: clock, logger: logger)
        self.policy = policy
    }

    private var store: any StorePort { cache.store }

    var problems: [String] { leftoverCleanup.problems + imageVolumeCleanup.problems + reports.problems }

    /// Works until cancelled.
    ///
    /// - Parameter knowsApps: whether this node has the records of all apps.
    func run(knowsApps: @Sendable () async -> Bool) async {
        await reports.run {
            if !leftoverCleanup.lastRunSucceeded {
                await leftoverCleanup.attempt { try await folders.removeUnfinished() }
            }
            if await knowsApps() { await imageVolumeCleanup.attempt { try await removeOfEndedServices() } }
            try await writeReport(usedBy: nil)
        }
    }

    /// Writes what the other nodes should know.
    ///
    /// - Parameter replica: a container was just made for it.
    func report(usedBy replica: ContainerID? = nil) async {
        await reports.attempt { try await writeReport(usedBy: replica) }
    }

    private func writeReport(usedBy replica: ContainerID?) async throws {
        try await reporting.withLock(0) {
            let now = clock.unixSeconds
            let known = Dictionary(store.volumes(of: node).map { ($0.id, $0.status) }) { first, _ in first }
            var statuses: [VolumeID: VolumeStatus] = [:]
            for id in try folders.ids() {
                var status = known[id] ?? VolumeStatus(createdAt: now)
                // A copy inherits the mark of its source.
                let wasMarked =
                    known[id].map { $0.needsAdmin == true }
                    ?? store.volumes().contains { $0.id == id && $0.status.needsAdmin == true }
                status.needsAdmin = needsAdmin(id) ?? wasMarked ? true : nil
                if id.replica == replica { status.usedAt = now }
                statuses[id] = status
            }
            let ids = Set(known.keys).union(statuses.keys).filter { known[$0] != statuses[$0] }.sorted()
            guard !ids.isEmpty else { return }
            try await store.write(ids.map { Tables.volumes.put(statuses[$0], at: NestedKey(node, $0)) })
        }
    }

    private func removeOfEndedServices() async throws {
        let cache = cache.current
        for id in try folders.ids() where id.isOfImage && cache.undecodable[id.replica.app] == nil {
            let forms = cache.apps[id.replica.app]?.specs ?? []
            guard !forms.contains(where: { $0.service(named: id.replica.service) != nil }) else { continue }
            try await turn.withLock(id.replica) {
                if try await !isUsed(id) { try await folders.remove(id) }
            }
        }
    }

    // MARK: Access

    /// Whether an admin has deployed the volume's service with privileges. nil keeps the mark: only admins set or clear it.
    private func needsAdmin(_ id: VolumeID) -> Bool? {
        guard let desired = cache.current.apps[id.replica.app], !desired.isRestricted else { return nil }
        return desired.app.service(named: id.replica.service).map { policy.needsAdmin(containerOf: $0) }
    }

    /// Checks that a requester may use the volumes of a replica, on any node.
    func checkAccess(toVolumesOf replica: ContainerID) throws {
        let requester = Requester.current
        guard !requester.isAdmin else { return }
        try requester.checkAccess(toExisting: cache.current.apps[replica.app])
        for volume in store.volumes() where volume.id.replica == replica { try volume.checkAccess(by: requester) }
    }

    // MARK: Containers

    /// Makes the container of a replica, while nobody changes its volumes.
    func using(_ replica: ContainerID, _ make: () async throws -> Void) async throws {
        if cache.current.apps[replica.app]?.isRestricted == true {
            // The node that accepted the deploy may not have known of these volumes.
            for volume in store.volumes(of: node) where volume.id.replica == replica {
                try volume.checkAccess(by: Requester(role: .deploy))
            }
        }
        try await turn.withLock(replica) { try await mounting.withLock(replica) { try await make() } }
        if !replica.isTemporary { await report(usedBy: replica) }
    }

    /// Whether someone changes the volumes of a replica now.
    func isChanging(_ replica: ContainerID) -> Bool { turn.isHeld(replica) }

    /// Makes a container beside a replica, while no other one can put a link in the place of a folder that it gets.
    ///
    /// - Parameter make: gets the mounts of the volumes, and makes the container with its task. Those that the replica has not
    ///   used yet are missing.
    func mount(_ volumes: [Volume], of replica: ContainerID, _ make: ([Mount]) async throws -> Void) async throws {
        try await mounting.withLock(replica) {
            try checkAccess(toVolumesOf: replica)
            // In this order: a container may make a link and end.
            let others = try await containers()
            let mounts = volumes.compactMap { folders.mount($0, of: replica) }
            if let other = others.first(where: { folders.nests($0, with: mounts) }) {
                throw ClusterError(
                    .aborted,
                    "\(other.id) still has a volume of \(replica) with another subpath; try again when it has ended"
                )
            }
            try await make(mounts)
        }
    }

    /// Whether a container has the volume: that of its replica, whatever it does, or that of a command beside it.
    private func isUsed(_ id: VolumeID) async throws -> Bool {
        try await containers().contains { container in
            guard let user = ContainerID(container.id) else { return false }
            return user == id.replica || user.isTemporary && folders.has(container, id)
        }
    }

    private func requireUnused(_ id: VolumeID) async throws {
        guard try await isUsed(id) else { return }
        let replica = id.replica
        throw ClusterError(
            .failedPrecondition,
            "volume \(id) is used on \(node); first: sctl apps stop \(replica.app).\(replica.service)"
        )
    }

    // MARK: For people

    func create(_ id: VolumeID) async throws {
        try await turn.withLock(id.replica) {
            try checkAccess(toVolumesOf: id.replica)
            guard access(folders.path(id), F_OK) != 0 else {
                throw ClusterError(.alreadyExists, "volume \(id) exists on \(node)")
            }
            try await finish(try folders.beginBlank(), id)
        }
    }

    func delete(_ id: VolumeID) async throws {
        try await turn.withLock(id.replica) {
            try checkAccess(toVolumesOf: id.replica)
            try await requireUnused(id)
            try await folders.remove(id)
        }
        await report()
    }

    func size(_ id: VolumeID) async throws -> UInt64 { try await folders.size(id) }

    /// Reads the volume as a tar archive.
    ///
    /// - Parameter exclusively: Refuses while a container has the volume, and lets none start before the end.
    /// - Returns: the checksum.
    func pack(
        _ id: VolumeID,
        exclusively: Bool,
        _ body: (ByteBuffer) async throws -> Void
    ) async throws -> ContentDigest {
        try checkAccess(toVolumesOf: id.replica)
        guard access(folders.path(id), F_OK) == 0 else { throw ClusterError(.notFound, "\(node) has no volume \(id)") }
        guard exclusively else { return try await pack(id, body) }
        return try await turn.withLock(id.replica) {
            try await requireUnused(id)
            return try await pack(id, body)
        }
    }

    private func pack(_ id: VolumeID, _ body: (ByteBuffer) async throws -> Void) async throws -> ContentDigest {
        var archive = ArchiveChecksum()
        try await folders.pack(id) { bytes in
            archive.add(bytes)
            try await body(bytes)
        }
        return archive.checksum()
    }

    /// Replaces the content of a volume, or makes it. Where anything fails, it is as before.
    ///
    /// - Parameter next: the next bytes of a tar archive, and at last its end.
    func replace(_ id: VolumeID, _ next: () async throws -> ArchivePart?) async throws {
        try await turn.withLock(id.replica) {
            try checkAccess(toVolumesOf: id.replica)
            try await requireUnused(id)
            let new = try folders.begin()
            do {
                try await unpack(id, into: new, next)
                // A command beside its replica does not wait for its turn.
                try await requireUnused(id)
                try await finish(new, id)
            } catch {
                try? await folders.remove([new])
                throw error
            }
        }
    }

    private func unpack(_ id: VolumeID, into folder: String, _ next: () async throws -> ArchivePart?) async throws {
        var archive = ArchiveChecksum()
        var (hasEnded, expected) = (false, ContentDigest?.none)
        try await VolumeArchive.unpack(into: folder) {
            switch try await next() {
            case .data(let bytes):
                archive.add(bytes)
                return bytes
            case .end(let digest):
                (hasEnded, expected) = (true, digest)
                return nil
            case nil: return nil
            }
        }
        guard archive.isWhole(expected), hasEnded else {
            throw ClusterError(.dataLoss, "the archive of \(id) is not complete; nothing was changed")
        }
    }

    private func finish(_ new: String, _ id: VolumeID) async throws {
        if let old = try folders.finish(new, id) {
            // The new content is in use already. What cannot be removed, the next start of the daemon removes.
            _ = try? await folders.remove([old])
        }
        await report()
    }
}
