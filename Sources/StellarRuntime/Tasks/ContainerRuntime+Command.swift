import FoundationEssentials
import NIOCore
import StellarCore
import StellarRPC
import StellarSystem
import SwiftProtobuf

/// A command to execute in a running container.
public struct ContainerCommand: Sendable, Hashable {
    /// The program and its arguments. Empty runs the container's own command.
    public var arguments: [String]
    /// `USER[:GROUP]`, names or numbers; nil is the user of the container.
    public var user: String?
    /// The absolute path of the working directory, or nil for the container's.
    public var workdir: String?
    /// `NAME=VALUE`, in addition to those of the container.
    public var environment: [String] = []
    /// Whether the command has a standard input for ``RunningCommand/write(_:)``.
    public var hasInput = false
    /// The command gets a terminal of this size, in characters.
    public var terminal: TerminalSize?

    /// The size of a terminal.
    public struct TerminalSize: Sendable, Hashable {
        /// The width in characters, up to 65,535.
        public var columns: UInt32
        /// The height in lines, up to 65,535.
        public var rows: UInt32

        /// Creates a size.
        public init(columns: UInt32, rows: UInt32) { (self.columns, self.rows) = (columns, rows) }
    }

    /// Creates a command without input or a terminal.
    public init(_ arguments: [String]) { self.arguments = arguments }
}

/// A command that runs in a container, with its streams.
///
/// Read both output streams concurrently, because the command blocks when either pipe is full.
public struct RunningCommand: Sendable {
    fileprivate let runtime: ContainerRuntime
    fileprivate let container: String
    fileprivate let name: String
    fileprivate let input: CommandInput?
    let output: CommandOutputReader
    /// Nil with a terminal, which merges standard error into standard output.
    let error: CommandOutputReader?

    /// The next bytes of standard output; nil at its end.
    public func nextOutput() async throws -> [UInt8]? { try await output.next().map(Array.init(buffer:)) }

    /// The next bytes of standard error; nil at its end.
    public func nextError() async throws -> [UInt8]? { try await error?.next().map(Array.init(buffer:)) }

    /// Writes to standard input, and waits while the pipe is full. Does nothing unless ``ContainerCommand/hasInput`` is set.
    ///
    /// A full pipe does not drain after the command exits, so cancel a large write once ``status()`` returns.
    ///
    /// - Throws: `StellarError` (`failedPrecondition` if the input is closed).
    public func write(_ bytes: [UInt8]) async throws {
        do {
            try await input?.write(ByteBuffer(bytes: bytes))
        } catch {
            try Task.checkCancellation()
            throw StellarError(.failedPrecondition, "cannot write to the command's input: \(error)")
        }
    }

    /// Closes the command's standard input.
    public func endInput() async throws {
        input?.end()
        var request = ContainerdTasksCloseIORequest()
        (request.containerID, request.execID, request.stdin) = (container, name, true)
        _ = try await ifPresent {
            try await runtime.call(TasksMethod.closeIO, request, naming: "container \"\(container)\"")
        }
    }

    /// Changes the size of the command's terminal.
    public func resize(_ size: ContainerCommand.TerminalSize) async throws {
        var request = ContainerdTasksResizePtyRequest()
        (request.containerID, request.execID, request.width, request.height) = (
            container, name, size.columns, size.rows
        )
        _ = try await ifPresent {
            try await runtime.call(TasksMethod.resizePty, request, naming: "container \"\(container)\"")
        }
    }

    /// Sends a signal, from 1 to 64. Succeeds if the command has already exited.
    public func signal(_ number: Int32) async throws {
        var request = ContainerdTasksKillRequest()
        (request.containerID, request.execID, request.signal) = (
            container, name, try ContainerRuntime.checked(signal: number)
        )
        _ = try await ifPresent {
            try await runtime.call(TasksMethod.kill, request, naming: "container \"\(container)\"")
        }
    }

    /// Waits for the command to exit and returns its exit code, as in ``ExitStatus/code``.
    public func status() async throws -> UInt32 {
        while true {
            let status = try await runtime.lifetime.run {
                try await runtime.waitForCommand(name, in: container, timeout: .seconds(3600))
            }
            if let status { return status }
        }
    }
}

extension ContainerRuntime {
    /// Executes a command in a running container for the duration of `body`.
    ///
    /// The command has the container's capabilities and limits and, by default, its user, environment and working
    /// directory. Its background processes are killed with it, unless they started a new session.
    ///
    /// - Throws: The error from `body`, or `StellarError` (`notFound` if the container has no task or the command cannot
    ///   be executed).
    public nonisolated(nonsending) func withCommand<Result: Sendable>(
        _ command: ContainerCommand,
        in id: String,
        _ body: nonisolated(nonsending) (RunningCommand) async throws -> Result
    ) async throws -> Result {
        try await withCommand(command, in: id, as: CommandName.next(), authorize: {}, body)
    }

    /// Like ``withCommand(_:in:_:)``, with an access check.
    ///
    /// - Parameters:
    ///   - name: The exec ID, which must be unique in the container.
    ///   - authorize: Throws to refuse the command. It is called again once the command is bound to the container's
    ///     task, so a container that replaces the checked one never runs the command.
    package nonisolated(nonsending) func withCommand<Result: Sendable>(
        _ command: ContainerCommand,
        in id: String,
        as name: String,
        authorize: nonisolated(nonsending) () async throws -> Void,
        _ body: nonisolated(nonsending) (RunningCommand) async throws -> Result
    ) async throws -> Result {
        try await authorize()
        let output = try await CommandOutputReader()
        defer { output.close() }
        let error = command.terminal == nil ? try await CommandOutputReader() : nil
        defer { error?.close() }
        let input = command.hasInput ? try await CommandInput() : nil
        defer { input?.close() }
        var request = ContainerdTasksExecProcessRequest()
        (request.containerID, request.execID) = (id, name)
        (request.stdin, request.stdout, request.stderr) = (input?.path ?? "", output.path, error?.path ?? "")
        request.terminal = command.terminal != nil
        request.spec = try await processSpecification(of: id, for: command)
        try await exec(request)
        var pid: UInt32?
        do {
            try await authorize()
            pid = try await startCommand(name, in: id)
            for printer in [output, error] { printer?.started() }
            let running = RunningCommand(
                runtime: self,
                container: id,
                name: name,
                input: input,
                output: output,
                error: error
            )
            if let size = command.terminal { try? await running.resize(size) }
            let result = try await body(running)
            await end(name, in: id, pid)
            return result
        } catch {
            await end(name, in: id, pid)
            guard pid == nil, let reason = (error as? StellarError)?.message, reason.contains("exec failed") else {
                throw error
            }
            throw StellarError(.notFound, Self.reason(reason))
        }
    }

    /// Kills the commands that previous daemon processes left running.
    package func killOrphanedCommands() async throws {
        for container in try await containers(filters: []) where container.task != nil {
            // Ignore errors: a container that exits in the meantime takes its commands with it.
            try? await killOrphanedCommands(in: container.id)
        }
    }

    private func killOrphanedCommands(in id: String) async throws {
        var request = ContainerdTasksListPidsRequest()
        request.containerID = id
        let found = try await call(TasksMethod.listPids, request, naming: "container \"\(id)\"")
        for process in found.processes {
            guard let name = Self.command(of: process), CommandName.isLeft(name) else { continue }
            try await endCommand(name, in: id, pid: process.pid)
        }
    }

    /// Returns a process's exec ID, which is field 1 (`exec_id`) of runc's `ProcessDetails`.
    private static func command(of process: ContainerdTaskProcessInfo) -> String? {
        var reader = ProtobufReader(ByteBuffer(bytes: process.info.value))
        while let field = try? reader.next() { if field.number == 1 { return try? field.string() } }
        return nil
    }

    /// Kills and deletes a command, even if the calling task is cancelled.
    private func end(_ name: String, in id: String, _ pid: UInt32?) async {
        await shielded { try? await self.endCommand(name, in: id, pid: pid) }
    }

    /// Returns the container's OCI process spec with the command's overrides applied.
    private func processSpecification(of id: String, for command: ContainerCommand) async throws -> Google_Protobuf_Any
    {
        var members = try await processMembers(of: id, running: command.arguments)
        func set(_ name: String, _ value: JSONNode.Value) {
            members.removeAll { $0.name == name }
            members.append(JSONNode.Member(name, JSONNode(value)))
        }
        if command.terminal != nil { set("terminal", .bool(true)) }
        if let workdir = command.workdir { set("cwd", .string(workdir)) }
        var environment = command.environment
        if command.terminal != nil, !environment.contains(where: { $0.hasPrefix("TERM=") }) {
            environment.append("TERM=xterm")
        }
        if !environment.isEmpty {
            let names = Set(environment.map { String($0.prefix { $0 != "=" }) + "=" })
            var all: [JSONNode] = []
            if case .array(let own)? = members.first(where: { $0.name == "env" })?.node.value {
                all = own.filter { node in
                    guard case .string(let text) = node.value else { return true }
                    return !names.contains { text.hasPrefix($0) }
                }
            }
            set("env", .array(all + environment.map { JSONNode(.string($0)) }))
        }
        if let name = command.user {
            let user = try await user(name, of: id)
            var parts = ObjectBuilder()
            parts.add("uid", .number("\(user.uid)"))
            parts.add("gid", .number("\(user.gid)"))
            parts.add("additionalGids", .array(user.additionalGids.map { JSONNode(.number("\($0)")) }))
            set("user", parts.node.value)
        }
        return Self.specification(members)
    }

    /// Looks a user up in the files of a container.
    private func user(_ name: String, of id: String) async throws -> ImageUser {
        let record = try await record(id)
        let mounts = try await mounts(of: record.snapshotKey, snapshotter: record.snapshotter)
        let root = LayeredRoot(mounts: mounts)
        let (passwd, group) = try await blocking {
            (try root?.contents("/etc/passwd"), try root?.contents("/etc/group"))
        }
        do {
            return try ImageUser.resolve(Service.Process(user: name), passwd: passwd, group: group)
        } catch {
            throw StellarError(
                .notFound,
                "\(error)".replacing("process.user: ", with: "").replacing("the image's ", with: "")
            )
        }
    }
}
