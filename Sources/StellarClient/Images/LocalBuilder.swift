import NIOCore
import StellarCompose
import StellarCore
public import StellarPlatform

/// How a deploy builds images with the Docker, Podman or Buildah of this machine.
///
/// A build runs the project's Dockerfiles. Cancelling the deploy's task terminates the builder.
public struct LocalBuilder: Sendable {
    /// The builder's name or path. With nil, it is `STELLAR_BUILDER`, or the first of `docker`, `podman` and `buildah` that works.
    public var program: String?
    /// Whether the builder writes directly to this process's standard error, where it can draw on a terminal. Otherwise its
    /// lines arrive as ``ImageEvent/output(_:)``.
    public var writesToStandardError: Bool

    /// Creates the settings.
    public init(program: String? = nil, writesToStandardError: Bool = false) {
        self.program = program
        self.writesToStandardError = writesToStandardError
    }
}

/// An image could not be built. Nothing was deployed.
public struct BuildError: LocalizedError, Sendable, Hashable, CustomStringConvertible {
    /// The service, as `APP.SERVICE`.
    public let service: String
    /// A sentence for the user.
    public let description: String
    /// The last 1,000 lines of the builder's output; none with ``LocalBuilder/writesToStandardError``.
    public let log: [String]

    /// The sentence and the last lines of the log.
    public var errorDescription: String? { ([description] + log.suffix(20)).joined(separator: "\n") }
}

/// Passes on a builder's output, and keeps its end. The tools' own `--quiet` would also drop the output of a step that fails.
struct BuildLog {
    private static let maximumLines = 1000
    /// A longer line is split.
    private static let maximumLineBytes = 4096

    private let destination: LocalProgram.Destination
    private let progress: ClusterClient.ImageProgress
    private var recent = CircularBuffer<String>()
    private var partial: [UInt8] = []

    var lines: [String] { Array(recent) }

    init(_ builder: LocalBuilder, progress: @escaping ClusterClient.ImageProgress) {
        destination = builder.writesToStandardError ? .standardError : .captured
        self.progress = progress
    }

    /// Runs a command of the builder, and returns whether it has succeeded.
    mutating func run(_ command: [String]) async throws -> Bool {
        let isDone = try await LocalProgram.run(command, output: destination, errors: destination) { bytes in
            for byte in bytes.readableBytesView {
                if byte != UInt8(ascii: "\n") { partial.append(byte) }
                if byte == UInt8(ascii: "\n") || partial.count == Self.maximumLineBytes { await endLine() }
            }
        }
        if !partial.isEmpty { await endLine() }
        return isDone
    }

    private mutating func endLine() async {
        let line = String(decoding: exchange(&partial, with: []), as: UTF8.self)
        recent.append(line)
        if recent.count > Self.maximumLines { recent.removeFirst() }
        await progress(.output(line))
    }
}
