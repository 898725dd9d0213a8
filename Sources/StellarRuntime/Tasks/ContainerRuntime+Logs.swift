import FoundationEssentials
import Glibc
import StellarCore
import StellarSystem
import SwiftProtobuf
import SystemPackage

extension ContainerRuntime {
    /// The container's extension that holds the path of its log file. containerd forgets the path when the task is deleted.
    private static let logExtension = "stellar.io/extensions/LogFile"
    private static let logPollInterval = Duration.milliseconds(100)
    /// The shim reports an exit before it has copied the last output, and does not say when it has.
    private static let logPollsAfterExit = 5

    /// Reads a container's log from the beginning, like `docker logs`.
    ///
    /// The log is the file that was last passed to ``start(_:log:)``. It holds standard output and standard error together,
    /// without timestamps, and includes earlier runs that used the same file. It must not be a symbolic link, and no container
    /// should be able to write to its directories.
    ///
    /// - Parameters:
    ///   - id: The container, which may have exited or been stopped.
    ///   - follow: Whether to keep waiting for new output. The call then returns when the container is stopped or deleted,
    ///     or when its process has exited and the file has not grown for half a second.
    ///   - output: Receives up to 64 KiB at a time. A chunk can end in the middle of a line or a character.
    /// - Throws: The errors of `output`, or `StellarError`: `notFound` if there is no such container, and
    ///   `failedPrecondition` if it has no readable log file.
    public nonisolated(nonsending) func logs(
        of id: String,
        follow: Bool = false,
        output: nonisolated(nonsending) ([UInt8]) async throws -> Void
    ) async throws {
        guard let path = try await record(id).extensions[Self.logExtension]?.value else {
            throw StellarError(.failedPrecondition, "container \"\(id)\" has no log file; pass one to start(_:log:)")
        }
        let file = try await blocking { try ContainerLogFile(path: String(decoding: path, as: UTF8.self)) }
        var offset: Int64 = 0
        var pollsAfterExit = 0
        while true {
            // Ask first, so that the read below includes everything that was written before the answer.
            let task = follow ? try await taskProcess(id) : nil
            let size = try await blocking { try file.size }
            pollsAfterExit = task?.status == .stopped && size == offset ? pollsAfterExit + 1 : 0
            // A tool such as logrotate has truncated the file.
            if size < offset { offset = 0 }
            while offset < size {
                let chunk = try await blocking { [offset] in try file.read(offset..<size) }
                guard !chunk.isEmpty else { break }
                offset += Int64(chunk.count)
                try await output(chunk)
            }
            guard task != nil, pollsAfterExit <= Self.logPollsAfterExit else { return }
            try await Task.sleep(for: Self.logPollInterval)
        }
    }

    /// Stores the path for ``logs(of:follow:output:)``, unless the task already existed and writes to another file.
    func rememberLog(_ path: String, of id: String) async throws {
        guard path != "/dev/null", try await taskProcess(id)?.stdout == path else { return }
        let document = ContainerInfo.Document(typeURL: Self.logExtension, value: Array(path.utf8))
        try await update(id, labels: [:], removing: [], extensions: [Self.logExtension: document])
    }
}

/// A log file that is open for reading. Its methods block.
private final class ContainerLogFile: Sendable {
    private static let chunkSize: Int64 = 64 << 10

    private let path: String
    private let descriptor: Int32

    init(path: String) throws {
        // Without O_NONBLOCK, opening a named pipe would wait for a writer.
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW)
        guard descriptor >= 0 else { throw Self.failure(path, "\(Errno(rawValue: errno))") }
        self.path = path
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    var size: Int64 {
        get throws {
            var status = stat()
            guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
                throw Self.failure(path, "it is not a regular file")
            }
            return Int64(status.st_size)
        }
    }

    /// Reads one chunk from the start of the range.
    func read(_ range: Range<Int64>) throws -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: Int(min(range.upperBound - range.lowerBound, Self.chunkSize)))
        let count = pread(descriptor, &bytes, bytes.count, off_t(range.lowerBound))
        guard count >= 0 else { throw Self.failure(path, "\(Errno(rawValue: errno))") }
        bytes.removeLast(bytes.count - count)
        return bytes
    }

    private static func failure(_ path: String, _ reason: String) -> StellarError {
        StellarError(.failedPrecondition, "cannot read the log file \"\(path)\": \(reason)")
    }
}
