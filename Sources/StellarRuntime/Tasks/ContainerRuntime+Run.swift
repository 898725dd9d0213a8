import NIOCore
import StellarCore
import StellarSystem

/// A chunk of a process's output. It can end in the middle of a line or a character.
public struct ContainerOutput: Sendable, Hashable {
    /// The output streams of a process.
    public enum Stream: Sendable, Hashable {
        /// File descriptor 1.
        case standardOutput
        /// File descriptor 2.
        case standardError
    }

    /// The stream that the process wrote to. The order between the two streams is not preserved.
    public var stream: Stream
    /// The bytes that the process wrote.
    public var bytes: [UInt8]

    /// The bytes as UTF-8, with invalid sequences replaced.
    public var text: String { String(decoding: bytes, as: UTF8.self) }
}

extension ContainerRuntime {
    /// Creates a container, runs it until it exits, and deletes it, like `docker run --rm`.
    ///
    /// The container is also killed and deleted if the task is cancelled or `output` throws.
    ///
    /// - Parameters:
    ///   - specification: The container's settings. Pull its image first.
    ///   - output: Receives one chunk at a time. The process blocks if this falls behind.
    /// - Returns: The exit status. A code other than 0 is not an error.
    /// - Throws: The errors of ``create(_:)``, ``start(_:log:)`` and `output`, or `StellarError` (`aborted`) if the
    ///   container is removed before its status is known.
    public nonisolated(nonsending) func run(
        _ specification: ContainerSpecification,
        output: nonisolated(nonsending) (ContainerOutput) async throws -> Void = { _ in }
    ) async throws -> ExitStatus {
        let id = specification.id
        try await create(specification)
        let result: Result<ExitStatus, any Error>
        do { result = .success(try await runTask(id, output: output)) } catch { result = .failure(error) }
        // An unstructured task does not inherit the cancellation.
        let deletion = await Task { try await delete(id) }.result
        let status = try result.get()
        try deletion.get()
        return status
    }

    private nonisolated(nonsending) func runTask(
        _ id: String,
        output: nonisolated(nonsending) (ContainerOutput) async throws -> Void
    ) async throws -> ExitStatus {
        let standardOutput = try await CommandOutputReader()
        defer { standardOutput.close() }
        let standardError = try await CommandOutputReader()
        defer { standardError.close() }
        try await uninterrupted { [self] in
            var request = try await taskRequest(id)
            request.stdout = standardOutput.path
            request.stderr = standardError.path
            _ = try await requestTask(request)
            try await startTask(id)
        }
        standardOutput.started()
        standardError.started()
        // Wait from the start, because a concurrent `stop` deletes the task and its status.
        async let exit = wait(id)
        try await Self.forward(standardOutput, error: standardError, to: output)
        guard let status = try await exit else {
            throw StellarError(.aborted, "container \"\(id)\" was removed before its exit status was read")
        }
        return status
    }

    /// Executes a command in a running container, and waits until it has exited and its output has ended.
    ///
    /// The command is killed if the task is cancelled or `output` throws. To write to its input, use ``withCommand(_:in:_:)``.
    ///
    /// - Returns: The exit code, as in ``ExitStatus/code``.
    /// - Throws: The errors of ``withCommand(_:in:_:)`` and `output`.
    public nonisolated(nonsending) func exec(
        _ command: ContainerCommand,
        in id: String,
        output: nonisolated(nonsending) (ContainerOutput) async throws -> Void = { _ in }
    ) async throws -> UInt32 {
        var command = command
        command.hasInput = false
        return try await withCommand(command, in: id) { running in
            try await Self.forward(running.output, error: running.error, to: output)
            return try await running.status()
        }
    }

    /// Reads both streams to their end.
    private static nonisolated(nonsending) func forward(
        _ output: CommandOutputReader,
        error: CommandOutputReader?,
        to receive: nonisolated(nonsending) (ContainerOutput) async throws -> Void
    ) async throws {
        @Sendable func next(_ stream: ContainerOutput.Stream) async throws -> ContainerOutput? {
            try await (stream == .standardOutput ? output : error)?.next().map {
                ContainerOutput(stream: stream, bytes: Array(buffer: $0))
            }
        }
        try await withThrowingTaskGroup(of: ContainerOutput?.self) { group in
            group.addTask { try await next(.standardOutput) }
            group.addTask { try await next(.standardError) }
            for try await case let chunk? in group {
                try await receive(chunk)
                group.addTask { try await next(chunk.stream) }
            }
        }
    }
}
