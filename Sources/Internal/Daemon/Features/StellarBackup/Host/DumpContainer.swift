import NIOCore
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPlanning
import StellarRuntime
import StellarState
import StellarSystem
import Synchronization

/// Runs dump and restore commands in a replica on this node.
struct DumpContainer: DumpTarget {
    /// How many bytes of a command's standard error are kept for the error message.
    private static let maximumErrorBytes = 4096
    /// Ports from here on are usually chosen at random; see ip_local_port_range in ip(7).
    private static let firstEphemeralPort: UInt16 = 32768

    var replica: ContainerID
    var node: String
    var store: any StoreBackend
    var runtime: ContainerRuntime

    var isRunning: Bool { runningStatus != nil }

    /// The replica's status; nil unless it is running.
    private var runningStatus: ReplicaStatus? {
        store.status(of: replica, on: node).flatMap {
            $0.state == .known(.running) ? $0 : nil
        }
    }

    func openPorts() async throws -> Set<UInt16> {
        guard let pid = runningStatus?.pid else { return [] }
        let listeners = try await blocking(evenIfCancelled: true) { PortHolder.listeners(ofProcess: pid) }
        return Set(
            listeners.filter { !$0.host.hasPrefix("127.") && $0.host != "[::1]" && $0.port < Self.firstEphemeralPort }
                .map(\.port)
        )
    }

    func dump(_ arguments: [String], stallLimit: Duration, to sink: @escaping BackupRepository.Sink) async throws {
        let bytes = Atomic(0)
        try await run(ContainerCommand(Self.strict(arguments, refusesUncheckedPipes: true)), named: "dump") { command in
            while let chunk = try await command.nextOutput() {
                bytes.add(chunk.count, ordering: .relaxed)
                try await sink(ByteBuffer(bytes: chunk))
            }
        } meanwhile: { _ in
            var seen: Int
            repeat {
                seen = bytes.load(ordering: .relaxed)
                try await Task.sleep(for: stallLimit)
            } while seen != bytes.load(ordering: .relaxed)
            throw failure(of: "dump", "printed nothing for \(GoDuration.format(stallLimit))")
        }
        guard bytes.load(ordering: .relaxed) > 0 else {
            throw failure(of: "dump", "printed nothing; it must write the dump to standard output")
        }
    }

    func load(_ arguments: [String], from next: @escaping @Sendable () async throws -> ByteBuffer?) async throws {
        var request = ContainerCommand(Self.strict(arguments))
        request.hasInput = true
        let isSent = Atomic(false)
        try await run(request, named: "restore") { command in
            while try await command.nextOutput() != nil {}
        } meanwhile: { command in
            while let buffer = try await next() {
                // If the command has exited, its status explains why.
                do { try await command.write(Array(buffer: buffer)) } catch { return }
            }
            isSent.store(true, ordering: .relaxed)
            try await command.endInput()
        }
        guard isSent.load(ordering: .relaxed) else {
            throw failure(of: "restore", "exited before it had read the whole dump")
        }
    }

    /// - Parameter meanwhile: is cancelled when the command has exited. Its error kills the command.
    private func run(
        _ request: ContainerCommand,
        named name: String,
        read: @escaping @Sendable (RunningCommand) async throws -> Void,
        meanwhile: @escaping @Sendable (RunningCommand) async throws -> Void
    ) async throws {
        try await runtime.withCommand(request, in: replica.description) { command in
            try await withThrowingTaskGroup(of: Bool.self) { group in
                group.addTask {
                    try await meanwhile(command)
                    return false
                }
                group.addTask {
                    async let errors = lastErrors(of: command)
                    try await read(command)
                    let status = try await command.status()
                    guard status != 0 else { return true }
                    throw failure(
                        of: name,
                        (["exited with status \(status)"] + (try await errors)).joined(separator: ": ")
                    )
                }
                defer { group.cancelAll() }
                while try await group.next() == false {}
            }
        }
    }

    private func lastErrors(of command: RunningCommand) async throws -> [String] {
        var tail: [UInt8] = []
        while let chunk = try await command.nextError() {
            tail = (tail + chunk).suffix(Self.maximumErrorBytes)
        }
        let lines = String(decoding: tail, as: UTF8.self).withoutRemedies.split(whereSeparator: \.isNewline).suffix(3)
            .map(String.init)
        return store.maskingSecrets(of: replica.app, in: lines)
    }

    private func failure(of name: String, _ reason: String) -> StellarError {
        StellarError(.failedPrecondition, "the \(name) command of \(replica) \(reason)")
    }

    /// Makes a shell command fail if any part fails, as in `pg_dump | gzip`. Older versions of dash lack `pipefail`.
    ///
    /// - Parameter refusesUncheckedPipes: whether a command with a pipe fails if no shell has `pipefail`.
    static func strict(_ arguments: [String], refusesUncheckedPipes: Bool = false) -> [String] {
        guard arguments.count == 3, ["sh", "/bin/sh", "bash", "/bin/bash"].contains(arguments[0]), arguments[1] == "-c"
        else { return arguments }
        let unquoted: String = arguments[2].replacing(#/'[^']*'|"[^"]*"|\|\|/#, with: "")
        let refusal = "echo 'no shell in the image has pipefail, so a pipe would hide failures; remove it' >&2; exit 2"
        let fallback = refusesUncheckedPipes && unquoted.contains("|") ? refusal : #"exec $0 -e -c "$1""#
        let script = """
            for s in $0 bash; do $s -o pipefail -c : 2>/dev/null && exec $s -e -o pipefail -c "$1"; done
            \(fallback)
            """
        return [arguments[0], "-c", script, arguments[0], arguments[2]]
    }
}
