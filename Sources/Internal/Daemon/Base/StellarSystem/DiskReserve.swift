import Glibc
import Synchronization

/// A file that holds back disk space. Deleting an app or an image starts with a write, which a full disk would refuse.
package final class DiskReserve: Sendable {
    /// Briefly pauses the processes that could take released space. It returns the function that resumes them, or nil if
    /// there are none. The pause must also end by itself.
    package typealias Pause = @Sendable () async -> (@Sendable () async -> Void)?

    /// Enough for about a hundred transactions in Stellar's and containerd's databases.
    package static let defaultSize = 8 << 20
    /// Enough for a typical transaction.
    private static let portion = 128 << 10

    package let path: String
    private let maximumSize: Int
    private let pauseWriters: Pause?
    /// The number of operations that may use the reserve now.
    private let spenders = Mutex(0)
    /// The number of operations that may use the first half of the reserve now.
    private let borrowers = Mutex(0)
    /// The reserve on a second disk, which is filled and spent together with this one.
    private let second = Mutex<DiskReserve?>(nil)

    /// Does not touch the disk. The file takes `size` bytes, or a sixteenth of the disk if that is less.
    package init(in directory: String, size: Int = DiskReserve.defaultSize, pausingWriters: Pause? = nil) {
        path = "\(directory)/.reserve"
        maximumSize = size
        pauseWriters = pausingWriters
    }

    private var room: DiskRoom? { DiskRoom(at: Disk.parent(of: path)) }

    /// Also keeps a reserve in `directory`, if that is on another file system.
    package func extend(to directory: String) {
        var own = stat()
        var other = stat()
        guard stat(Disk.parent(of: path), &own) == 0, stat(directory, &other) == 0, own.st_dev != other.st_dev else {
            return
        }
        let reserve = DiskReserve(in: directory, size: maximumSize)
        second.withLock { $0 = reserve }
    }

    private var secondReserve: DiskReserve? { second.withLock { $0 } }

    /// Takes as much of the reserve as the disk has room for, unless an operation is using it.
    package func fill() { fill(onlyHalf: borrowers.withLock { $0 > 0 }) }

    private func fullSize(on disk: DiskRoom) -> Int { min(maximumSize, Int(clamping: disk.totalBytes / 16)) }

    private func fill(onlyHalf: Bool) {
        spenders.withLock { count in
            guard count == 0, let disk = room else { return }
            secondReserve?.fill(onlyHalf: onlyHalf)
            let file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
            guard file >= 0 else { return }
            defer { close(file) }
            let present = lseek(file, 0, SEEK_END)
            var size = fullSize(on: disk) / (onlyHalf ? 2 : 1)
            while size > present, posix_fallocate(file, 0, size) != 0 { size = size * 3 / 4 }
        }
    }

    /// Runs an operation that must work on a full disk, and then refills the reserve.
    ///
    /// If the disk is full, half of the reserve is released first. The process that filled the disk would take that space at
    /// once, so the writers are paused until the reserve has been refilled. An operation can outlast the pause, so the other
    /// half is kept for ``releasePortion()``.
    package func spending<Result>(
        isolation: isolated (any Actor)? = #isolation,
        _ body: () async throws -> Result
    ) async rethrows -> Result {
        let isFirst = spenders.withLock { count in
            count += 1
            return count == 1
        }
        let full = isFirst ? [self, secondReserve].compactMap { $0 }.filter { $0.room?.isFull == true } : []
        let resume = full.isEmpty ? nil : await pauseWriters?()
        spenders.withLock { _ in
            for reserve in full { _ = reserve.shrink { $0 / 2 } }
        }
        do {
            let result = try await body()
            await endSpending(resume)
            return result
        } catch {
            await endSpending(resume)
            throw error
        }
    }

    /// Like ``spending(isolation:_:)``, but pauses nothing. A writer may take the released space, so the second half of the
    /// reserve is never released, however often this is called.
    package func borrowing<Result>(
        isolation: isolated (any Actor)? = #isolation,
        _ body: () async throws -> Result
    ) async rethrows -> Result {
        borrowers.withLock { $0 += 1 }
        defer {
            borrowers.withLock { $0 -= 1 }
            fill()
        }
        spenders.withLock { _ in
            for case let reserve? in [self, secondReserve] {
                guard let disk = reserve.room, disk.isFull else { continue }
                _ = reserve.shrink { min($0, fullSize(on: disk) / 2) }
            }
        }
        return try await body()
    }

    /// Runs an idempotent operation that frees space. If it fails with ENOSPC, it runs once more with space from the reserve.
    ///
    /// This also works inside ``spending(isolation:_:)``, after the pause has ended and the writers have refilled the disk.
    package func retryingIfFull(
        isolation: isolated (any Actor)? = #isolation,
        _ body: () async throws -> Void
    ) async throws {
        do {
            try await body()
        } catch {
            // containerd reports the error number only as text.
            guard "\(error)".lowercased().contains("no space left") else { throw error }
            try await spending {
                _ = releasePortion()
                try await body()
            }
        }
    }

    private func endSpending(_ resume: (@Sendable () async -> Void)?) async {
        spenders.withLock { $0 -= 1 }
        fill()
        await resume?()
    }

    /// Makes room to retry a failed write. Returns false if the reserve is empty, or if no operation may use it now.
    package func releasePortion() -> Bool {
        spenders.withLock { count in
            guard count > 0 else { return false }
            let shrunk = [self, secondReserve].map { $0?.shrink { max(0, $0 - Self.portion) } }
            return shrunk.contains(true)
        }
    }

    private func shrink(to newSize: (Int) -> Int) -> Bool {
        let file = open(path, O_WRONLY | O_CLOEXEC)
        guard file >= 0 else { return false }
        defer { close(file) }
        let size = lseek(file, 0, SEEK_END)
        guard size > 0, ftruncate(file, newSize(size)) == 0 else { return false }
        // Some file systems reuse freed blocks only after a commit.
        fsync(file)
        return true
    }
}
