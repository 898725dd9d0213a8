package import StellarAPI
import StellarCore
public import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

/// A command to run in a container.
public struct ExecCommand: Sendable {
    /// The container that runs a command.
    public enum Target: Sendable, Hashable {
        /// A running replica, or an app or service to pick one from.
        case replica(String)
        /// A temporary container with the image, environment, network and volumes of `APP.SERVICE`.
        case newContainer(service: String)
        /// A temporary container of this image.
        case image(String)
    }

    /// The executable and its arguments. If it is empty, a temporary container runs its default command.
    public var arguments: [String]
    /// Whether a temporary container passes ``arguments`` to its entrypoint, as `docker run` does.
    public var keepsEntrypoint = false
    /// The container.
    public var target: Target
    /// The node to run on; nil lets the cluster choose.
    public var node: String?
    /// `NAME`, `UID` or `UID:GID`; nil for the container's user.
    public var user: String?
    /// The working directory; nil for the container's.
    public var workingDirectory: String?
    /// Additional environment variables, as `NAME=VALUE`.
    public var environment: [String] = []
    /// Whether standard input stays open until ``ExecProcess/closeInput()``.
    public var hasInput = false
    /// The size of the command's terminal; nil for no terminal.
    public var terminal: (columns: Int, rows: Int)?

    package var copy: ReplicaExecCopy?
    /// The deploy whose service runs in place of the ``target``.
    var undeployed: ApplicationCreateRequest?

    /// Creates a command without input or a terminal.
    public init(_ arguments: [String], in target: Target) {
        self.arguments = arguments
        self.target = target
    }

    fileprivate var message: ReplicaExecStart {
        var start = ReplicaExecStart()
        switch target {
        case .replica(let name): start.name = name
        case .image(let image): start.image = image
        case .newContainer(let service):
            start.name = service
            start.separate = true
        }
        if let copy { start.copy = copy }
        if let undeployed {
            start.undeployed = undeployed
            start.name = ""
        }
        start.command = arguments
        start.keepEntrypoint = keepsEntrypoint
        start.node = node ?? ""
        start.user = user ?? ""
        start.workdir = workingDirectory ?? ""
        start.env = environment
        start.input = hasInput
        if let terminal { start.terminal = ReplicaTerminalSize(columns: terminal.columns, rows: terminal.rows) }
        return start
    }
}

/// The progress and output of a command. A chunk of output can end inside a character.
public enum ExecEvent: Sendable {
    /// A message before the command starts, such as `pulling busybox`.
    case notice(String)
    /// The command is running.
    case started(ExecProcess)
    /// Standard output. With a terminal, it includes standard error.
    case output([UInt8])
    /// Standard error.
    case errorOutput([UInt8])
}

/// The container could not start a command's executable.
public struct ExecError: LocalizedError, Hashable, CustomStringConvertible {
    /// The exit status that a shell would have: 127 if the executable was not found, and otherwise 126.
    public let status: Int
    /// The container runtime's message.
    public let description: String

    /// Returns nil for any other failure. runc reports the cause only as text.
    fileprivate init?(_ error: RPCError) {
        guard error.code == .notFound, error.message.hasPrefix("exec: ") else { return nil }  // why: runc's text
        status = ["not found", "no such file"].contains { error.message.contains($0) } ? 127 : 126  // why: runc's text
        description = error.message
    }
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

/// A running command. Use it from another task than the one that receives its output, or both sides can block.
public struct ExecProcess: Sendable {
    /// Keeps each message well below the API's size limit.
    private static let chunkSize = 32 << 10

    /// The ID of the replica or temporary container.
    public let container: String
    /// The container's node.
    public let node: String
    fileprivate let call: RPCTypedCall<ReplicaExecRequest, ReplicaExecResponse>

    /// Writes to standard input, and waits while the command is not reading it.
    public func write(_ bytes: [UInt8]) async throws {
        for start in stride(from: 0, to: bytes.count, by: Self.chunkSize) {
            try await send(.with { $0.input = Data(bytes[start...].prefix(Self.chunkSize)) })
        }
    }

    /// Closes standard input.
    public func closeInput() async throws { try await send(.with { $0.end = true }) }

    /// Changes the size of the terminal.
    public func resize(columns: Int, rows: Int) async throws {
        try await send(.with { $0.size = ReplicaTerminalSize(columns: columns, rows: rows) })
    }

    /// Sends the signal that has this number on Linux.
    public func signal(_ number: Int32) async throws { try await send(.with { $0.signal = UInt32(clamping: number) }) }

    private func send(_ request: ReplicaExecRequest) async throws {
        do { try await call.send(request) } catch let error as RPCError { throw error.cause }
    }
}

extension ClusterClient {
    /// Runs a command, as `sctl exec` and `sctl run` do, and returns its exit status. Cancelling the task stops it.
    ///
    /// - Throws: ``ExecError`` if the executable cannot start, `StellarError` for other failures, or the error of `receive`.
    public func exec(_ command: ExecCommand, receive: (ExecEvent) async throws -> Void) async throws -> Int {
        try await call { api in
            try await api.replicas.exec(command.message) { call in
                var responses = call.responses.makeAsyncIterator()
                func next() async throws -> ReplicaExecResponse? {
                    do { return try await responses.next() } catch let error as RPCError {
                        throw ExecError(error) ?? error
                    }
                }
                while let response = try await next() {
                    switch response.content {
                    case .notice(let text): try await receive(.notice(text))
                    case .replica(let name):
                        try await receive(.started(ExecProcess(container: name, node: response.node, call: call)))
                    case .output(let bytes): try await receive(.output(Array(bytes)))
                    case .error(let bytes): try await receive(.errorOutput(Array(bytes)))
                    case .status(let status):
                        // Returning before the end of the call would cancel it, which the daemon logs as a failure.
                        _ = try? await responses.next()
                        return Int(status)
                    case nil: break
                    }
                }
                throw StellarError(.unavailable, "the daemon closed the connection before the command exited")
            }
        }
    }

    /// Like ``exec(_:receive:)``, for a command in a running replica whose whole input is known.
    public func exec(
        _ arguments: [String],
        in name: String,
        input: [UInt8] = [],
        receive: @Sendable (ExecEvent) async throws -> Void = { _ in }
    ) async throws -> Int {
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            var command = ExecCommand(arguments, in: .replica(name))
            command.hasInput = !input.isEmpty
            return try await exec(command) { event in
                if case .started(let process) = event, !input.isEmpty {
                    // If a write fails, the call has ended, and its responses have the reason.
                    group.addTask {
                        try await process.write(input)
                        try await process.closeInput()
                    }
                }
                try await receive(event)
            }
        }
    }
}

extension ReplicaTerminalSize {
    fileprivate init(columns: Int, rows: Int) {
        self.init()
        self.columns = UInt32(clamping: columns)
        self.rows = UInt32(clamping: rows)
    }
}
