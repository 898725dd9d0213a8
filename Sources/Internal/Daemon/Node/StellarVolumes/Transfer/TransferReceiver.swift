import Glibc
import NIOCore
package import StellarCore
package import StellarRuntime
import StellarSystem
package import StellarTransfer
import Synchronization

/// The receiving side of one transfer of one volume.
package protocol TransferReceiver: Sendable {
    /// The token of the transfer that wrote the receiver's existing copy. Empty if that is unknown, nil if it has no copy.
    func snapshot() async throws -> String?
    /// Describes the connection to the receiver.
    func link() async throws -> TransferLink
    /// Measures the bytes per second that the connection takes. It may stop early below ``TransferLink/wholeFileRate``.
    func measureRate() async throws -> Double
    /// See ``HostVolumes/digest(of:snapshot:token:)``.
    func digest(ofSnapshot snapshot: String) async throws -> [UInt8]?
    /// Runs a step. A list is sent to `output` as paths that each end with a zero byte.
    func run(
        _ step: TransferStep,
        mode: TransferMode,
        input: @escaping ByteSource,
        output: @escaping ByteSink
    )
        async throws
}

extension TransferReceiver {
    /// Throws unless the receiver has room for `bytes` more.
    func checkRoom(for bytes: UInt64) async throws {
        let message = Mutex<ByteBuffer?>(ByteBuffer(integer: bytes))
        try await run(.checkRoom, mode: TransferMode(), input: { message.withLock { $0.take() } }, output: { _ in })
    }
}

extension VolumeFolders {
    /// Runs a step of a transfer on the receiving node. It fails if the disk reaches its reserve.
    package func receive(
        _ step: TransferStep,
        mode: TransferMode = TransferMode(),
        of id: VolumeID,
        token: String,
        input: @escaping ByteSource,
        output: @escaping ByteSink
    ) async throws {
        try await withRoom(for: 0, describedAs: "volume \(id)") {
            try await run(step, mode: mode, of: id, token: token, input: input, output: output)
        }
    }

    private func run(
        _ step: TransferStep,
        mode: TransferMode,
        of id: VolumeID,
        token: String,
        input: @escaping ByteSource,
        output: @escaping ByteSink
    ) async throws {
        let copy = data(id)
        let (target, hasCopy) = try await blocking(evenIfCancelled: true) {
            (try stage(id, token: token), Self.isDirectory(copy))
        }
        func rsync(into target: String, _ options: [String] = [], in sandbox: Sandbox) async throws {
            let common: [String] = TransferStep.receiverOptions + step.options + mode.options
            let arguments: [String] = common + options + [".", "\(target)/"]
            let result = try await sandbox.relay("rsync", arguments, input: input, output: output)
            guard step.accepts(status: result.status) else { throw result.failure }
        }
        switch step {
        case .checkRoom:
            var message = try await input()
            guard let size = message?.readInteger(as: UInt64.self) else {
                throw StellarError(.failedPrecondition, "invalid size")
            }
            try await checkRoom(for: size, describedAs: "volume \(id)")
        case .discard: while try await input() != nil {}
        case .listLinked: return try await list(in: copy, ["-links", "+1"], output)
        case .flush:
            try await blocking(evenIfCancelled: true) { try Self.flush(target) }
            return try await list(in: target, ["-links", "1", "-size", "+1M"], output)
        case .copyChanged where hasCopy:
            try await rsync(
                into: target,
                ["--copy-dest", copy],
                in: mode.sandbox(writable: [target], readable: [copy])
            )
        case .copyRest where hasCopy, .copyRestByChecksum where hasCopy:
            // Hard links cannot cross mounts, so both trees must be in one directory that holds no other volume.
            let incoming = "\(home(id))/\(Self.incomingPrefix)\(token)"
            try await Self.moving(target, to: incoming) {
                try await rsync(into: incoming, ["--link-dest", copy], in: mode.sandbox(writable: [home(id)]))
            }
        case .copySeeds:
            try await blocking(evenIfCancelled: true) { try create(".staging", token, "\(id)", "seeds") }
            let (new, earlier) = ("\(staged(id, token: token))/seeds", [seeds(id)].filter(Self.isDirectory))
            try await rsync(
                into: new,
                earlier.flatMap { ["--copy-dest", $0] },
                in: mode.sandbox(writable: [new], readable: earlier)
            )
        default: try await rsync(into: target, in: mode.sandbox(writable: [target]))
        }
    }

    private static let incomingPrefix = "incoming-"

    /// The staged data that interrupted transfers have left in the directories of volumes. Blocking.
    ///
    /// - Parameter token: nil for all transfers.
    package func abandonedTransfers(token: String?) throws -> [String] {
        try Disk.names(in: directory).compactMap { VolumeID($0) }.map(home).flatMap { home in
            ((try? Disk.names(in: home)) ?? []).filter { $0.hasPrefix(Self.incomingPrefix + (token ?? "")) }
                .map { "\(home)/\($0)" }
        }
    }

    /// Moves a directory to another place while `body` runs. It comes back even if the parent of that place is renamed.
    private static func moving(_ path: String, to place: String, _ body: () async throws -> Void) async throws {
        let name = place.pathParts.last ?? ""
        let parent = open(String(place.dropLast(name.count)), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer { close(parent) }
        guard renameat(AT_FDCWD, path, parent, name) == 0 else { throw Disk.failure("move", path) }
        do {
            try await body()
        } catch {
            renameat(parent, name, AT_FDCWD, path)
            throw error
        }
        guard renameat(parent, name, AT_FDCWD, path) == 0 else { throw Disk.failure("move", place) }
    }

    private func list(in folder: String, _ tests: [String], _ output: ByteSink) async throws {
        let end = try await Sandbox(readable: [folder]).read(
            "find",
            [folder, "-type", "f"] + tests + ["-printf", "%P\\0"],
            output
        )
        guard end.status == 0 else { throw end.failure }
    }
}
