import CStellarLinux
import Glibc
import NIOCore
import NIOPosix
import StellarRPC
import Synchronization

/// Both ends of a pipe, of which a shim opens one by its path. Nothing is on a disk.
struct ShimPipe {
    var reader: Int32
    var writer: Int32

    /// - Throws: `RPCError` where this process has too many files open.
    init() throws {
        var ends: [Int32] = [-1, -1]
        let result = CStellar_pipe(&ends)
        guard result == 0 else {
            throw RPCError(.resourceExhausted, "cannot make a pipe: \(String(cString: strerror(-result)))")
        }
        (reader, writer) = (ends[0], ends[1])
    }

    /// Where another process opens an end.
    static func path(_ end: Int32) -> String { "/proc/\(getpid())/fd/\(end)" }
}

/// Takes what a command prints, no faster than it is read here.
final class CommandPrinter: Sendable {
    let path: String
    /// This process's own end for writing: while it is open, the pipe has no end.
    private let writer: Mutex<Int32?>
    private let channel: any Channel
    private let reader: ByteReader

    init() async throws {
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

    /// The shim has opened its end.
    func started() {
        writer.withLock { writer in
            if let writer { Glibc.close(writer) }
            writer = nil
        }
    }

    /// The next bytes; nil at the end.
    func next() async throws -> ByteBuffer? { try await reader.next(from: channel) }

    /// Makes the command's writes fail. Unlike ``close()``, this keeps ``path`` valid.
    func stopReading() { channel.close(promise: nil) }

    func close() {
        started()
        stopReading()
    }
}

/// Gives a command its input, no faster than it takes it.
final class CommandInput: Sendable {
    let path: String
    /// This process's own end for reading. A shim opens its one a moment after it has reported the start; without any, what is
    /// written would be lost.
    private let reader: Mutex<Int32?>
    private let channel: any Channel

    init() async throws {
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

    /// Waits while the command reads nothing. Cancelling the task closes the pipe.
    func write(_ bytes: ByteBuffer) async throws {
        try await withTaskCancellationHandler {
            try await channel.writeAndFlush(bytes)
        } onCancel: {
            end()
        }
    }

    /// The command finds the end when it has read what was written.
    func end() { channel.close(promise: nil) }

    func close() {
        end()
        reader.withLock { reader in
            if let reader { Glibc.close(reader) }
            reader = nil
        }
    }
}
