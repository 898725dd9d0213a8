import FoundationEssentials
import Glibc
import StellarCore
import StellarRPC
import StellarSystem
import SwiftProtobuf
import SystemPackage

extension ContainerRuntime {
    /// The task of a container; nil if the container has no task.
    func taskProcess(_ id: String) async throws -> ContainerdTaskProcess? {
        var request = ContainerdTasksGetRequest()
        request.containerID = id
        let response = try await ifPresent {
            try await call(TasksMethod.get, request, naming: "task of \"\(id)\"")
        }
        return response?.process
    }

    /// Every task of the namespace, by container.
    func taskProcesses() async throws -> [String: ContainerdTaskProcess] {
        let response = try await call(TasksMethod.list, .init(), naming: "tasks")
        // Not every containerd sets `container_id`; the id of a task's first process is the container's.
        return Dictionary(
            response.tasks.map { ($0.containerID.isEmpty ? $0.id : $0.containerID, $0) },
            uniquingKeysWith: { first, _ in first }
        )
    }

    /// Starts a container's process, which keeps running after this program exits.
    ///
    /// A running container is left unchanged, and one that has exited starts again. Cancellation does not interrupt a start
    /// that has begun, because containerd could lose track of the process.
    ///
    /// - Parameters:
    ///   - id: The container.
    ///   - log: The file that standard output and standard error are appended to, without a size limit. It is created if
    ///     missing. The path must be absolute and must not contain `%`. Read it with ``logs(of:follow:output:)``.
    /// - Returns: The process ID on the host.
    /// - Throws: `StellarError`: `notFound` if there is no such container, or runc's error if the command cannot be executed.
    @discardableResult
    public func start(_ id: String, log: String = "/dev/null") async throws -> UInt32 {
        try await uninterrupted {
            let pid = try await self.createTask(id, log: log)
            try await self.rememberLog(log, of: id)
            try await self.startTask(id)
            return pid
        }
    }

    /// Creates a container's task (shim, namespaces, mounts and cgroups) without starting its process.
    ///
    /// The network namespace does not have to be configured yet. Idempotent, but replaces a task that has exited.
    ///
    /// - Parameters:
    ///   - writer: the log writer. Without it, the shim writes a log that has no timestamps or size limit.
    ///   - hasTerminal: must be true if the container's specification asks for a terminal.
    /// - Returns: the process id in the node's pid namespace.
    @discardableResult
    package func createTask(
        _ id: String,
        log: String,
        writer: LogWriter? = nil,
        hasTerminal: Bool = false
    ) async throws -> UInt32 {
        var request = try await taskRequest(id)
        request.terminal = hasTerminal
        try await makeLog(log)
        (request.stdout, request.stderr) =
            writer.map { ($0.address(of: log), $0.address(of: log)) } ?? Self.outputs(log)
        do {
            return try await requestTask(request)
        } catch  where says(error, .alreadyExists) {
            return try await takeOver(request)
        } catch {
            let message = (error as? StellarError)?.message ?? ""
            // Runtime v1, which a service can ask for, does not support log writers.
            if writer != nil, message.contains("namespace is required") {
                return try await createTask(id, log: log, hasTerminal: hasTerminal)
            }
            guard let bundle = OrphanedBundle(inError: message, container: id, namespace: namespace) else {
                throw error
            }
            guard try await clear(bundle, of: id) else { return try await takeOver(request) }
            return try await requestTask(request)
        }
    }

    /// Prepares the request for a task, except for its output.
    func taskRequest(_ id: String) async throws -> ContainerdTasksCreateTaskRequest {
        var request = ContainerdTasksCreateTaskRequest()
        request.containerID = id
        if let mounts = prepared.take(id) {
            request.rootfs = mounts
        } else {
            let record = try await record(id)
            request.rootfs = try await mounts(of: record.snapshotKey, snapshotter: record.snapshotter)
            if record.labels[Self.mappingLabel] != nil { request.rootfs = OwnerShift.mounts(request.rootfs) }
        }
        if let secrets, secrets.hasEnvironment(id) {
            try await secrets.writeSpecification(Array(try await record(id).spec.value), container: id)
        }
        return request
    }

    /// Reuses the existing task, or replaces it if it has exited.
    private func takeOver(_ request: ContainerdTasksCreateTaskRequest) async throws -> UInt32 {
        guard let present = try await taskProcess(request.containerID) else { return try await requestTask(request) }
        guard present.status == .stopped else { return present.pid }
        _ = try await deleteTask(request.containerID)
        return try await requestTask(request)
    }

    func requestTask(_ request: ContainerdTasksCreateTaskRequest) async throws -> UInt32 {
        let response = try await call(
            TasksMethod.create,
            request,
            timeout: Self.slowTimeout,
            naming: "container \"\(request.containerID)\""
        )
        return response.pid
    }

    /// Runs the process that ``createTask(_:log:)`` has set up. Safe to repeat.
    ///
    /// - Throws: `StellarError`: `notFound` if there is no task, or runc's error if the command cannot be executed. In that
    ///   case the task is deleted.
    package func startTask(_ id: String) async throws {
        var request = ContainerdTasksStartRequest()
        request.containerID = id
        do {
            try await call(TasksMethod.start, request, timeout: Self.slowTimeout, naming: "container \"\(id)\"")
        } catch {
            // The task may have been started before a crash.
            let status = try? await taskProcess(id)?.status
            if status == .running || status == .paused { return }
            if error is CancellationError { throw error }
            if says(error, .notFound) || says(error, .unavailable) || says(error, .cancelled) { throw error }
            // Delete the failed task, because it would block the next attempt.
            _ = try? await stop(id, signal: Self.sigkill, grace: .zero)
            throw error
        }
    }

    /// The two names under which a shim appends to one log file.
    ///
    /// With `file://…`, or the same name twice, a shim opens the file once and closes it at the end of standard output:
    /// the rest of standard error, often the reason of a failure, is lost. With two names it opens the file twice.
    static func outputs(_ path: String) -> (stdout: String, stderr: String) {
        (path, "/." + path)
    }

    /// Creates the log file and its parent directories, which the shim expects to exist.
    private func makeLog(_ path: String) async throws {
        guard path.hasPrefix("/"), !path.contains("%") else {
            throw StellarError(.invalidArgument, "log file \"\(path)\": the path must be absolute, without \"%\"")
        }
        try await blocking {
            let folder = path.pathParts.dropLast().reduce("") { "\($0)/\($1)" }
            if !folder.isEmpty, access(folder, F_OK) != 0 {
                do { try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true) } catch
                {
                    throw StellarError(.failedPrecondition, "log file \"\(path)\": \(error)")
                }
            }
            let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, Self.logMode)
            guard descriptor >= 0 else {
                throw StellarError(.failedPrecondition, "log file \"\(path)\": \(Errno(rawValue: errno))")
            }
            Glibc.close(descriptor)
        }
    }

    /// Logs can be sensitive, so they are not world-readable.
    private static let logMode: mode_t = 0o640
}
