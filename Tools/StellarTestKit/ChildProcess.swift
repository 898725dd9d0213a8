import Glibc
import StellarSystem
import Subprocess
import Synchronization
import SystemPackage

/// Runs commands on the test machine. A process never outlives the call that started it.
package enum ChildProcess {
    /// The exit status and output of a command.
    package struct Result: Sendable, Hashable {
        /// The exit status, or 128 + the signal number if the process was killed, as in a shell.
        package var status: Int32
        package var output: String
        package var errors: String
    }

    /// A command failed.
    package struct Failure: Error, CustomStringConvertible {
        package var command: [String]
        package var result: Result

        package init(command: [String], result: Result) {
            self.command = command
            self.result = result
        }

        package var description: String {
            "\(command.joined(separator: " ")): status \(result.status)\n\(result.output)\n\(result.errors)"
        }
    }

    /// The maximum output size. A test that needs more must read it from a file.
    package static let outputLimitBytes = 8 << 20

    /// Runs a command and waits for it to exit.
    /// - Parameters:
    ///   - program: a path, or a name to look up in `PATH`.
    ///   - environment: added to the environment of the test process.
    package static func run(
        _ program: String,
        _ arguments: [String],
        environment: [String: String] = [:]
    ) async throws -> Result {
        let result = try await Subprocess.run(
            executable(program),
            arguments: Arguments(arguments),
            environment: merged(environment),
            output: .string(limit: outputLimitBytes),
            error: .string(limit: outputLimitBytes)
        )
        return Result(
            status: status(result.terminationStatus),
            output: withoutCluster(result.standardOutput, of: [program] + arguments),
            errors: withoutCluster(result.standardError, of: [program] + arguments)
        )
    }

    /// Removes the option with which a test has pointed sctl at its cluster from the advice that sctl prints.
    /// To see the exact advice, run sctl through a shell.
    private static func withoutCluster(_ text: String, of command: [String]) -> String {
        let words = command.drop { !$0.hasSuffix("/sctl") }
        guard let flag = words.firstIndex(where: { $0 == "--addr" || $0 == "--context" }), flag + 1 < words.endIndex
        else { return text }
        return text.replacing("sctl \(words[flag]) \(words[flag + 1]) ", with: "sctl ")
    }

    /// Runs a command that must exit with status 0, and returns its standard output.
    /// - Throws: ``Failure`` with its output and errors.
    @discardableResult
    package static func check(
        _ program: String,
        _ arguments: [String],
        environment: [String: String] = [:]
    ) async throws -> String {
        let result = try await run(program, arguments, environment: environment)
        guard result.status == 0 else { throw Failure(command: [program] + arguments, result: result) }
        return result.output
    }

    /// Runs a process for the duration of `body`, and then kills it. Standard output is discarded and standard error is
    /// passed through. Use ``BackgroundProcess`` to capture the output.
    package static func with<R: Sendable>(
        _ program: String,
        _ arguments: [String],
        environment: [String: String] = [:],
        _ body: (Running) async throws -> R
    ) async throws -> R {
        let outcome = try await Subprocess.run(
            executable(program),
            arguments: Arguments(arguments),
            environment: merged(environment),
            input: .none,
            output: .discarded,
            error: .currentStandardError
        ) { execution in
            let running = Running(pid: execution.processIdentifier.value)
            do {
                let value = try await body(running)
                await execution.teardown(using: [])
                return value
            } catch {
                await execution.teardown(using: [])
                throw error
            }
        }
        return outcome.closureResult
    }

    /// A running process.
    package struct Running {
        package let pid: Int32
    }

    /// A cache of `PATH` lookups. Subprocess would search at every launch, which takes a millisecond in a debug build.
    private static let paths = Mutex<[String: String]>([:])

    private static func executable(_ program: String) -> Executable {
        if program.contains("/") { return .path(FilePath(program)) }
        let path = paths.withLock { paths in
            if let path = paths[program] { return path }
            let folders = getenv("PATH").map { String(cString: $0) } ?? ""
            let path = ProgramSearch.path(of: program, in: folders)
            paths[program] = path
            return path ?? program
        }
        return path == program ? .name(program) : .path(FilePath(path))
    }

    private static func merged(_ environment: [String: String]) -> Environment {
        var updates: [Environment.Key: String?] = [:]
        for (name, value) in environment { updates[Environment.Key(stringLiteral: name)] = .some(value) }
        return .inherit.updating(updates)
    }

    private static func status(_ status: TerminationStatus) -> Int32 {
        switch status {
        case .exited(let code): code
        case .signaled(let signal): 128 + signal
        }
    }
}
