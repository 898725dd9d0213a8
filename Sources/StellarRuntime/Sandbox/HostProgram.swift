package import NIOCore
package import StellarCore
import StellarSystem

/// Runs the host's programs. Use ``Sandbox`` for any that reads what a container or a client wrote.
package enum HostProgram {
    package struct End: Sendable {
        package var status: Int32
        package var output: String
        /// The first lines of its standard error.
        package var reason: String

        package var failure: StellarError { StellarError(.failedPrecondition, reason) }
    }

    /// The pipes to and from a process, which opens them by their paths.
    package struct Pipes: Sendable {
        package let input: CommandInput
        package let output: CommandOutputReader

        package init() async throws {
            input = try await CommandInput()
            do {
                output = try await CommandOutputReader()
            } catch {
                input.close()
                throw error
            }
        }

        /// Writes to the process until `next` returns nil or the process exits. Its status says whether that is an error.
        package func feed(_ next: () async throws -> ByteBuffer?) async throws {
            defer { input.end() }
            while let bytes = try await next(), (try? await input.write(bytes)) != nil {}
        }

        /// Call this when the process has exited. Reads then reach the end, and writes fail.
        package func processExited() {
            input.close()
            output.started()
        }

        package func close() {
            input.close()
            output.close()
        }
    }

    private static let folders = "/usr/bin:/bin"
    private static let packages = ["bwrap": "bubblewrap", "ssh": "openssh-client", "xz": "xz-utils"]
    /// Much longer than any volume takes.
    private static let timeLimit = Duration.seconds(7 * 86_400)
    /// Enough for a line about each file that cannot be read.
    private static let maximumOutput = 8 << 20
    private static let maximumReasons = 3

    package static func path(of name: String) throws -> String {
        try ProgramSearch.require(name, from: packages[name], in: folders)
    }

    /// Runs `command`, which starts with an absolute path. `name` is for error messages.
    package static func run(
        _ name: String,
        command: [String],
        input: [UInt8],
        environment: [String: String] = [:]
    ) async throws -> End {
        let run = ProgramRun(
            path: command[0],
            arguments: Array(command.dropFirst()),
            environment: environment.merging(["PATH": folders, "LC_ALL": "C"]) { $1 },
            input: input,
            outputLimit: maximumOutput,
            timeLimit: timeLimit
        )
        switch try await run.outcome() {
        case .ended(.exited(let status), let output, let errors):
            // The last line of tar and rsync only says that there were errors.
            let lines = String(decoding: errors, as: UTF8.self).split(separator: "\n")
                .filter { !$0.contains("previous errors") }.prefix(maximumReasons)
                .map { $0.split(separator: "\(name): ", maxSplits: 1).last ?? $0 }
            return End(
                status: status,
                output: String(decoding: output, as: UTF8.self),
                reason: "\(name): "
                    + (lines.isEmpty ? "exited with status \(status)" : lines.joined(separator: "; ").withoutRemedies)
            )
        case .ended(.signalled(let signal), _, _):
            throw StellarError(.failedPrecondition, "\(name) got signal \(signal)")
        case .failed(let reason): throw StellarError(.failedPrecondition, "\(name) \(reason)")
        case .timedOut: throw StellarError(.failedPrecondition, "\(name) timed out")
        }
    }
}
