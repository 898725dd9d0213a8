import FoundationEssentials
import StellarAPI
package import StellarAgent
package import StellarCore
import StellarNet
package import StellarPlanning
package import StellarRuntime
package import StellarState
package import StellarSystem
import SwiftProtobuf

/// Provides the registry credentials and the peer nodes for an image pull.
package protocol PullSettings: Sendable {
    func options(for image: String) -> PullOptions
    /// Lets the images whose digests deploys have looked up stand for their tags.
    func markResolvedImages() async
}

/// Implements `RuntimeBackend` on containerd, through ``ContainerRuntime``.
package struct ContainerdBackend: RuntimeBackend {
    /// The extension with the ``SpecificationHash``. It is not a label, because every role can filter containers by label, and
    /// could use the hash to test guesses of a password in the environment.
    private static let hashExtension = "stellar.io/extensions/Hash"

    private static let firstRuntime = "io.containerd.runtime.v1.linux"

    package var runtime: ContainerRuntime
    var pulls: any PullSettings
    /// The runtime paths that apps are allowed to use.
    package var allowedRuntimes: [String]
    package var policy: PrivilegePolicy
    /// The directory that contains the apps' API sockets.
    package var stateDirectory: String
    var helpers: HelperBinaries
    var reserve: DiskReserve
    /// The store that holds the contents of the services' files.
    package var store: any StoreBackend
    package var clock: HostClock
    package let reservations = DataReservations()

    package init(
        runtime: ContainerRuntime,
        pulls: any PullSettings,
        allowedRuntimes: [String],
        policy: PrivilegePolicy,
        stateDirectory: String,
        helpers: HelperBinaries,
        reserve: DiskReserve,
        store: any StoreBackend,
        clock: HostClock
    ) {
        self.runtime = runtime
        self.pulls = pulls
        self.allowedRuntimes = allowedRuntimes
        self.policy = policy
        self.stateDirectory = stateDirectory
        self.helpers = helpers
        self.reserve = reserve
        self.store = store
        self.clock = clock
    }

    package func waitForPendingWork() async throws {
        try await runtime.waitForPendingWork()
    }

    package func checkConnection() async throws { try await runtime.checkConnection() }

    package func containers() async throws -> [ObservedContainer] {
        let filter = "labels.\"\(ContainerLabels.application)\""
        return Self.observed(try await runtime.containers(filters: [filter]))
    }

    package func container(_ id: ContainerID) async throws -> ObservedContainer? {
        try await runtime.container(id.description).flatMap { Self.observed([$0]).first }
    }

    package func registryDigest(_ reference: String) async throws -> String {
        try await namingNode {
            try await runtime.registryDigest(reference, options: pulls.options(for: reference).registry)
        }
    }

    package func localDigest(_ reference: String) async throws -> String? {
        await pulls.markResolvedImages()
        return try await runtime.localDigest(reference)
    }

    package func hasImage(_ reference: String, snapshotter: String) async throws -> Bool {
        try await runtime.image(reference, snapshotter: snapshotter) != nil
    }

    package func declaredVolumes(_ reference: String) async throws -> [String] {
        try await runtime.imageConfiguration(reference).volumes
    }

    package func platforms(of reference: String) async throws -> [String] {
        let candidates = Set(["amd64", "arm64"].map { Platform(os: "linux", architecture: $0) } + [.current])
        return try await runtime.platforms(among: Array(candidates), thatRun: reference).map(\.description).sorted()
    }

    package func pull(
        _ reference: String,
        snapshotter: String,
        progress: @escaping @Sendable (PullStep) -> Void
    ) async throws {
        var options = pulls.options(for: reference)
        options.snapshotter = snapshotter
        _ = try await namingNode { try await runtime.pull(reference, options: options) { progress(PullStep($0)) } }
    }

    package func imageDiskShortage() async -> String? {
        (try? await runtime.imageDisk())?.isFull == true ? "the disk with the images is full" : nil
    }

    /// Adds this node's name to a registry's refusal, because nodes can have different credentials.
    private func namingNode<Result>(_ body: () async throws -> Result) async throws -> Result {
        do {
            return try await body()
        } catch  where StellarError(of: error).code == .unauthenticated {
            throw StellarError(.unauthenticated, "node \(store.node): \(StellarError(of: error).message)")
        }
    }

    package func create(_ slot: Slot, files: SlotFiles, namespace: String) async throws {
        let name = slot.service.runtime
        // containerd runs the runtime binary as root on the host, so arbitrary paths are not allowed.
        guard !name.hasSlash || allowedRuntimes.contains(name) else {
            throw StellarError(
                .permissionDenied,
                "the runtime \(name) is not allowed on this node; specify it without a path, or start the daemon with "
                    + "--allowed-runtime \(name)"
            )
        }
        var service = slot.service
        service.hostname = slot.hostname
        // App files for the original Stellar name containerd's v1 runtime, which cannot write timestamped logs.
        if name == Self.firstRuntime { service.runtime = Service.defaultRuntime }
        if let folder = AppSocket(slot)?.folder(in: stateDirectory) {
            service.mounts.append(Mount(source: folder, destination: AppSocket.mountPoint, options: ["ro"]))
        }
        service.mounts += runtime.secrets?.mounts(of: service, container: slot.id.description) ?? []
        var labels = ContainerLabels.labels(of: slot.service, app: slot.id.app)
        let role: AccessRole = policy.needsAdmin(containerOf: slot.service) ? .admin : .deploy
        labels[ContainerLabels.role] = role.rawValue
        labels[ContainerLabels.networkOwner] = slot.sharedNetwork?.instance
        var specification = ContainerSpecification(
            id: slot.id.description,
            image: slot.service.image,
            service: service,
            networkNamespace: service.networkMode == .host
                ? ContainerNetwork.hostNamespacePath(beside: namespace) : namespace,
            hosts: files.hosts,
            hostnameFile: files.hostname,
            resolvConf: files.resolvConf,
            labels: labels,
            extensions: Self.extensions(slot)
        )
        specification.userNamespace = ContainerNetwork.userNamespacePath(beside: namespace)
        // No process starts on the bridge before the firewall has tied its port to its addresses.
        specification.allowsRawSockets = service.networkMode != .host
        specification.volumeOwner = slot.volumeOwner
        if ReplicaCommands.isSeparate(slot.id) {
            specification.scratchVolumes = service.volumes.filter(\.isOfImage)
            specification.service.volumes.removeAll(where: \.isOfImage)
        }
        for (index, file) in slot.service.files.enumerated() {
            let tree = try await store.content(of: file, app: slot.id.app, clock: clock)
            specification.files.append(ContainerFile(file, tree: tree, path: "\(files.copies)/\(index)"))
        }
        try await runtime.create(specification)
    }

    package func relabel(_ slot: Slot, replacing old: Labels) async throws {
        let removed = Set(old.dictionary.keys)
        try await runtime.update(
            slot.id.description,
            labels: slot.service.labels.dictionary,
            removing: removed,
            extensions: Self.extensions(slot)
        )
    }

    private static func extensions(_ slot: Slot) -> [String: ContainerInfo.Document] {
        [
            ServiceExtension.key: .init(
                typeURL: ServiceExtension.key,
                value: ServiceExtension.encode(slot.service)
            ),
            hashExtension: .init(
                typeURL: hashExtension,
                value: Array(SpecificationHash(of: slot.service).description.utf8)
            ),
        ]
    }

    package func createTask(for slot: Slot, log: String) async throws -> UInt32 {
        try await runtime.refreshDevices(of: slot.service, container: slot.id.description)
        try await runtime.setSecretOwners(of: slot.service, container: slot.id.description)
        let limits = slot.service.logging
        let keepsLogs: Bool = slot.service.keepsLogs
        // Discarded output goes through the writer too, because it lets the container reopen /dev/stdout.
        let writer = helpers.logWriter.map {
            LogWriter(program: $0, maximumBytes: limits.maxSize, maximumFiles: keepsLogs ? limits.maxFiles : 0)
        }
        return try await reservations.starting(slot.id) {
            try await runtime.createTask(
                slot.id.description,
                log: keepsLogs ? log : "/dev/null",
                writer: writer,
                hasTerminal: slot.service.needsTerminal
            )
        }
    }

    package func startTask(_ id: ContainerID) async throws {
        await runtime.reserveForHost()
        try await runtime.startTask(id.description)
    }

    package func stop(_ id: ContainerID, grace: Duration) async throws -> UInt32? {
        try await runtime.stop(id.description, signal: nil, grace: grace)?.code
    }

    package func delete(_ id: String) async throws {
        try await reserve.retryingIfFull { try await runtime.delete(id) }
        try await runtime.secrets?.remove(id)
    }

    package func sweep(keeping: Set<String>) async throws -> [String] {
        let leases = try await runtime.removeAbandonedLeases()
        return try await leases.map { "lease \($0)" } + runtime.sweep(keeping: keeping)
    }

    /// Decodes each spec once, however many replicas have it.
    private static func observed(_ containers: [ContainerInfo]) -> [ObservedContainer] {
        let specs = containers.map { $0.extensions[ServiceExtension.key]?.value }
        let decoded = Set(specs.compactMap(\.self)).map { ($0, ServiceExtension.decode($0)) }
        let services = Dictionary(uniqueKeysWithValues: decoded).compactMapValues(\.self)
        return zip(containers, specs).map { container, spec in observed(container, of: spec.flatMap { services[$0] }) }
    }

    private static func observed(_ container: ContainerInfo, of service: Service?) -> ObservedContainer {
        let task = container.task.map { task in
            let status: ObservedTask.Status =
                switch task.status {
                case .created: .created
                case .running: .running
                case .stopped: .stopped
                case .paused: .paused
                default: .unknown
                }
            let exitedAt = task.exit.flatMap { Int64(exactly: $0.exitedAt.timeIntervalSince1970.rounded(.down)) }
            return ObservedTask(
                pid: task.pid,
                status: status,
                exitStatus: task.exit?.code ?? 0,
                exitedAt: exitedAt.flatMap { $0 > 0 ? $0 : nil }
            )
        }
        let hash = container.extensions[hashExtension].map { String(decoding: $0.value, as: UTF8.self) }
        return ObservedContainer(
            id: container.id,
            task: task,
            specification: hash.map { SpecificationHash($0) },
            grace: service?.stopGracePeriod,
            labels: service?.labels,
            instance: "\(container.id) \(container.created.timeIntervalSince1970)",
            networkOwner: container.labels[ContainerLabels.networkOwner]
        )
    }
}

extension ContainerRuntime {
    /// Checks that the requester has the role that a local container is labeled with.
    ///
    /// A container can outlive the revision that it was created from, so checking the app's record is not enough.
    package func checkAccess(to id: ContainerID, by requester: Requester) async throws {
        guard !requester.isAdmin else { return }
        guard let container = try await container(id.description) else {
            throw StellarError(.notFound, "container \(id) not found")
        }
        try container.checkAccess(by: requester)
    }
}

extension ContainerInfo {
    func checkAccess(by requester: Requester) throws {
        guard labels[ContainerLabels.role] != AccessRole.deploy.rawValue else { return }
        try requester.requireAdmin(because: "container \(id) has privileged access to its node")
    }
}

extension PullStep {
    package init(_ progress: PullProgress) {
        self.init(
            layer: progress.kind == .image ? "" : progress.digest,
            status: Reported(rawValue: progress.state.rawValue),
            offset: progress.offset,
            total: progress.total,
            image: progress.reference
        )
    }
}
