package import StellarCore
package import StellarPlanning
import StellarState
package import StellarSystem

/// The idempotent host operations that start and remove one replica.
///
/// The caller must journal the operation first, and must not run two operations on one replica at the same time.
package struct SlotRunner: Sendable {
    /// How long to wait after a process exits before reading its log. A separate process writes the log, so the last lines can
    /// arrive late.
    static let logDelay = Duration.milliseconds(100)
    /// How many containers are created at once, and how many are deleted. More would only share the same CPUs, until the
    /// calls to containerd and the CNI plugins time out. Time in the queue counts against none of those timeouts.
    static let concurrency = 16

    /// Removals have their own queue, so that a large deploy does not delay them.
    private enum Operation {
        case create, delete
    }

    private let queue = KeyedLock<Operation>(capacity: Self.concurrency)
    /// Keeps replicas from pulling the same image at the same time. The key is the image and the snapshotter.
    private let pulls = KeyedLock<[String]>()

    package var runtime: any RuntimeBackend
    package var network: any NetworkBackend
    package var files: any FilesBackend
    package var processes: any ProcessBackend
    var probes: any ProbeBackend
    var sandbox: any SandboxBackend
    package var clock = HostClock.system

    package init(
        runtime: any RuntimeBackend,
        network: any NetworkBackend,
        files: any FilesBackend,
        processes: any ProcessBackend,
        probes: any ProbeBackend,
        sandbox: any SandboxBackend,
        clock: HostClock = HostClock.system
    ) {
        self.runtime = runtime
        self.network = network
        self.files = files
        self.processes = processes
        self.probes = probes
        self.sandbox = sandbox
        self.clock = clock
    }

    /// A replica that has started.
    package struct Running: Sendable, Hashable {
        package var pid: UInt32
        package var address: IPv4Address?
        /// True if the process has already exited with status 0, and the restart policy does not call for a restart.
        var isDone = false
        /// The start time in seconds since 1970; nil means now.
        package var startedAt: Int64?
        /// For a process that was already running, the restart counts last reported in the store.
        package var restarts = 0
        var restartsInARow = 0
        /// The replica's health check, if any.
        package var check: HealthCheck?
        /// The health last reported in the store, or the result of a first readiness probe.
        package var health: Health?
        var pastCheck = PastCheck()
    }

    package typealias Report = @Sendable (SlotState, PullStep?) -> Void
    /// Called just before the process starts. Throws if the replica may no longer start on this node.
    package typealias Permit = @Sendable (Slot) async throws -> Void

    /// Creates a container from a local image and starts its process.
    ///
    /// - Parameter address: The address reserved for the replica; nil if it has no network.
    func bringUp(
        _ slot: Slot,
        _ address: IPv4Address?,
        report: @escaping Report,
        permit: Permit
    ) async throws -> Running {
        report(.creating, nil)
        let (address, pid) = try await makeTask(slot, address)
        return try await start(slot, pid: pid, address: address, report: report, permit: permit)
    }

    /// Creates the container, its network and its task, but does not start the task.
    func makeTask(_ slot: Slot, _ address: IPv4Address?) async throws -> (address: IPv4Address?, pid: UInt32) {
        try await sandbox.prepareSandbox(for: slot)
        return try await queue.withLock(.create) {
            async let namespace: Void = network.makeNamespace(slot.id)
            async let container: SlotFiles = makeContainer(slot, address)
            let (_, paths) = try await (namespace, container)
            return try await attachAndCreateTask(slot, files: paths)
        }
    }

    /// Creating the task is the slowest part, so the network is connected concurrently. The task only needs the
    /// namespace to exist.
    private func attachAndCreateTask(
        _ slot: Slot,
        files: SlotFiles
    ) async throws -> (address: IPv4Address?, pid: UInt32) {
        async let attached = network.attach(slot.id, loopbackOnly: !slot.service.network)
        async let task = runtime.createTask(for: slot, log: files.log)
        return try await (attached, task)
    }

    /// Starts a new task in an existing container, and recreates its network namespace if that is missing.
    package func restart(
        _ slot: Slot,
        _ address: IPv4Address?,
        report: @escaping Report,
        permit: Permit
    ) async throws -> Running {
        report(.creating, nil)
        let (connected, pid) = try await renewTask(slot, address)
        return try await start(slot, pid: pid, address: connected, report: report, permit: permit)
    }

    /// Like ``makeTask(_:_:)``, for a container that exists.
    func renewTask(_ slot: Slot, _ address: IPv4Address?) async throws -> (address: IPv4Address?, pid: UInt32) {
        let paths = try await files.prepare(slot, address: address)
        try await sandbox.prepareSandbox(for: slot)
        return try await queue.withLock(.create) {
            try await network.makeNamespace(slot.id)
            return try await attachAndCreateTask(slot, files: paths)
        }
    }

    /// Deletes a stopped container's network namespace, which also releases its address.
    func discardNetwork(of id: ContainerID) async throws {
        try await queue.withUncancelledLock(.delete) { try await network.detach(id.description) }
    }

    package func hasImage(_ service: Service) async throws -> Bool {
        for image in service.requiredImages where try await !runtime.hasImage(image, snapshotter: service.snapshotter) {
            return false
        }
        return true
    }

    /// Throws if a disk is too full for a new container. Call this before a working one is removed.
    func checkRoom(toReplace id: ContainerID, on node: String) async throws {
        guard let shortage = await [files.shortage(), runtime.imageDiskShortage()].compactMap(\.self).first else {
            return
        }
        let advice = "Free some space (see: \(Remedy("cluster", "health", "--disk"))), and deploy again"
        throw SlotFailure(
            id: id,
            code: .resourceExhausted,
            reason: "it was not replaced, because on \(node) \(shortage). \(advice)"
        )
    }

    /// The service's health check, or else the one that its image declares, or else the readiness check.
    package func healthCheck(_ service: Service) async -> HealthCheck? {
        let imageCheck = service.healthCheck == nil ? try? await probes.check(ofImage: service.image) : nil
        return service.effectiveCheck(imageCheck: imageCheck)
    }

    /// Runs a readiness check once, so that a server that is already listening is never reported as starting.
    ///
    /// - Returns: nil if `check` is not a readiness check.
    func readiness(of id: ContainerID, check: HealthCheck?, address: IPv4Address?) async -> Health? {
        guard let check, check.isReadinessOnly else { return nil }
        return await probes.run(check, id, at: address) == .healthy ? .healthy : .starting
    }

    func ensureImage(_ service: Service, progress: @escaping @Sendable (PullStep) -> Void) async throws {
        if service.pullPolicy == .never, try await !runtime.hasImage(service.image, snapshotter: service.snapshotter) {
            throw StellarError(.notFound, "image \(service.image) is not on this node, and its pull_policy is never")
        }
        let snapshotter = service.snapshotter
        for image in service.requiredImages where try await !runtime.hasImage(image, snapshotter: snapshotter) {
            try await pulls.withLock([image, snapshotter]) {
                if try await runtime.hasImage(image, snapshotter: snapshotter) { return }
                progress(PullStep(layer: "", status: .known(.resolving), image: image))
                try await runtime.pull(image, snapshotter: snapshotter, progress: progress)
            }
        }
    }

    package func stop(_ id: ContainerID, grace: Duration) async throws {
        _ = try await runtime.stop(id, grace: grace)
    }

    /// Removes the replica's task, container, network namespace and files, in that order. Stops at the first error.
    func tearDown(_ id: String, grace: Duration) async throws {
        if let id = ContainerID(id) { _ = try await runtime.stop(id, grace: grace) }
        try await queue.withUncancelledLock(.delete) {
            try await runtime.delete(id)
            try await network.detach(id)
            try await files.remove(id)
        }
    }

    private func makeContainer(_ slot: Slot, _ address: IPv4Address?) async throws -> SlotFiles {
        var paths = try await files.prepare(slot, address: address)
        let owner = slot.sharedNetwork?.owner
        // As in Docker, a sidecar mounts its owner's files, because VPN clients set their DNS server there.
        if let shared = owner.map(files.files) {
            paths.hosts = shared.hosts
            paths.hostname = shared.hostname
            paths.resolvConf = shared.resolvConf
        }
        try await runtime.create(slot, files: paths, namespace: network.namespacePath(owner ?? slot.id))
        return paths
    }

    private func start(
        _ slot: Slot,
        pid: UInt32,
        address: IPv4Address?,
        report: @escaping Report,
        permit: Permit
    ) async throws -> Running {
        report(.starting, nil)
        try await permit(slot)
        let start = clock.unixMilliseconds
        try await runtime.startTask(slot.id)
        report(.running, nil)
        guard try await isStarted(pid) else {
            return try await exited(slot, Running(pid: pid, address: address), since: start)
        }
        return Running(pid: pid, address: address)
    }

    private func isStarted(_ pid: UInt32) async throws -> Bool {
        var check = StartupCheck(now: clock.now)
        while true {
            switch check.verdict(processes.tree(pid), now: clock.now) {
            case .running: return true
            case .ended: return false
            case .wait: try await clock.sleep(for: StartupCheck.interval)
            }
        }
    }

    /// Handles a process that exited during its startup check. Returns normally if the process was a job that completed, and
    /// otherwise throws a `SlotFailure` with the log lines since `start` (milliseconds since 1970).
    private func exited(_ slot: Slot, _ running: Running, since start: Int64) async throws -> Running {
        let status = try await exitStatus(slot.id)
        if status == 0, slot.service.restart.condition != .always {
            var done = running
            done.isDone = true
            return done
        }
        try await clock.sleep(for: Self.logDelay)
        let log = await files.lastLines(slot.id, count: SlotFailure.logLines, since: start)
        throw SlotFailure(
            id: slot.id,
            code: .aborted,
            reason: "exited immediately \(describe(status, slot.id))",
            log: log,
            hasRun: true,
            exitStatus: status
        )
    }

    /// Polls containerd for the container's exit status, which becomes available shortly after the process is gone. Returns nil
    /// if the status does not arrive in time.
    private func exitStatus(_ id: ContainerID) async throws -> UInt32? {
        for _ in 0..<Self.exitStatusAttempts {
            guard let task = try await runtime.container(id)?.task else { return nil }
            if task.status == .stopped { return task.exitStatus }
            try await clock.sleep(for: StartupCheck.interval)
        }
        return nil
    }

    /// How many times to poll containerd for an exit status. The polls take about a third of a second in total.
    private static let exitStatusAttempts = 100

    /// Describes a process exit for the user. The text blames memory only if the kernel recorded an OOM kill (`outOfMemory`),
    /// because the exit status alone does not say who sent a SIGKILL.
    static func describe(_ status: UInt32?, outOfMemory: Bool = false) -> String {
        let cause = "out of memory: the kernel killed one of its processes"
        switch status {
        case nil: return "with an unknown status"
        case let status? where outOfMemory && status != 0: return "with status \(status) (\(cause))"
        case let status? where status > 128 && status < 193: return "with status \(status) (signal \(status - 128))"
        case let status?: return "with status \(status)"
        }
    }

    /// Describes the exit of the replica's current task.
    func describe(_ status: UInt32?, _ id: ContainerID) -> String {
        Self.describe(status, outOfMemory: status != nil && status != 0 && processes.ranOutOfMemory(id))
    }
}
