import NIOPosix
import StellarClient
import StellarPlatform

extension ExecProcess {
    /// Sends everything read from `descriptor` to the command's stdin, followed by end-of-file.
    func sendInput(of descriptor: Int32) async throws {
        let threads = NIOThreadPool(numberOfThreads: 1)
        threads.start()
        while true {
            // Poll first, because a blocking read cannot be cancelled if the command exits before more input arrives.
            while try await !threads.runIfActive({ isReady(descriptor, within: 20) }) { try Task.checkCancellation() }
            let bytes = try await threads.runIfActive { () -> [UInt8] in
                var buffer = [UInt8](repeating: 0, count: 32 << 10)
                while true {
                    let count = read(descriptor, &buffer, buffer.count)
                    if count >= 0 { return Array(buffer[..<count]) }
                    guard errno == EINTR || errno == EAGAIN else { return [] }
                    if errno == EAGAIN { usleep(10_000) }
                }
            }
            guard !bytes.isEmpty else { return try await closeInput() }
            try await write(bytes)
        }
    }
}

/// Waits up to the given time for a descriptor to become readable or reach end-of-file, and returns whether it did.
private func isReady(_ descriptor: Int32, within milliseconds: Int32) -> Bool {
    var input = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    return poll(&input, 1, milliseconds) != 0 && input.revents != 0
}
