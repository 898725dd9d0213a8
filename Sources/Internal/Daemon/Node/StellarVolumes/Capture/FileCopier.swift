import CStellarLinux
import Dispatch
import Glibc
import StellarSystem
import Synchronization
import SystemPackage

/// Tells blocking code that its task was cancelled.
final class CancellationFlag: Sendable {
    private let isSet = Atomic(false)

    func set() { isSet.store(true, ordering: .relaxed) }
    func check() throws { if isSet.load(ordering: .relaxed) { throw CancellationError() } }
}

/// Keeps local copies of files up to date, without filling the disk. All methods block.
struct FileCopier: Sendable {
    /// The bytes that one thread handles between two checks for cancellation and disk space.
    private static let chunkSize = 16 << 20
    /// More threads would only compete for memory bandwidth.
    private static let maximumThreads = 4
    /// A smaller file is compared faster than it is flushed for a reflink.
    private static let minimumCloneSize = 1 << 20

    private let directory: String
    private let cancellation: CancellationFlag
    let hasReflinks: Bool
    private let reserve: (bytes: UInt64, inodes: UInt64)

    /// - Parameter directory: a scratch directory on the file system of the copies.
    init(directory: String, cancellation: CancellationFlag) throws {
        self.directory = directory
        self.cancellation = cancellation
        guard let space = DiskSpace(at: directory) else { throw Errno(rawValue: errno) }
        reserve = DiskRoom(space).captureReserve
        let probes = ["a", "b"].map { open("\(directory)/probe-\($0)", O_RDWR | O_CREAT | O_CLOEXEC, 0o600) }
        hasReflinks = CStellar_clone_file(probes[0], probes[1]) == 0
        for probe in probes { close(probe) }
    }

    /// Throws `Errno.noSpace` unless the disk keeps its reserve after this many more bytes.
    func checkRoom(for bytes: Int = 0) throws {
        guard let space = DiskSpace(at: directory) else { throw Errno(rawValue: errno) }
        guard space.freeBytes >= reserve.bytes + UInt64(clamping: bytes), space.freeInodes >= reserve.inodes else {
            throw Errno.noSpace
        }
    }

    /// Updates the contents of `copy`. Unless the writers are frozen, this may only prepare for the next call.
    ///
    /// - Returns: whether the copy is exact for as long as the source keeps its change time.
    func update(_ copy: InodeHandle, from source: InodeHandle, isFrozen: Bool) throws -> Bool {
        let size = source.status.st_size
        let clones = hasReflinks && size >= Self.minimumCloneSize && source.status.st_dev == copy.status.st_dev
        let isExact = isFrozen || source.status.isSettled
        return try source.opened(O_RDONLY) { input in
            // A write through mmap(2) only sets the change time if the page is clean, and a reflink waits for dirty pages.
            if !isFrozen, isExact || clones { try Errno.check(fdatasync(input)) }
            // An early reflink of a busy file would only fragment it.
            if clones, !isExact { return false }
            return try copy.opened(O_RDWR) { output in
                if clones, ftruncate(output, 0) == 0, CStellar_clone_file(input, output) == 0 { return true }
                try checkRoom(for: (source.status.st_blocks - copy.status.st_blocks) * 512)
                try Errno.check(ftruncate(output, size))
                // Gigabytes of dirty pages would stall the service's own writes.
                let flushes = !isFrozen && copy.status.st_blocks * 512 < Self.chunkSize && size > Self.chunkSize
                try compare(
                    input,
                    with: output,
                    size: size,
                    threads: isFrozen ? Self.maximumThreads : 1,
                    flushes: flushes
                )
                return isExact
            }
        }
    }

    private func compare(_ input: Int32, with output: Int32, size: Int, threads: Int, flushes: Bool) throws {
        let failure = Mutex<(any Error)?>(nil)
        let next = Mutex(0)
        @Sendable func nextChunk() -> Range<Int>? {
            next.withLock { next in
                let start = CStellar_next_data(input, output, next, size)
                next = start + min(Self.chunkSize, size - start)
                return start < size ? start..<next : nil
            }
        }
        DispatchQueue.concurrentPerform(iterations: min(threads, size / Self.chunkSize + 1)) { _ in
            do {
                while let chunk = nextChunk() {
                    try cancellation.check()
                    try checkRoom()
                    try Errno.check(negated: CStellar_update_range(input, output, chunk.lowerBound, chunk.upperBound))
                    if flushes { try Errno.check(fdatasync(output)) }
                }
            } catch {
                failure.withLock { $0 = error }
            }
        }
        if let error = failure.withLock({ $0 }) { throw error }
    }
}
