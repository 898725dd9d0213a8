import CStellarLinux
import Glibc
package import NIOCore
import NIOPosix
import StellarCore
import StellarRPC
import Synchronization
import SystemPackage

/// An anonymous pipe that a shim can open through `/proc`, which avoids a FIFO on disk.
package struct ShimPipe {
    package var reader: Int32
    package var writer: Int32

    /// - Throws: `StellarError` if this process has too many open files.
    package init() throws {
        var ends: [Int32] = [-1, -1]
        let result = CStellar_pipe(&ends)
        guard result == 0 else {
            throw StellarError(.resourceExhausted, "cannot create a pipe: \(Errno(rawValue: -result))")
        }
        (reader, writer) = (ends[0], ends[1])
    }

    /// Returns the path at which another process can open one end.
    package static func path(_ end: Int32) -> String { "/proc/\(getpid())/fd/\(end)" }
}

/// Reads a command's output, with backpressure.
package final class CommandOutputReader: Sendable {
    package let path: String
    /// This process's write end, which prevents EOF while it is open.
    private let writer: Mutex<Int32?>
    private let channel: any Channel
    private let reader: ByteReader
    /// `ByteReader` allows one caller at a time.
    private let isReading = Atomic(false)

    package init() async throws {
        let (pipe, reader) = (try ShimPipe(), ByteReader())
        path = ShimPipe.path(pipe.writer)
        writer = Mutex(pipe.writer)
        self.reader = reader
        do {
            channel = try await NIOPipeBootstrap(group: .singletonMultiThreadedEventLoopGroup)
                .channelOption(.autoRead, value: false)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(reader) }
                }
                .takingOwnershipOfDescriptor(input: pipe.reader).get()
        } catch {
            Glibc.close(pipe.writer)
            throw error
        }
    }

    /// Call this once the shim has opened its end.
    package func started() {
        if let descriptor = writer.withLock({ $0.take() }) { Glibc.close(descriptor) }
    }

    /// The next bytes; nil at the end.
    package func next() async throws -> ByteBuffer? {
        guard !isReading.exchange(true, ordering: .acquiring) else {
            throw StellarError(.failedPrecondition, "another task is already reading this output")
        }
        defer { isReading.store(false, ordering: .releasing) }
        let bytes = try await reader.next(from: channel)
        if bytes == nil { try Task.checkCancellation() }
        return bytes
    }

    /// Makes the command's writes fail. Unlike ``close()``, this keeps ``path`` valid.
    package func stopReading() { channel.close(promise: nil) }

    package func close() {
        started()
        stopReading()
    }
}

/// Writes a command's input, with backpressure.
package final class CommandInput: Sendable {
    package let path: String
    /// This process's read end. The shim opens its own just after it reports the start, and input written while there
    /// is no reader would be lost.
    private let reader: Mutex<Int32?>
    private let channel: any Channel

    package init() async throws {
        let pipe = try ShimPipe()
        path = ShimPipe.path(pipe.reader)
        reader = Mutex(pipe.reader)
        do {
            channel = try await NIOPipeBootstrap(group: .singletonMultiThreadedEventLoopGroup)
                .takingOwnershipOfDescriptor(output: pipe.writer).get()
        } catch {
            Glibc.close(pipe.reader)
            throw error
        }
    }

    /// Writes to the command, waiting while the pipe is full. Cancelling the task closes the pipe.
    package func write(_ bytes: ByteBuffer) async throws {
        try await withTaskCancellationHandler {
            try await channel.writeAndFlush(bytes)
        } onCancel: {
            end()
        }
    }

    /// Closes the input. The command sees EOF after reading the buffered bytes.
    package func end() { channel.close(promise: nil) }

    package func close() {
        end()
        if let descriptor = reader.withLock({ $0.take() }) { Glibc.close(descriptor) }
    }
}
