import NIOPosix
import StellarAPI
import StellarPlatform
import StellarRPCProtobuf
import SwiftProtobuf

/// The streams of a command that runs in a container.
extension RPCTypedCall<ReplicaExecRequest, ReplicaExecResponse> {
    /// Passes on what the command prints, until it ends; its errors go to standard error.
    ///
    /// - Parameter started: called when the command runs, with the container and its node.
    /// - Returns: the exit status.
    func status(
        _ started: (String, String) -> Void = { _, _ in },
        output: ([UInt8]) throws -> Void,
        errors: ([UInt8]) -> Void = { _ = try? FileBytes.write($0, to: STDERR_FILENO) }
    ) async throws -> UInt32 {
        for try await response in responses {
            switch response.content {
            case .output(let bytes): try output(Array(bytes))
            case .error(let bytes): errors(Array(bytes))
            case .status(let status): return status
            case .notice(let text): Console.current.note(text.singleLine)
            case .replica(let name): started(name, response.node)
            case nil: break
            }
        }
        throw Failure("the daemon ended the command", status: .unavailable)
    }

    /// Passes on what a descriptor has, to its end.
    func sendInput(of descriptor: Int32) async throws {
        let threads = NIOThreadPool(numberOfThreads: 1)
        threads.start()
        while true {
            // A read cannot be cancelled, and the command may end before the next key.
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

/// Whether a descriptor has something to read, or has ended.
private func isReady(_ descriptor: Int32, within milliseconds: Int32) -> Bool {
    var input = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    return poll(&input, 1, milliseconds) != 0 && input.revents != 0
}
