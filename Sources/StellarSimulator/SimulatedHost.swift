import StellarAgent
import StellarCore
import StellarSimulation
import StellarState

/// Fault injection settings for the operations ("steps") of a ``SimulatedHost``.
struct HostFaults: Sendable {
    /// The probability that a step fails without taking effect.
    var failure = 0.0
    /// The probability that a step takes effect but still reports a failure.
    var lie = 0.0
    /// The probability that a step takes up to ``slowest``.
    var slowness = 0.0
    var slowest = Duration.seconds(8)
    /// Extra delays, keyed by step name.
    var delays: [String: Duration] = [:]
    /// The names of steps that always fail.
    var broken: Set<String> = []
    /// Replicas that have this process argument fail every health check.
    var sickArgument: String?
    /// The probability that a process's exit event is dropped.
    var lostEvents = 0.0
    /// The probability that a health check fails.
    var sickness = 0.0
}

struct HostFault: Error, CustomStringConvertible {
    var description: String
}

typealias HostPorts = RuntimePort & NetworkPort & FilesPort & ProcessPort & ProbePort

/// Simulates one host's containerd, network, files and processes. This state survives daemon crashes.
///
/// Each operation waits in simulated time both before and after it takes effect, so a daemon that crashes during an
/// operation cannot know whether it happened.
final class SimulatedHost: HostPorts, @unchecked Sendable {  // why: one thread runs a simulation
    struct Container {
        var service: Service
        var pid: UInt32?
        var isRunning = false
        var exitStatus: UInt32?
        /// Whether the replica released its lease because a later command removed its run-once restriction.
        var gaveLeaseBack = false
    }

    var containers: [String: Container] = [:]
    var namespaces: Set<String> = []
    /// The IP address of each attached namespace, or nil if it has only a loopback interface.
    var attached: [String: IPv4Address?] = [:]
    var directories: Set<String> = []
    var images: Set<String> = []
    var faults = HostFaults()
    /// Allocates an IP address by calling the running daemon, as the CNI plugin does.
    var allocate: @Sendable (String) async throws -> IPv4Address = { _ in throw HostFault(description: "no daemon") }
    /// Sleeps on the running daemon's clock.
    var clock: @Sendable (Duration) async throws -> Void = { _ in }
    /// Returns whether this host's daemon considers a replica run-once, meaning it may run on at most one node.
    var runsOnce: (String) -> Bool = { _ in false }
    /// Called when a run-once replica starts on this host.
    var startedOnce: (String) -> Void = { _ in }
    /// Describes the last IP address conflict between two namespaces, if there was one.
    private(set) var doubleAddress: String?
    private var random: SplitMix64
    /// The most recently assigned process ID.
    private(set) var lastPID: UInt32 = 100

    /// Images with this prefix do not exist in any registry.
    static let missingImage = "docker.io/missing"

    static func canPull(_ image: String) -> Bool { !image.hasPrefix(missingImage) }

    init(seed: UInt64) {
        random = SplitMix64(seed: seed)
    }

    // MARK: Scenario controls

    var running: [String] { containers.filter(\.value.isRunning).keys.sorted() }

    /// Makes a container's process exit with the given status.
    func end(_ id: String, _ status: UInt32) {
        containers[id]?.isRunning = false
        containers[id]?.exitStatus = status
    }

    /// Clears all processes, tasks and network namespaces. Containers, images and files survive.
    func reboot() {
        for id in containers.keys {
            containers[id]?.pid = nil
            containers[id]?.isRunning = false
            containers[id]?.exitStatus = nil
        }
        namespaces = []
        attached = [:]
    }

    // MARK: Steps

    private func step<R>(_ name: String, _ body: () throws -> R) async throws -> R {
        if let delay = faults.delays[name] { try await clock(delay) }
        try await wait()
        if chance(faults.failure) || faults.broken.contains(name) { throw HostFault(description: "\(name) failed") }
        let result = try body()
        try await wait()
        if chance(faults.lie) { throw HostFault(description: "\(name) timed out") }
        return result
    }

    private func wait() async throws {
        let most = chance(faults.slowness) ? faults.slowest.inNanoseconds : 40_000_000
        try await clock(.nanoseconds(Int64.random(in: 1_000_000...most, using: &random)))
    }

    private func chance(_ probability: Double) -> Bool { random.chance(probability) }

    // MARK: RuntimePort

    func waitForPendingWork() async throws { try await step("waiting for containerd") {} }

    func containers() async throws -> [ObservedContainer] {
        try await step("list") { containers.keys.sorted().compactMap(observed) }
    }

    func container(_ id: ContainerID) async throws -> ObservedContainer? {
        try await step("get") { observed(id.description) }
    }

    private func observed(_ id: String) -> ObservedContainer? {
        containers[id].map { container in
            let task = container.pid.map { pid in
                let status: ObservedTask.Status =
                    container.isRunning ? .running : container.exitStatus == nil ? .created : .stopped
                return ObservedTask(pid: pid, status: status, exitStatus: container.exitStatus ?? 0)
            }
            return ObservedContainer(
                id: id,
                task: task,
                specification: SpecificationHash(of: container.service),
                labels: container.service.labels
            )
        }
    }

    func registryDigest(_ reference: String) async throws -> String {
        try await step("asking a registry") {
            guard Self.canPull(reference) else { throw Cause(.notFound, "no registry has \(reference)") }
            return "sha256:" + String(repeating: fingerprint(of: reference), count: 4)
        }
    }

    func localDigest(_ reference: String) async throws -> String? {
        try await step("looking for an image") {
            images.first { $0.hasPrefix(reference + "@") }.map { String($0.dropFirst(reference.count + 1)) }
        }
    }

    func hasImage(_ reference: String, snapshotter: String) async throws -> Bool {
        try await step("looking for an image") { images.contains(reference) }
    }

    func pull(
        _ reference: String,
        snapshotter: String,
        progress: @escaping @Sendable (PullStep) -> Void
    ) async throws {
        try await clock(.milliseconds(Int64.random(in: 50...3000, using: &random)))
        try await step("pull") {
            guard Self.canPull(reference) else {
                throw Cause(.notFound, "no registry has \(reference)")
            }
            images.insert(reference)
        }
        progress(PullStep(layer: "sha256:1", status: .known(.done)))
    }

    func create(_ slot: Slot, files: SlotFiles, namespace: String) async throws {
        try await step("create") {
            let id = slot.id.description
            guard containers[id] == nil else { return }
            guard images.contains(slot.service.image) else { throw HostFault(description: "create: no image") }
            containers[id] = Container(service: slot.service)
        }
    }

    func relabel(_ slot: Slot, replacing old: Labels) async throws {
        try await step("relabel") { containers[slot.id.description]?.service.labels = slot.service.labels }
    }

    func createTask(_ id: ContainerID, log: String, _ limits: LogLimits) async throws -> UInt32 {
        try await step("create of a task") {
            let id = id.description
            guard let container = containers[id] else { throw HostFault(description: "task: no container \(id)") }
            guard namespaces.contains(id) else { throw HostFault(description: "task: no namespace \(id)") }
            guard !container.isRunning else { throw HostFault(description: "task: \(id) has one that runs") }
            lastPID += 1
            containers[id]?.pid = lastPID
            containers[id]?.exitStatus = nil
            return lastPID
        }
    }

    func startTask(_ id: ContainerID) async throws {
        // Check before the delay: the daemon cannot cancel this call if the service becomes run-once meanwhile.
        let needsLease = runsOnce(id.description)
        try await step("start") {
            let id = id.description
            guard let container = containers[id], container.pid != nil, container.exitStatus == nil else {
                throw HostFault(description: "start: \(id) has no task")
            }
            guard attached[id] != nil else { throw HostFault(description: "start: \(id) has no network") }
            containers[id]?.isRunning = true
            if needsLease { startedOnce(id) }
        }
    }

    func stop(_ id: ContainerID, grace: Duration) async throws -> UInt32? {
        try await step("stop") {
            let id = id.description
            guard containers[id]?.pid != nil else { return nil }
            let status = containers[id]?.exitStatus ?? 143
            containers[id]?.pid = nil
            containers[id]?.isRunning = false
            containers[id]?.exitStatus = nil
            return status
        }
    }

    func delete(_ id: String) async throws { try await step("delete") { containers[id] = nil } }

    func sweep(keeping: Set<String>) async throws -> [String] { try await step("sweep") { [] } }

    // MARK: NetworkPort

    func namespacePath(_ id: ContainerID) -> String { "/ns/\(id)" }

    func makeNamespace(_ id: ContainerID) async throws {
        try await step("making a namespace") { _ = namespaces.insert(id.description) }
    }

    func attach(_ id: ContainerID, loopbackOnly: Bool) async throws -> IPv4Address? {
        let address = loopbackOnly ? nil : try await allocate(id.description)
        return try await step("CNI ADD") {
            let id = id.description
            guard namespaces.contains(id) else { throw HostFault(description: "CNI ADD: no namespace \(id)") }
            let other = attached.first { $0.key != id && $0.value != nil && $0.value == address }?.key
            if let other, let address { doubleAddress = "\(address) of \(other) and \(id)" }
            attached[id] = .some(address)
            return address
        }
    }

    func address(_ id: String) async throws -> IPv4Address? {
        try await step("reading an address") { attached[id] ?? nil }
    }

    func isAttached(_ id: ContainerID) async throws -> Bool {
        try await step("CNI CHECK") { attached[id.description] != nil }
    }

    func detach(_ id: String) async throws {
        try await step("CNI DEL") {
            attached[id] = nil
            namespaces.remove(id)
        }
    }

    func attachedIDs() async throws -> [String] { try await step("listing namespaces") { namespaces.sorted() } }

    // MARK: FilesPort

    func files(_ id: ContainerID) -> SlotFiles {
        SlotFiles(directory: "/c/\(id)")
    }

    func prepare(_ slot: Slot, address: IPv4Address?) async throws -> SlotFiles {
        try await step("making files") { _ = directories.insert(slot.id.description) }
        return files(slot.id)
    }

    func remove(_ id: String) async throws { try await step("removing files") { _ = directories.remove(id) } }

    func ids() async throws -> [String] { try await step("listing files") { directories.sorted() } }

    func lastLines(_ id: ContainerID, count: Int, since: Int64) async -> [String] { [] }

    // MARK: ProbePort

    func check(ofImage reference: String) async throws -> HealthCheck? { nil }

    func run(_ check: HealthCheck, _ id: ContainerID, at address: IPv4Address?) async -> ProbeResult {
        guard (try? await wait()) != nil else { return .unknown }
        let isSick = containers["\(id)"]?.service.process.args.contains { $0 == faults.sickArgument } ?? false
        return chance(faults.sickness) || isSick ? .unhealthy("it is sick") : .healthy
    }

    // MARK: ProcessPort

    func sample(_ pid: UInt32) -> ProcessSample? {
        let isAlive = containers.values.contains { $0.pid == pid && $0.isRunning }
        return isAlive ? ProcessSample(state: "S", cpuTicks: 1) : nil
    }

    func kill(_ id: ContainerID) {
        if containers[id.description]?.isRunning == true { end(id.description, 137) }
    }
}
