import SeededRandom
import SimulatedGossip
import StellarAgent
import StellarCore
import StellarPlanning
import StellarState
import StellarSystem
import Synchronization

/// One host's containerd, network, files and processes, in memory. This state survives daemon crashes.
///
/// In a simulation, each step waits in simulated time both before and after it takes effect, so a daemon that crashes
/// during a step cannot know whether it happened. In unit tests there is no simulation, and steps take no time.
///
/// The properties of ``State`` are also available directly on the host. Use `state.withLock` for an atomic change.
@dynamicMemberLookup
final class SimulatedHost: RuntimeBackend, NetworkBackend, FilesBackend, ProcessBackend, ProbeBackend, SandboxBackend {
    struct Container {
        var service: Service
        var pid: UInt32?
        var isRunning = false
        var exitStatus: UInt32?
        /// Whether the replica released its lease because a later command removed its run-once restriction.
        var gaveLeaseBack = false
        /// The inode of each volume that the task has mounted.
        var mounts: [VolumeID: Int] = [:]
        /// The replica whose volumes a temporary container mounts.
        var volumeOwner: ContainerID?
        var instance = ""
        var networkOwner: String?
    }

    /// A process that was started.
    struct Start {
        var id: ContainerID
        var process: Service.Process
        /// The simulated time, in nanoseconds.
        var time: Int64
    }

    struct State {
        var containers: [String: Container] = [:]
        var createdContainers = 0
        var namespaces: Set<String> = []
        /// The IP address of each attached namespace, or nil if it has only a loopback interface.
        var attached: [String: IPv4Address?] = [:]
        /// The processes of sidecars whose network namespace has been deleted.
        var disconnectedPIDs: Set<UInt32> = []
        var directories: Set<String> = []
        /// The images on this host. A reference without a digest matches every digest.
        var images: Set<String> = []
        /// The most recently assigned process ID.
        var lastPID: UInt32 = 100
        /// The disk that has the volumes, and the one that should have been mounted in its place, if any.
        var disk: SimulatedDisk
        var unmountedDisk: SimulatedDisk?
        /// The containers whose processes are frozen.
        var frozen: Set<String> = []

        /// Images that this host cannot find in a registry.
        var missingImages: Set<String> = []
        /// How often each image was pushed again. Each push changes its digest.
        var pushes: [String: Int] = [:]
        /// Services whose processes exit immediately, with their exit status.
        var exitsAtOnce: [String: UInt32] = [:]
        /// Processes with one of these environment variables exit immediately.
        var badVariables: Set<String> = []
        /// Services whose replicas fail every health check.
        var unhealthy: Set<String> = []
        /// The names of other processes that listen on this host, by port.
        var listeners: [UInt16: String] = [:]
        /// How long this host's proxy needs to finish its requests to a replica that is draining.
        var requestDuration = Duration.zero
        /// The simulated time, in nanoseconds, until which this host's replicas have direct clients.
        var clientsLeaveAt: Int64 = 0
        /// The simulated times, in nanoseconds, at which a rollout has asked for this host's free memory.
        var memoryRequests: [Int64] = []
        var isImageDiskFull = false
        var faults = HostFaults()
        var volumeDefect: SimulatedVolumes.Defect?
        fileprivate var numberedFault = NumberedFault.none

        /// The steps since the last call to ``SimulatedHost/setFault(_:)``, if they are ``HostStep/isNumbered``.
        var log: [HostStep] = []
        /// The processes that were started, in order.
        var starts: [Start] = []
        /// The containers that were stopped, in order.
        var stopped: [String] = []
        /// The grace period of each container's last stop.
        var graces: [String: Duration] = [:]
        /// Describes the last IP address conflict between two namespaces, if there was one.
        var doubleAddress: String?

        /// The simulation and the daemon process that use this host, or nil in a unit test.
        var simulation: (cluster: ClusterSimulation, life: SimulatedLife)?
        fileprivate var random: SplitMix64

        fileprivate func hasImage(_ reference: String) -> Bool {
            images.contains(reference) || images.contains(SimulatedHost.name(of: reference))
        }

        /// The error of every request to the registry.
        var registryError: StellarError.Code?

        fileprivate func checkRegistry(has reference: String) throws {
            if let registryError { throw StellarError(registryError, "cannot get \(reference)") }
            let name = SimulatedHost.name(of: reference)
            guard SimulatedHost.canPull(name), !missingImages.contains(name) else {
                throw StellarError(.notFound, "image \(name) not found")
            }
        }

        fileprivate func observed(_ id: String) -> ObservedContainer? {
            guard let container = containers[id] else { return nil }
            let status: ObservedTask.Status =
                container.isRunning ? .running : container.exitStatus == nil ? .created : .stopped
            return ObservedContainer(
                id: id,
                task: container.pid.map {
                    ObservedTask(pid: $0, status: status, exitStatus: container.exitStatus ?? 0)
                },
                specification: SpecificationHash(of: container.service),
                grace: container.service.stopGracePeriod,
                labels: container.service.labels,
                instance: container.instance,
                networkOwner: container.networkOwner
            )
        }
    }

    let state: Mutex<State>
    /// If set, pulls wait until this stream finishes.
    private let pullGate: AsyncStream<Void>?

    /// Images with this prefix do not exist in any registry.
    static let missingImage = "docker.io/missing"

    /// Images with this prefix declare a volume.
    static let imageWithVolume = "docker.io/library/postgres"

    static func declaredVolumes(_ image: String) -> [String] { image.hasPrefix(imageWithVolume) ? ["/var/lib/db"] : [] }

    /// A process whose arguments end in `exit STATUS after SECONDS` exits by itself.
    static func exit(of process: Service.Process) -> (seconds: Int64, status: UInt32)? {
        let words = Array((process.args + process.command).suffix(4))
        guard words.count == 4, words[0] == "exit", words[2] == "after", let status = UInt32(words[1]),
            let seconds = UInt16(words[3])
        else { return nil }
        return (Int64(seconds), status)
    }

    static func canPull(_ image: String) -> Bool { !image.hasPrefix(missingImage) }

    /// The digest of an image after it was pushed again `push` times.
    static func digest(_ reference: String, push: Int = 0) -> String {
        "sha256:" + String(repeating: fingerprint(of: "\(reference) \(push)"), count: 4)
    }

    private static func name(of reference: String) -> String { String(reference.prefix { $0 != "@" }) }

    init(seed: UInt64 = 0, images: Set<String> = [], pullGate: AsyncStream<Void>? = nil) {
        state = Mutex(State(images: images, disk: SimulatedDisk(id: "\(seed)"), random: SplitMix64(seed: seed)))
        self.pullGate = pullGate
    }

    // MARK: Inspection and control

    subscript<Value: Sendable>(dynamicMember path: WritableKeyPath<State, Value>) -> Value {
        get { state.withLock { $0[keyPath: path] } }
        set { state.withLock { $0[keyPath: path] = newValue } }
    }

    /// Declared explicitly, because the method of the same name hides the dynamic member.
    var containers: [String: Container] {
        get { self[dynamicMember: \.containers] }
        set { self[dynamicMember: \.containers] = newValue }
    }

    var running: [String] { containers.filter(\.value.isRunning).keys.sorted() }

    /// Descriptions of all containers, namespaces, addresses and directories.
    var things: [String] {
        state.withLock { state in
            var things = state.containers.keys.map { "container \($0)" }
            things += state.namespaces.map { "namespace \($0)" }
            things += state.attached.map { $0.value == nil ? "loopback \($0.key)" : "attached \($0.key)" }
            things += state.directories.map { "directory \($0)" }
            return things.sorted()
        }
    }

    func pid(_ id: String) -> UInt32? { containers[id]?.pid }

    /// Sets the numbered fault, and starts counting steps from 0 again.
    func setFault(_ fault: NumberedFault) {
        state.withLock { state in
            state.numberedFault = fault
            state.log = []
        }
    }

    /// Makes a container's process exit with the given status.
    func end(_ id: String, _ status: UInt32) {
        state.withLock { state in
            state.containers[id]?.isRunning = false
            state.containers[id]?.exitStatus = status
        }
    }

    /// Clears all processes, tasks and network namespaces. Containers, images and files survive.
    func reboot() {
        state.withLock { state in
            state.containers = state.containers.mapValues {
                Container(service: $0.service, gaveLeaseBack: $0.gaveLeaseBack)
            }
            state.frozen = []
            state.namespaces = []
            state.attached = [:]
        }
    }

    /// Returns a runner that performs all of its steps on this host.
    func runner(clock: HostClock) -> SlotRunner {
        SlotRunner(
            runtime: self,
            network: self,
            files: self,
            processes: self,
            probes: self,
            sandbox: self,
            clock: clock
        )
    }

    // MARK: Steps

    /// Runs `body` with the delays and faults that are set for the step.
    func step<R: Sendable>(_ step: HostStep, _ body: (inout State) throws -> R) async throws -> R {
        if let delay = self.faults.delays[step] { try await sleep(for: delay) }
        if step != .readVolumes { try await wait() }
        let result = try state.withLock { state in
            state.writeToVolumes()
            if state.random.chance(state.faults.failure) || state.faults.broken.contains(step) {
                throw HostFault(description: "\(step) failed")
            }
            guard step.isNumbered else { return try body(&state) }
            let number = state.log.count
            state.log.append(step)
            switch state.numberedFault {
            case .before(number): throw HostFault(description: "fault before \(step)")
            case .crash(let first) where number >= first: throw HostFault(description: "crashed at \(step)")
            case .after(number):
                _ = try body(&state)
                throw HostFault(description: "fault after \(step)")
            default: return try body(&state)
            }
        }
        try await wait(atMost: step == .readVolumes ? 2_000_000 : nil)
        if chance(self.faults.lie) { throw HostFault(description: "\(step) timed out") }
        return result
    }

    private func wait(atMost nanoseconds: Int64? = nil) async throws {
        let most = chance(self.faults.slowness) ? self.faults.slowest.inNanoseconds : nanoseconds ?? 40_000_000
        try await sleep(for: .nanoseconds(random(in: 1_000_000...most)))
    }

    private func sleep(for duration: Duration) async throws {
        guard let (cluster, life) = self.simulation else { return }
        try await cluster.clock(of: life).sleep(for: duration)
    }

    private func chance(_ probability: Double) -> Bool { state.withLock { $0.random.chance(probability) } }

    private func random(in range: ClosedRange<Int64>) -> Int64 {
        state.withLock { Int64.random(in: range, using: &$0.random) }
    }

    // MARK: RuntimeBackend

    func waitForPendingWork() async throws { try await step(.waitForPendingWork) { _ in } }

    func checkConnection() async throws { try await step(.containers) { _ in } }

    func containers() async throws -> [ObservedContainer] {
        try await step(.containers) { state in state.containers.keys.sorted().compactMap(state.observed) }
    }

    func container(_ id: ContainerID) async throws -> ObservedContainer? {
        try await step(.container) { $0.observed(id.description) }
    }

    func registryDigest(_ reference: String) async throws -> String {
        try await step(.registryDigest) { state in
            try state.checkRegistry(has: reference)
            return Self.digest(reference, push: state.pushes[reference] ?? 0)
        }
    }

    func localDigest(_ reference: String) async throws -> String? {
        try await step(.localDigest) { state in
            state.images.contains { Self.name(of: $0) == reference } ? Self.digest(reference) : nil
        }
    }

    func hasImage(_ reference: String, snapshotter: String) async throws -> Bool {
        try await step(.hasImage) { $0.hasImage(reference) }
    }

    func declaredVolumes(_ reference: String) -> [String] { Self.declaredVolumes(reference) }

    /// An image named `arm` has only that variant.
    func platforms(of reference: String) -> [String] {
        reference.hasPrefix("docker.io/library/arm:") ? ["linux/arm64"] : ["linux/amd64", "linux/arm64"]
    }

    func pull(
        _ reference: String,
        snapshotter: String,
        progress: @escaping @Sendable (PullStep) -> Void
    ) async throws {
        if let pullGate {
            for await _ in pullGate {}
            try Task.checkCancellation()
        }
        try await sleep(for: .milliseconds(random(in: 50...3000)))
        try await step(.pull) { state in
            try state.checkRegistry(has: reference)
            state.images.insert(reference)
        }
        progress(PullStep(layer: "sha256:1", status: .known(.done)))
    }

    func create(_ slot: Slot, files: SlotFiles, namespace: String) async throws {
        try await step(.create) { state in
            let id = slot.id.description
            guard state.containers[id] == nil else { return }
            guard state.hasImage(slot.service.image) else { throw HostFault(description: "create: no image") }
            state.createdContainers += 1
            state.containers[id] = Container(
                service: slot.service,
                volumeOwner: slot.volumeOwner,
                instance: "\(state.createdContainers)",
                networkOwner: slot.sharedNetwork?.instance
            )
        }
    }

    func relabel(_ slot: Slot, replacing old: Labels) async throws {
        try await step(.relabel) { $0.containers[slot.id.description]?.service.labels = slot.service.labels }
    }

    func createTask(for slot: Slot, log: String) async throws -> UInt32 {
        try await step(.createTask) { [replica = slot.id] state in
            let id = replica.description
            guard let container = state.containers[id] else { throw HostFault(description: "no container \(id)") }
            guard state.namespaces.contains(id) else { throw HostFault(description: "no namespace for \(id)") }
            guard !container.isRunning else { throw HostFault(description: "\(id) is already running") }
            let mounts = try state.mounts(of: container.volumeOwner ?? replica, container.service)
            state.containers[id]?.mounts = mounts
            state.lastPID += 1
            state.containers[id]?.pid = state.lastPID
            state.containers[id]?.exitStatus = nil
            return state.lastPID
        }
    }

    func startTask(_ id: ContainerID) async throws {
        let key = id.description
        // Check before the delay: the daemon cannot cancel this call if the service becomes run-once meanwhile.
        let needsLease = self.simulation.map { $0.cluster.runsOnce(key, as: $0.life.index) } ?? false
        try await step(.startTask) { state in
            guard let container = state.containers[key], container.pid != nil, container.exitStatus == nil else {
                throw HostFault(description: "start: \(id) has no task")
            }
            guard state.attached[key] != nil else { throw HostFault(description: "start: \(id) has no network") }
            let isBad = !state.badVariables.isDisjoint(with: container.service.process.env)
            let exitStatus = state.exitsAtOnce[id.service] ?? (isBad ? 1 : nil)
            state.containers[key]?.exitStatus = exitStatus
            state.containers[key]?.isRunning = exitStatus == nil
            state.writeToVolumes()
            state.starts.append(
                Start(id: id, process: container.service.process, time: state.simulation?.cluster.time ?? 0)
            )
            if let (cluster, life) = state.simulation, let (seconds, status) = Self.exit(of: container.service.process)
            {
                cluster.after(seconds * 1_000_000_000) {
                    guard self.containers[key]?.pid == container.pid, self.running.contains(key) else { return }
                    cluster.endProcess(key, on: life.index, status: status)
                }
            }
            if let (cluster, life) = state.simulation, let onStart = cluster.onStart {
                // The scenario needs this host's lock.
                cluster.after(0) { onStart(id, container.service, life.index) }
            }
            // This check only reads the other hosts, so it is safe under this host's lock.
            if needsLease, let (cluster, life) = state.simulation { cluster.startedOnce(key, on: life.index) }
        }
    }

    func stop(_ id: ContainerID, grace: Duration) async throws -> UInt32? {
        try await step(.stop) { state in
            let id = id.description
            guard let container = state.containers[id], container.pid != nil else { return nil }
            state.stopped.append(id)
            state.graces[id] = grace
            state.containers[id] = Container(service: container.service, gaveLeaseBack: container.gaveLeaseBack)
            return container.exitStatus ?? 143
        }
    }

    func delete(_ id: String) async throws { try await step(.delete) { $0.containers[id] = nil } }

    func sweep(keeping: Set<String>) async throws -> [String] { try await step(.sweep) { _ in [] } }

    // MARK: NetworkBackend

    func namespacePath(_ id: ContainerID) -> String { "/ns/\(id)" }

    func makeNamespace(_ id: ContainerID) async throws {
        try await step(.makeNamespace) { _ = $0.namespaces.insert(id.description) }
    }

    func attach(_ id: ContainerID, loopbackOnly: Bool) async throws -> IPv4Address? {
        let id = id.description
        let allocated = loopbackOnly ? nil : try await allocate(id)
        return try await step(.attach) { state in
            guard state.namespaces.contains(id) else { throw HostFault(description: "CNI ADD: no namespace \(id)") }
            let others = state.attached.filter { $0.key != id }.compactMapValues { $0 }
            // Without a simulation, the host chooses the address.
            let free = (9..<UInt8.max).lazy.map { IPv4Address(172, 16, 0, $0) }.first { !others.values.contains($0) }
            let address = loopbackOnly ? nil : allocated ?? state.attached[id].flatMap { $0 } ?? free
            if let other = others.first(where: { $0.value == address }) {
                state.doubleAddress = "\(other.value) of \(other.key) and \(id)"
            }
            state.attached[id] = .some(address)
            return address
        }
    }

    /// Asks the simulated daemon for an address, as the CNI plugin does. Returns nil if there is no simulation.
    private func allocate(_ id: String) async throws -> IPv4Address? {
        guard let (cluster, life) = self.simulation else { return nil }
        guard let address = try await life.daemon?.addresses.allocate([id], node: cluster.node(life.index).id)[id]
        else { throw HostFault(description: "the daemon did not allocate an address") }
        return address
    }

    func address(_ id: String) async throws -> IPv4Address? { try await step(.address) { $0.attached[id] ?? nil } }

    func isAttached(_ id: ContainerID) async throws -> Bool {
        try await step(.isAttached) { $0.attached[id.description] != nil }
    }

    func detach(_ id: String) async throws {
        try await step(.detach) { state in
            state.attached[id] = nil
            state.namespaces.remove(id)
            guard let instance = state.containers[id]?.instance else { return }
            let sidecars = state.containers.values.filter { $0.networkOwner == instance }
            state.disconnectedPIDs.formUnion(sidecars.compactMap(\.pid))
        }
    }

    func isProcess(_ pid: UInt32, outsideNamespaceOf id: ContainerID) -> Bool {
        state.withLock { $0.disconnectedPIDs.contains(pid) }
    }

    func attachedIDs() async throws -> [String] { try await step(.attachedIDs) { $0.namespaces.sorted() } }

    // MARK: FilesBackend and SandboxBackend

    func files(_ id: ContainerID) -> SlotFiles { SlotFiles(directory: "/c/\(id)") }

    func prepare(_ slot: Slot, address: IPv4Address?) async throws -> SlotFiles {
        try await step(.prepareFiles) { _ = $0.directories.insert(slot.id.description) }
        return files(slot.id)
    }

    func remove(_ id: String) async throws { try await step(.removeFiles) { _ = $0.directories.remove(id) } }

    func ids() async throws -> [String] { try await step(.listFiles) { $0.directories.sorted() } }

    func lastLines(_ id: ContainerID, count: Int, since: Int64) async -> [String] {
        self.simulation == nil ? ["last words of \(id)"] : []
    }

    func imageDiskShortage() -> String? { self.isImageDiskFull ? "the disk with the images is full" : nil }

    // A simulated host has no host paths.
    func checkHostPaths(_ paths: [String], for user: HostPathUser) {}
    func recordHostPaths(_ paths: [String], for user: HostPathUser) {}

    func shortage() async -> String? {
        self.disk.isFull && self.simulation?.cluster.storage != nil ? "the disk is full" : nil
    }

    func prepareSandbox(for slot: Slot) {}

    // MARK: ProbeBackend

    func check(ofImage reference: String) async throws -> HealthCheck? { nil }

    func run(_ check: HealthCheck, _ id: ContainerID, at address: IPv4Address?) async -> ProbeResult {
        guard (try? await wait()) != nil else { return .unknown }
        if check.isReadinessOnly {
            return self.unhealthy.contains(id.service) ? .unhealthy("simulated failure") : .healthy
        }
        let faults = self.faults
        let isSick = containers["\(id)"]?.service.process.args.contains { $0 == faults.sickArgument } ?? false
        let fails =
            chance(faults.sickness) || isSick || isStarting(id) || check.probe == .exec(command: ["typo"])
            || self.unhealthy.contains(id.service)
        return fails ? .unhealthy("simulated failure") : .healthy
    }

    /// A process with the argument `starts-in=SECONDS` fails its health checks for that long. With `listens-in=SECONDS`, only
    /// its ports stay closed.
    func isStarting(_ id: ContainerID, prefix: String = "starts-in=") -> Bool {
        guard let argument = containers["\(id)"]?.service.process.args.first(where: { $0.hasPrefix(prefix) }),
            let seconds = UInt16(argument.dropFirst(prefix.count)), let start = self.starts.last(where: { $0.id == id })
        else { return false }
        return self.simulation?.cluster.time ?? 0 < start.time + Int64(seconds) * 1_000_000_000
    }

    func listeningSockets(ofProcess pid: UInt32) -> [Listener] { [] }

    func proxyAnswers(at address: String) -> Bool { false }

    // MARK: ProcessBackend

    func sample(_ pid: UInt32) -> ProcessSample? {
        let isAlive = containers.values.contains { $0.pid == pid && $0.isRunning }
        return isAlive ? ProcessSample(state: "S", cpuTicks: 1) : nil
    }

    func kill(_ id: ContainerID) {
        if containers[id.description]?.isRunning == true { end(id.description, 137) }
    }
}
