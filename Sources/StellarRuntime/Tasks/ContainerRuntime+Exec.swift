import FoundationEssentials
import Glibc
import StellarCore
import StellarRPC
import StellarSystem
import SwiftProtobuf

/// The result of a command that ran in a container.
package struct CommandResult: Sendable, Hashable {
    /// The exit status, or nil if the command timed out and was killed.
    package var status: UInt32?
    /// The last 4 KiB of the command's output.
    package var output: String
}

extension ContainerRuntime {
    /// Executes a command in a running container and waits for it to exit.
    ///
    /// The command has the container's user, environment, working directory, capabilities and limits. Its background
    /// processes are killed with it, unless they started a new session.
    ///
    /// - Parameters:
    ///   - name: The exec ID. A command with this ID left over from a crash is killed first.
    ///   - timeout: The timeout, measured from the command's start.
    /// - Returns: The result. If the command cannot be executed, the status is 127 and the output is the reason.
    /// - Throws: `StellarError` (`notFound` if the container is not running), also if the host cannot start commands.
    package func run(
        _ command: [String],
        in id: String,
        as name: String,
        timeout: Duration
    ) async throws -> CommandResult {
        let output = try await CommandOutput()
        defer { output.close() }
        var request = ContainerdTasksExecProcessRequest()
        (request.containerID, request.execID) = (id, name)
        (request.stdout, request.stderr) = (output.path, output.path)
        request.spec = try await processSpecification(of: id, running: command)
        do {
            try await exec(request)
        } catch  where says(error, .alreadyExists) {
            try await endCommand(name, in: id, pid: nil)
            try await exec(request)
        }
        do {
            let pid = try await startCommand(name, in: id)
            let status = try await waitForCommand(name, in: id, timeout: timeout)
            try await endCommand(name, in: id, pid: pid, hasEnded: status != nil)
            return CommandResult(status: status, output: await output.text())
        } catch {
            try? await endCommand(name, in: id, pid: nil)
            // why: runc's text
            guard let error = error as? StellarError, error.message.contains("exec failed") else { throw error }
            if Self.isHostFailure(error.message) { throw error }
            return CommandResult(status: Self.notRunnable, output: Self.reason(error.message))
        }
    }

    /// Whether an exec failed because of the host's disk or resources. containerd reports the cause only as text.
    static func isHostFailure(_ message: String) -> Bool {
        let text = message.lowercased()
        let causes: [String] = [
            "no space left on device", "disk quota exceeded", "read-only file system", "input/output error",
            "too many open files", "cannot allocate memory", "paused container",
        ]
        return causes.contains { text.firstRange(of: $0) != nil }
    }

    /// The shell's exit status for "command not found".
    private static let notRunnable: UInt32 = 127

    /// Strips runc's prefixes from an exec error, leaving a reason such as `exec: "x": executable file not found`.
    static func reason(_ message: String) -> String {
        guard let range = message.firstRange(of: "container process: ") else { return message }
        return String(message[range.upperBound...])
    }

    private func processSpecification(of id: String, running command: [String]) async throws -> Google_Protobuf_Any {
        Self.specification(try await processMembers(of: id, running: command))
    }

    /// The OCI specification of the container's own process, with other arguments if there are any.
    func processMembers(of id: String, running command: [String]) async throws -> [JSONNode.Member] {
        let stored = Array(try await record(id).spec.value)
        let document = try JSONReader.read(try secrets?.resolve(stored, container: id) ?? stored, maximumSize: .max)
        guard case .object(let parts) = document.value, let process = parts.first(where: { $0.name == "process" }),
            case .object(var members) = process.node.value
        else { throw StellarError(.failedPrecondition, "container \"\(id)\" has no process to exec into") }
        members.removeAll { ["terminal", "commandLine"].contains($0.name) }
        guard !command.isEmpty else { return members }
        members.removeAll { $0.name == "args" }
        members.append(JSONNode.Member("args", JSONNode(.array(command.map { JSONNode(.string($0)) }))))
        return members
    }

    static func specification(_ members: [JSONNode.Member]) -> Google_Protobuf_Any {
        var specification = Google_Protobuf_Any()
        specification.typeURL = "types.containerd.io/opencontainers/runtime-spec/1/Process"
        specification.value = Data(JSONNode(.object(members)).text(indented: false).utf8)
        return specification
    }

    func exec(_ request: ContainerdTasksExecProcessRequest) async throws {
        try await call(
            TasksMethod.exec,
            request,
            timeout: Self.slowTimeout,
            naming: "container \"\(request.containerID)\""
        )
    }

    func startCommand(_ name: String, in id: String) async throws -> UInt32 {
        var request = ContainerdTasksStartRequest()
        (request.containerID, request.execID) = (id, name)
        let response = try await holdingCommands(in: id) {
            try await call(TasksMethod.start, request, timeout: Self.slowTimeout, naming: "container \"\(id)\"")
        }
        return response.pid
    }

    /// - Returns: the exit status; nil after the timeout.
    func waitForCommand(_ name: String, in id: String, timeout: Duration) async throws -> UInt32? {
        var request = ContainerdTasksWaitRequest()
        (request.containerID, request.execID) = (id, name)
        do {
            let response = try await call(TasksMethod.wait, request, timeout: timeout, naming: "container \"\(id)\"")
            return response.exitStatus
        } catch  where says(error, .deadlineExceeded) {
            return nil
        }
    }

    /// Kills a command and its background processes, and deletes it from the shim.
    ///
    /// - Parameter pid: The command's process ID, if known.
    func endCommand(_ name: String, in id: String, pid: UInt32?, hasEnded: Bool = false) async throws {
        if !hasEnded {
            var request = ContainerdTasksKillRequest()
            (request.containerID, request.execID, request.signal) = (id, name, UInt32(SIGKILL))
            _ = try? await call(TasksMethod.kill, request, naming: "container \"\(id)\"")
            _ = try? await waitForCommand(name, in: id, timeout: Self.quickTimeout)
        }
        if let pid { killSession(Int32(bitPattern: pid), of: id) }
        var request = ContainerdTasksDeleteProcessRequest()
        (request.containerID, request.execID) = (id, name)
        _ = try await ifPresent { try await call(TasksMethod.deleteProcess, request, naming: "container \"\(id)\"") }
    }

    /// Kills a command's background processes. They share the session that runc creates for each command (setsid(2)).
    private func killSession(_ session: Int32, of id: String) {
        for process in ContainerCgroup(namespace: namespace, id: id).processes() where process != session {
            // After the name: state, parent, group, session (proc_pid_stat(5)).
            let fields = ProcFile.fields(ofStat: ProcFile.read("/proc/\(process)/stat") ?? "")
            if fields.count > 3, Int32(fields[3]) == session { Glibc.kill(process, SIGKILL) }
        }
    }
}
