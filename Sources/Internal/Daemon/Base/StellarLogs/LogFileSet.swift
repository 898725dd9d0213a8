import Glibc

/// Finds the files of a log, which its writer can rotate at any time.
struct LogFileSet: Sendable {
    struct Entry {
        var path: String
        var number: ino_t
        var size: Int
    }

    /// How many times to list the files again if the writer has just rotated them.
    private static let maximumTries: Int = 8

    /// The paths to try for the newest file, in order.
    private let paths: [String]

    init(_ path: String, or otherPath: String?) {
        // A file can move back between the first two lookups.
        paths = otherPath.map { [path, $0, path] } ?? [path]
    }

    /// Looks up the file that has been rotated this many times.
    func find(rotated count: Int) -> Entry? {
        for path in paths {
            let name: String = count == 0 ? path : "\(path).\(count)"
            var status: stat = stat()
            if stat(name, &status) == 0 { return Entry(path: name, number: status.st_ino, size: Int(status.st_size)) }
        }
        return nil
    }

    /// Opens the file that `choose` selects from the log's files, which it gets oldest first.
    func open(_ choose: ([Entry]) -> Entry?) -> OpenLogFile? {
        for _ in 0..<Self.maximumTries {
            guard let entry = choose(list()) else { return nil }
            if let file = OpenLogFile(entry) { return file }
        }
        return nil
    }

    /// During a rotation, one name is missing and a file may appear under two names.
    private func list() -> [Entry] {
        var entries: [Entry] = []
        var missing: Int = 0
        for count in 0... {
            let found: Entry? = find(rotated: count)
            missing = found == nil ? missing + 1 : 0
            guard missing < 2 else { break }
            if let found, !entries.contains(where: { $0.number == found.number }) { entries.append(found) }
        }
        return entries.reversed()
    }
}

/// One file of a log, open for reading.
final class OpenLogFile: Sendable {
    /// The read size in bytes. It is larger than any record that `stellar-log` writes.
    static let chunk: Int = 64 << 10
    /// How many chunks to read before a search lets its caller report progress or cancel it: 8 MiB.
    static let chunksPerStep: Int = 128
    /// Enough bytes for the timestamp of the first record, which shows whether the file's content has been replaced.
    static let headBytes: Int = 64

    let device: dev_t
    let number: ino_t
    private let descriptor: Int32

    /// Fails if the file cannot be opened, or if its name now refers to another file.
    fileprivate init?(_ entry: LogFileSet.Entry) {
        let opened: Int32 = open(entry.path, O_RDONLY | O_CLOEXEC)
        guard opened >= 0 else { return nil }
        var status: stat = stat()
        guard fstat(opened, &status) == 0, status.st_ino == entry.number else {
            close(opened)
            return nil
        }
        device = status.st_dev
        number = entry.number
        descriptor = opened
    }

    deinit { close(descriptor) }

    var size: Int { max(Int(lseek(descriptor, 0, SEEK_END)), 0) }

    /// Returns fewer bytes at the end of the file, and nil if it cannot be read.
    func read(at offset: Int, count: Int = OpenLogFile.chunk) -> [UInt8]? {
        var result: Int = 0
        let bytes: [UInt8] = Array(unsafeUninitializedCapacity: count) { buffer, length in
            repeat {
                result = pread(descriptor, buffer.baseAddress, count, off_t(offset))
            } while result < 0 && errno == EINTR
            length = max(result, 0)
        }
        return result < 0 ? nil : bytes
    }
}
