import CStellarLinux
import StellarCore
import Subprocess
import SystemPackage

/// Runs a subprocess, such as a CNI plugin, with in-memory input, an output limit and a timeout.
///
/// The subprocess gets its own process group. On timeout or cancellation, the whole group is killed.
package struct ProgramRun: Sendable, Hashable {
    package var path: String
    package var arguments: [String]
    /// The complete environment.
    package var environment: [String: String]
    /// The standard input.
    package var input: [UInt8]
    /// The maximum number of bytes on each of standard output and standard error.
    package var outputLimit: Int
    package var timeLimit: Duration

    package init(
        path: String,
        arguments: [String] = [],
        environment: [String: String] = ["PATH": ProgramSearch.system],
        input: [UInt8] = [],
        outputLimit: Int,
        timeLimit: Duration
    ) {
        self.path = path
        self.arguments = arguments
        self.environment = environment
        self.input = input
        self.outputLimit = outputLimit
        self.timeLimit = timeLimit
    }

    /// How a process terminated, if this run did not kill it.
    package enum End: Sendable, Hashable {
        case exited(Int32)
        case signalled(Int32)
    }

    /// The result of a run.
    package enum Outcome: Sendable, Hashable {
        case ended(End, output: [UInt8], errors: [UInt8])
        /// The process did not start, or exceeded the output limit. The text completes a sentence that starts with the
        /// binary's name.
        case failed(String)
        /// The process was killed after the timeout.
        case timedOut
    }

    /// Runs the process and waits for it to exit.
    ///
    /// - Throws: CancellationError.
    package func outcome() async throws -> Outcome {
        try await race(spawn) {
            try await Task.sleep(for: timeLimit)
            return .timedOut
        }
    }

    /// Runs a system tool, and returns its output. The limits are enough for iptables with ten thousand services.
    ///
    /// - Parameter command: The name to use in errors.
    /// - Throws: `StellarError` with the process's error output, or `CancellationError`.
    package static func output(
        of path: String,
        _ arguments: [String],
        input: String = "",
        command: String
    ) async throws -> String {
        let run = ProgramRun(
            path: path,
            arguments: arguments,
            input: Array(input.utf8),
            outputLimit: 16 << 20,
            timeLimit: .seconds(20)
        )
        switch try await run.outcome() {
        case .ended(.exited(0), let output, _): return String(decoding: output, as: UTF8.self)
        case .ended(let end, _, let errors):
            let text = String(decoding: errors, as: UTF8.self).split(separator: "\n").joined(separator: "; ")
            throw StellarError(.internalError, "\(command) failed (\(end)): \(text)")
        case .failed(let reason): throw StellarError(.internalError, "\(command) \(reason)")
        case .timedOut:
            throw StellarError(.deadlineExceeded, "\(command) timed out after \(run.timeLimit) and was killed")
        }
    }

    private func spawn() async throws -> Outcome {
        // Use an in-memory file instead of a pipe, so that a process that ignores its input cannot block us.
        let descriptor = CStellar_memory_file(input, input.count)
        guard descriptor >= 0 else { return .failed("could not be run: cannot allocate memory for its input") }
        var options = PlatformOptions()
        options.processGroupID = 0
        options.teardownSequence = [.send(signal: .kill, toProcessGroup: true, allowedDurationToNextStep: .zero)]
        let variables = environment.map { (Environment.Key(stringLiteral: $0.key), $0.value) }
        do {
            let result = try await Subprocess.run(
                .path(FilePath(path)),
                arguments: Arguments(arguments),
                environment: .custom(Dictionary(uniqueKeysWithValues: variables)),
                platformOptions: options,
                input: .fileDescriptor(FileDescriptor(rawValue: descriptor), closeAfterSpawningProcess: true),
                output: .bytes(limit: outputLimit),
                error: .bytes(limit: outputLimit)
            )
            let end: End =
                switch result.terminationStatus {
                case .exited(let status): .exited(status)
                case .signaled(let signal): .signalled(signal)
                }
            return .ended(end, output: result.standardOutput, errors: result.standardError)
        } catch let error as SubprocessError {
            try Task.checkCancellation()
            if error.code == .outputLimitExceeded { return .failed("printed more than \(outputLimit) bytes") }
            return .failed("could not be run: \(error)")
        }
    }
}
