package import StellarCore
package import StellarState
package import StellarSystem

/// The steps that bring one slot up or down, each safe to repeat.
///
/// The caller has journaled the slot before it calls, and holds the slot's turn.
package struct SlotRunner: Sendable {
    /// Enough to see an error message with its context, and short enough for a terminal.
    static let failureLogLines = 10
    /// The log writer is a process of its own (the shim): the last lines may arrive this long after the exit.
    static let logDelay = Duration.milliseconds(30)

    package var runtime: any RuntimePort
    package var network: any NetworkPort
    package var files: any FilesPort
    package var processes: any ProcessPort
    var probes: any ProbePort
    var puller: ImagePuller
    var sandbox: any SandboxPort
    package var clock = HostClock.system

    package init(
        runtime: any RuntimePort,
        network: any NetworkPort,
        files: any FilesPort,
        processes: any ProcessPort,
        probes: any ProbePort,
        puller: ImagePuller,
        sandbox: any SandboxPort,
        clock: HostClock = HostClock.system
    ) {
        self.runtime = runtime
        self.network = network
        self.files = files
        self.processes = processes
        self.probes = probes
        self.puller = puller
        self.sandbox = sandbox
        self.clock = clock
    }

    /// A slot that runs.
    package struct Running: Sendable, Hashable {
        package var pid: UInt32
        package var address: IPv4Address?
        /// It had work to do and did it: an exit with status 0 of a service that is not to be restarted then.
        var isDone = false
        /// Since when, in seconds since 1970; nil: since now.
        package var startedAt: Int64?
        /// Restarts before that, as an earlier daemon counted them.
        package var restarts = 0
        var restartsInARow = 0
        /// How to check it; nil for no checks.
        package var check: HealthCheck?
        /// What checks have shown of it before this daemon started.
        package var health: Health?
    }

    package typealias Report = @Sendable (SlotState, PullStep?) -> Void
    /// Called just before the process starts. Throws if the replica may no longer start on this node.
    package typealias Permit = @Sendable (Slot) async throws -> Void

    /// From nothing but its image to a process that runs.
    ///
    /// - Parameter address: the one that is reserved for it; nil without the network.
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

    /// A container with its network, and a process that waits before its program.
    ///
    /// The network is connected while the runtime makes the task (which takes most of the time): the task needs the
    /// namespace to be there, but nothing in it before it is started.
    func makeTask(_ slot: Slot, _ address: IPv4Address?) async throws -> (address: IPv4Address?, pid: UInt32) {
        let id = slot.id
        try await sandbox.prepareSandbox(for: slot)
        async let namespace: Void = network.makeNamespace(id)
        async let container: SlotFiles = makeContainer(slot, address)
        let (_, paths) = try await (namespace, container)
        async let attached = network.attach(id, loopbackOnly: !slot.service.network)
        async let task = runtime.createTask(id, log: paths.log, slot.service.logging)
        return try await (attached, task)
    }

    /// A container that is there gets a new task; its namespace is made again where a reboot took it.
    package func restart(
        _ slot: Slot,
        _ address: IPv4Address?,
        report: @escaping Report,
        permit: Permit
    ) async throws -> Running {
        report(.creating, nil)
        let paths = try await files.prepare(slot, address: address)
        try await sandbox.prepareSandbox(for: slot)
        try await network.makeNamespace(slot.id)
        async let attached = network.attach(slot.id, loopbackOnly: !slot.service.network)
        async let task = runtime.createTask(slot.id, log: paths.log, slot.service.logging)
        let (connected, pid) = try await (attached, task)
        return try await start(slot, pid: pid, address: connected, report: report, permit: permit)
    }

    package func hasImage(_ service: Service) async throws -> Bool {
        try await runtime.hasImage(service.image, snapshotter: service.snapshotter)
    }

    /// How to check a replica: as its service says, or as its image does.
    package func healthCheck(_ service: Service) async -> HealthCheck? {
        if let check = service.healthCheck { return check.probe == .none ? nil : check }
        return try? await probes.check(ofImage: service.image)
    }

    func ensureImage(_ service: Service, progress: @escaping @Sendable (PullStep) -> Void) async throws {
        guard service.pullPolicy != .never else {
            throw Cause(.notFound, "image \(service.image) is not on this node, and its pull_policy is never")
        }
        try await puller.ensure(service.image, snapshotter: service.snapshotter, progress: progress)
    }

    package func stop(_ id: ContainerID, grace: Duration) async throws {
        _ = try await runtime.stop(id, grace: grace)
    }

    /// Everything of the slot goes, whatever there is of it.
    ///
    /// One step that fails does not keep the others from being tried: the first error is thrown at the end.
    func tearDown(_ id: String, grace: Duration) async throws {
        var first: (any Error)?
        do {
            if let id = ContainerID(id) { _ = try await runtime.stop(id, grace: grace) }
            try await runtime.delete(id)
        } catch {
            first = error
        }
        // While a process may live in the namespace it stays, so that a later try finds both.
        if first == nil {
            do {
                try await network.detach(id)
            } catch {
                first = error
            }
        }
        if first == nil {
            do {
                try await files.remove(id)
            } catch {
                first = error
            }
        }
        if let first { throw first }
    }

    private func makeContainer(_ slot: Slot, _ address: IPv4Address?) async throws -> SlotFiles {
        let paths = try await files.prepare(slot, address: address)
        try await runtime.create(slot, files: paths, namespace: network.namespacePath(slot.id))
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

    /// What to say of a process that ended at once.
    private func exited(_ slot: Slot, _ running: Running, since start: Int64) async throws -> Running {
        let status = try await exitStatus(slot.id)
        if status == 0, slot.service.restart.condition != .always {
            var done = running
            done.isDone = true
            return done
        }
        try await clock.sleep(for: Self.logDelay)
        let log = await files.lastLines(slot.id, count: Self.failureLogLines, since: start)
        throw SlotFailure(
            id: slot.id,
            code: .aborted,
            reason: "its process ended at once, \(describe(status, slot.id))",
            log: log,
            hasRun: true,
            exitStatus: status
        )
    }

    /// The exit status reaches containerd shortly after the process is gone.
    private func exitStatus(_ id: ContainerID) async throws -> UInt32? {
        for _ in 0..<Self.exitStatusAttempts {
            guard let task = try await runtime.container(id)?.task else { return nil }
            if task.status == .stopped { return task.exitStatus }
            try await clock.sleep(for: StartupCheck.interval)
        }
        return nil
    }

    /// With the interval of the check: about a third of a second.
    private static let exitStatusAttempts = 100

    /// How a process ended, in words. That it was short of memory is said only where the kernel counted it: a SIGKILL may
    /// come from anyone.
    static func describe(_ status: UInt32?, outOfMemory: Bool = false) -> String {
        let cause = "out of memory: the kernel killed it, or a process of it; raise resources.memory if there is more"
        switch status {
        case nil: return "and its exit status is not known"
        case let status? where outOfMemory && status != 0: return "with status \(status) (\(cause))"
        case let status? where status > 128 && status < 193: return "with status \(status) (signal \(status - 128))"
        case let status?: return "with status \(status)"
        }
    }

    /// How the process of a slot's present task ended, in words.
    func describe(_ status: UInt32?, _ id: ContainerID) -> String {
        Self.describe(status, outOfMemory: status != nil && status != 0 && processes.ranOutOfMemory(id))
    }
}
