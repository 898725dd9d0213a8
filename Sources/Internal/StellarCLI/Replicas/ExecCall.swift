import NIOPosix
import StellarAPI
import StellarPlatform
import StellarRPCProtobuf
import SwiftProtobuf

/// Relays the standard streams of a command that runs in a container.
extension RPCTypedCall<ReplicaExecRequest, ReplicaExecResponse> {
    /// Passes the command's stdout to `output` and its stderr to `errors` until it exits, and returns its exit status.
    ///
    /// `started` is called with the container's ID and its node once the command is running.
    func status(
        _ started: (String, String) -> Void = { _, _ in },
        output: ([UInt8]) throws -> Void,
        errors: ([UInt8]) -> Void = { _ = try? FileBytes.write($0, to: STDERR_FILENO) }
    ) async throws -> UInt32 {
        var iterator = responses.makeAsyncIterator()
        while let response = try await iterator.next() {
            switch response.content {
            case .output(let bytes): try output(Array(bytes))
            case .error(let bytes): errors(Array(bytes))
            case .status(let status):
                // Wait for the end of the call. Returning earlier would cancel it, which the daemon logs as a failure.
                _ = try? await iterator.next()
                return status
            case .notice(let text): Console.current.note(text.singleLine)
            case .replica(let name): started(name, response.node)
            case nil: break
            }
        }
        throw Failure("the daemon closed the connection before the command exited", status: .unavailable)
    }

    /// Sends everything read from `descriptor` to the command's stdin, followed by end-of-file.
    func sendInput(of descriptor: Int32) async throws {
        let threads = NIOThreadPool(numberOfThreads: 1)
        threads.start()
        while true {
            // Poll first, because a blocking read cannot be cancelled if the command exits before more input arrives.
            while try await !threads.runIfActive({ isReady(descriptor, within: 100) }) { try Task.checkCancellation() }
            let bytes = try await threads.runIfActive { () -> [UInt8] in
                var buffer = [UInt8](repeating: 0, count: 32 << 10)
                while true {
                    let count = read(descriptor, &buffer, buffer.count)
                    if count >= 0 { return Array(buffer[..<count]) }
                    guard errno == EINTR || errno == EAGAIN else { return [] }
                    if errno == EAGAIN { usleep(10_000) }
                }
            }
            guard !bytes.isEmpty else { return try await send(.with { $0.end = true }) }
            try await send(.with { $0.input = .init(bytes) })
        }
    }
}

/// Waits up to the given time for a descriptor to become readable or reach end-of-file, and returns whether it did.
private func isReady(_ descriptor: Int32, within milliseconds: Int32) -> Bool {
    var input = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    return poll(&input, 1, milliseconds) != 0 && input.revents != 0
}
