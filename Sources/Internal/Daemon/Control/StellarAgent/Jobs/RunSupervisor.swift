import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Carries out one ``JobRun``: starts each attempt in a temporary container, waits for it, and records the result.
///
/// The record is written before a container is created, and again before it is removed. So the next daemon can tell from the
/// container whether an attempt has started, and never repeats one. The container keeps running while the daemon is down.
struct RunSupervisor {
    /// How often to look at the container, in case its exit event was missed.
    private static let period = Duration.seconds(5)
    private static let backoff = Backoff(from: .seconds(1), to: .seconds(60))

    var run: JobRun
    let agent: Reconciler
    /// Wakes when the container exits or an app changes.
    let alarm: Alarm

    /// The spec for a new attempt; nil if the job has changed since the run began, or is no longer wanted.
    private var spec: Service? {
        let spec = agent.cache.current.apps[run.replica.app]?.runSpec(of: run.replica.service, request: run.request)
        return spec.flatMap { SpecificationHash(of: $0) == run.specification ? $0 : nil }
    }

    /// Whether the service was stopped or deleted. A deploy does not interrupt a run, because that could be a migration.
    private var isCancelled: Bool {
        let cache = agent.cache.current
        if cache.apps[run.replica.app]?.isRestoring(run.replica.service) == true { return true }
        let services = cache.apps[run.replica.app]?.specs.compactMap { $0.service(named: run.replica.service) } ?? []
        return cache.undecodable[run.replica.app] == nil && !services.contains { $0.replicas > 0 }
    }

    /// Returns when the run has finished, or when the daemon shuts down.
    mutating func supervise() async {
        do {
            while run.state == .running {
                if let start = run.attemptStartedAt {
                    try await finishAttempt(with: attempt(startedAt: start))
                } else {
                    try await waitToRetry()
                }
            }
        } catch {
            // Only a cancellation gets here. The next daemon resumes the run.
        }
    }

    private enum Outcome: Equatable {
        case succeeded
        case failed(String)
        case cancelled(because: String)
    }

    /// Starts the current attempt unless it has started already, and waits for its end.
    private func attempt(startedAt: Int64) async throws -> Outcome {
        let limit = Duration.seconds(max(run.timeoutSeconds, 0))
        let elapsed = Duration.seconds(agent.clock.unixSeconds) - .seconds(startedAt)
        let deadline = agent.clock.now + min(limit - min(max(elapsed, .zero), limit), .seconds(30 * 86_400))
        var container = try await observe()
        if container == nil || container?.task?.status == .created {
            guard let spec else { return .cancelled(because: "the app changed") }
            do {
                if container != nil { try await removeContainer() }
                try await start(spec)
            } catch {
                try Task.checkCancellation()
                return .failed("could not start: \(StellarError(of: error).message)")
            }
            container = try await observe()
        }
        while let task = container?.task {
            if task.status == .stopped {
                guard task.exitStatus != 0 else { return .succeeded }
                return .failed("exited \(agent.runner.describe(task.exitStatus, run.container))")
            }
            if isCancelled || agent.clock.now >= deadline {
                let outcome: Outcome =
                    isCancelled
                    ? .cancelled(because: "the service was stopped or deleted")
                    : .failed("did not finish within its timeout of \(GoDuration.format(limit))")
                try? await agent.runner.stop(run.container, grace: container?.grace ?? Service.defaultStopGracePeriod)
                return outcome
            }
            alarm.set(min(deadline, agent.clock.now + Self.period))
            await alarm.wait()
            container = try await observe()
        }
        return .failed("was interrupted by a restart of node \(run.node)")
    }

    private func observe() async throws -> ObservedContainer? {
        try await retrying { [agent, run] in
            try await agent.recover()
            return try await agent.runner.runtime.container(run.container)
        }
    }

    private func start(_ spec: Service) async throws {
        var slot = Slot(id: run.container, service: run.addresses.map { spec.with(publicAddresses: $0) } ?? spec)
        slot.volumeOwner = run.replica
        try await agent.prepare(temporary: slot) {}
        try await agent.volumes.using(spec.volumeIDs(of: run.replica), starting: spec, by: .daemon) { [agent, slot] in
            try await agent.make(temporary: slot)
            try await agent.runner.runtime.startTask(slot.id)
        }
    }

    private mutating func finishAttempt(with outcome: Outcome) async throws {
        try await agent.clock.sleep(for: SlotRunner.logDelay)
        let now = agent.clock.unixMilliseconds
        run.output = await agent.runner.files.lastLines(run.container, count: SlotFailure.logLines, since: now)
        (run.reason, run.wasCancelled) =
            switch outcome {
            case .succeeded: ("", false)
            case .failed(let reason): (reason, false)
            case .cancelled(let cause): ("was cancelled, because \(cause)", true)
            }
        run.attemptStartedAt = nil
        if outcome == .succeeded {
            finish(.succeeded)
        } else if run.attempt > spec?.job?.retries ?? 0 {
            finish(.failed)
        }
        try await save()
        try await removeContainer()
    }

    private mutating func waitToRetry() async throws {
        try await removeContainer()
        try await agent.clock.sleep(for: Self.backoff.delay(failures: run.attempt))
        if run.attempt > spec?.job?.retries ?? 0 {
            run.wasCancelled = true
            finish(.failed)
        } else {
            run.attempt += 1
            run.attemptStartedAt = agent.clock.unixSeconds
        }
        try await save()
    }

    private mutating func finish(_ state: JobRun.State) {
        run.state = state
        run.finishedAt = agent.clock.unixSeconds
        let result = state == .succeeded ? "succeeded" : run.reason
        agent.events.add(
            .jobFinished,
            of: "\(run.replica.app).\(run.replica.service)",
            "run \(run.number) \(result)",
            fields: ["run": "\(run.number)", "state": state.rawValue]
        )
    }

    private func save() async throws {
        _ = try await retrying { [agent, run] in try await agent.store.write([Tables.jobRuns.put(run, at: run.key)]) }
    }

    private func removeContainer() async throws {
        try await retrying { [agent, run] in try await agent.removeContainer(run.container.description) }
    }

    /// Repeats `body` until it succeeds, for example while containerd is down or the disk is full. Throws only if cancelled.
    private func retrying<Result>(_ body: () async throws -> Result) async throws -> Result {
        var delay = SlotMachine.backoff.first
        while true {
            try Task.checkCancellation()
            do {
                return try await body()
            } catch {
                try Task.checkCancellation()
                agent.logger.warning(
                    "a step of a job run failed; retrying",
                    cause: error,
                    metadata: ["container": "\(run.container)"]
                )
                try await agent.clock.sleep(for: delay)
                delay = SlotMachine.backoff.delay(after: delay)
            }
        }
    }
}
