import FoundationEssentials
import Glibc
import Logging
import StellarCore
import StellarRPC
import SwiftProtobuf

extension ContainerRuntime {
    static let sigkill = SIGKILL
    /// How long to wait after SIGKILL. A process that survives this long is stuck in the kernel, for example on a dead
    /// network file system.
    private static let killTimeout = Duration.seconds(10)

    /// Stops and deletes a container's task. Sends `signal`, then sends SIGKILL to every process after the grace
    /// period.
    ///
    /// - Parameters:
    ///   - id: The container, which you can start again afterwards.
    ///   - signal: The signal (1 to 64), or nil for the image's stop signal, which defaults to SIGTERM.
    ///   - grace: The maximum time to wait for the process to exit. Zero or less kills it at once.
    /// - Returns: The exit status, or nil if there was no task.
    /// - Throws: `StellarError` (`deadlineExceeded` if the process survives SIGKILL).
    @discardableResult
    public func stop(_ id: String, signal: Int32? = nil, grace: Duration = .seconds(10)) async throws -> ExitStatus? {
        if let ended = try await stopTask(id, signal: signal, grace: grace) { return ended }
        try await endOrphanedShim(id)
        return nil
    }

    /// Like ``stop(_:signal:grace:)``, but without crash recovery.
    func stopTask(_ id: String, signal: Int32?, grace: Duration) async throws -> ExitStatus? {
        guard let process = try await taskProcess(id) else { return nil }
        switch process.status {
        case .stopped:
            return try await deleteTask(id)
        case .created:
            // The process has not started, so it cannot handle a signal.
            break
        case .paused, .pausing:
            // A frozen process does not receive signals, not even SIGKILL under cgroup v1.
            try await resume(id)
            if try await signalAndWait(id, signal: signal, grace: grace) { return try await deleteTask(id) }
        default:
            if try await signalAndWait(id, signal: signal, grace: grace) { return try await deleteTask(id) }
        }
        try await kill(id, signal: Self.sigkill, all: process.status != .created)
        do {
            _ = try await wait(id, timeout: Self.killTimeout)
        } catch  where says(error, .deadlineExceeded) {
            throw StellarError(
                .deadlineExceeded,
                "container \"\(id)\": process \(process.pid) still exists after SIGKILL; "
                    + "it is blocked in the kernel, see /proc/\(process.pid)/stack"
            )
        }
        return try await deleteTask(id)
    }

    /// Sends the signal and returns whether the process exits within the grace period.
    private func signalAndWait(_ id: String, signal: Int32?, grace: Duration) async throws -> Bool {
        guard grace > .zero else { return false }
        let number: Int32
        if let signal { number = signal } else { number = try await stopSignal(id) }
        try await kill(id, signal: number, all: false)
        do {
            _ = try await wait(id, timeout: grace)
            return true
        } catch  where says(error, .deadlineExceeded) {
            logger.debug("container still running after grace period", metadata: ["id": "\(id)", "grace": "\(grace)"])
            return false
        }
    }

    /// The stop signal of the container's image.
    private func stopSignal(_ id: String) async throws -> Int32 {
        let record = try await ifPresent { try await self.record(id) }
        return SignalName.number(record?.labels[Self.stopSignalLabel] ?? "") ?? SIGTERM
    }

    /// Sends a signal to a container's main process, or to all its processes. Succeeds if the process has already
    /// exited.
    ///
    /// - Throws: `StellarError` (`invalidArgument` unless the signal is from 1 to 64; see signal(7)).
    public func kill(_ id: String, signal: Int32, all: Bool = false) async throws {
        var request = ContainerdTasksKillRequest()
        request.containerID = id
        request.signal = try Self.checked(signal: signal)
        request.all = all
        do {
            try await call(TasksMethod.kill, request, timeout: Self.slowTimeout, naming: "container \"\(id)\"")
        } catch  where says(error, .notFound) {
            logger.trace("no process to signal", metadata: ["id": "\(id)"])
        }
    }

    static func checked(signal: Int32) throws -> UInt32 {
        guard (1...64).contains(signal) else {
            throw StellarError(.invalidArgument, "invalid signal \(signal): use a number from 1 to 64")
        }
        return UInt32(signal)
    }

    func resume(_ id: String) async throws {
        var request = ContainerdTasksResumeTaskRequest()
        request.containerID = id
        do {
            try await call(TasksMethod.resume, request, naming: "container \"\(id)\"")
        } catch  where says(error, .notFound) {
            logger.trace("no process to resume", metadata: ["id": "\(id)"])
        }
    }

    /// Waits for a container's process to exit, even across a containerd restart of up to 30 seconds.
    ///
    /// - Returns: its exit status; nil if the container does not exist, was not started, or was stopped with
    ///   ``stop(_:signal:grace:)``.
    /// - Throws: `StellarError`; deadlineExceeded after `timeout`.
    public func wait(_ id: String, timeout: Duration? = nil) async throws -> ExitStatus? {
        do {
            return try await lifetime.run { try await self.waitForExit(id, timeout: timeout) }
        } catch let error as StellarError where error.code == .deadlineExceeded {
            throw StellarError(.deadlineExceeded, "timed out waiting for container \"\(id)\" to exit")
        }
    }

    /// Ten years, which keeps deadlines from overflowing.
    private static let longestWait = Duration.seconds(10 * 365 * 86400)

    private func waitForExit(_ id: String, timeout: Duration?) async throws -> ExitStatus? {
        let clock = ContinuousClock()
        let deadline = timeout.map { clock.now + min(max($0, .zero), Self.longestWait) }
        var request = ContainerdTasksWaitRequest()
        request.containerID = id
        var failures = 0
        while true {
            do {
                let response = try await call(
                    TasksMethod.wait,
                    request,
                    timeout: deadline.map { max(clock.now.duration(to: $0), .milliseconds(1)) },
                    naming: "container \"\(id)\""
                )
                return ExitStatus(code: response.exitStatus, exitedAt: response.exitedAt.date)
            } catch  where says(error, .notFound) {
                return nil
            } catch  where Self.isInterruption(error) && failures < Self.maximumReconnects {
                failures += 1
                try await clock.sleep(for: Self.reconnectPause)
            }
        }
    }

    /// Whether the connection to containerd broke, or containerd lost the shim because the task was deleted meanwhile;
    /// a retry shows which.
    private static func isInterruption(_ error: any Error) -> Bool {
        (error as? StellarError)?.code == .unavailable || isShimGone(error)
    }

    /// Retries for 30 seconds in total. containerd restarts in a second or two, or longer with many containers.
    private static let maximumReconnects = 120
    private static let reconnectPause = Duration.milliseconds(250)

    /// Deletes a task whose process has exited.
    ///
    /// - Returns: its exit status; nil if there was none.
    func deleteTask(_ id: String) async throws -> ExitStatus? {
        var request = ContainerdTasksDeleteTaskRequest()
        request.containerID = id
        var failures = 0
        while true {
            do {
                let response = try await call(
                    TasksMethod.delete,
                    request,
                    timeout: Self.slowTimeout,
                    naming: "container \"\(id)\""
                )
                return ExitStatus(code: response.exitStatus, exitedAt: response.exitedAt.date)
            } catch  where says(error, .notFound) {
                return nil
            } catch  where Self.isShimGone(error) && failures < Self.maximumRacesLost {
                // A concurrent delete won the race. The retry gets notFound.
                failures += 1
                try await ContinuousClock().sleep(for: Self.racePause)
            }
        }
    }

    /// Whether the shim exited. If a task is deleted concurrently, the shim answers the first request and exits, which
    /// closes the other connections.
    private static func isShimGone(_ error: any Error) -> Bool {
        (error as? StellarError)?.message.contains("ttrpc: closed") == true  // why: containerd's text
    }

    /// Retries for two seconds in total. The winning delete needs tens of milliseconds to remove the task from the
    /// list.
    private static let maximumRacesLost = 40
    private static let racePause = Duration.milliseconds(50)
}
