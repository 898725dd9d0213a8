import StellarCore
package import StellarPlatform

/// Reads a file or a directory as an archive in ``TarFormat``, where no tar program is at hand. The methods block.
///
/// It follows no link, so the files may belong to a running container. Sockets, pipes and devices are left out.
package struct TreePacker: Sendable {
    /// The program that will read the archive.
    package enum Reader: Sendable {
        /// The entries start with `./` and the name.
        case tar
        case unpacker
    }

    private static let chunkSize: Int = 256 << 10
    private static let maximumNames: Int = 500_000
    private static let maximumPendingSize: Int = 64 << 20

    private let top: SeedManifest.Path
    private let reader: Reader
    private let excluded: Set<dev_t>
    /// The entries that are still to be read, the next one last. A path starts at ``top``.
    private var pending: [(parent: OpenDirectory, path: SeedManifest.Path)]
    /// The bytes in the paths of ``pending``.
    private var pendingSize: Int = 0
    private var current: (file: OpenFile, entry: SeedManifest.Entry, remaining: UInt64)?
    private var isFinished: Bool = false

    /// - Parameter excluded: The file systems whose directories are archived as empty.
    package init(
        _ name: SeedManifest.Path,
        in parent: OpenDirectory,
        for reader: Reader,
        excluding excluded: Set<dev_t> = []
    ) {
        top = name
        self.reader = reader
        self.excluded = excluded
        pending = [(parent, [])]
    }

    /// The next bytes; nil at the end.
    package mutating func next() throws -> [UInt8]? {
        var bytes: [UInt8] = []
        while bytes.count < Self.chunkSize, !isFinished {
            if current != nil {
                try addContent(to: &bytes)
            } else if let (parent, path) = pending.popLast() {
                pendingSize -= path.count
                bytes += try begin(path, in: parent)
            } else {
                bytes += TarFormat.end
                isFinished = true
            }
        }
        return bytes.nonEmpty
    }

    /// Returns an entry's headers.
    private mutating func begin(_ path: SeedManifest.Path, in parent: OpenDirectory) throws -> [UInt8] {
        let name: SeedManifest.Path = path.isEmpty ? top : path.name
        guard let status = parent.status(of: name) else { throw failure(path) }
        guard let kind = SeedManifest.Kind(status) else { return [] }
        guard top.count + path.count < SeedManifest.maximumPathLength - 16 else { throw failure(path, ENAMETOOLONG) }
        var entry: SeedManifest.Entry = SeedManifest.Entry(path: path, kind: kind, mode: UInt16(status.st_mode & 0o777))
        entry.modified = status.times.modified
        switch kind {
        case .link: entry.content = parent.linkTarget(of: name)
        case .file:
            guard let file = OpenFile(openRegularFile(name.cString, in: parent.descriptor)) else { throw failure(path) }
            entry.size = UInt64(clamping: status.st_size)
            current = (file, entry, entry.size)
        case .directory:
            guard let directory = OpenDirectory(name, in: parent), let opened = directory.status(),
                let names = excluded.contains(opened.st_dev) ? [] : directory.names(limit: Self.maximumNames + 1)
            else { throw failure(path) }
            pendingSize += names.reduce(0) { $0 + (path.isEmpty ? 0 : path.count + 1) + $1.count }
            guard pending.count + names.count <= Self.maximumNames, pendingSize <= Self.maximumPendingSize else {
                throw failure(path, E2BIG)
            }
            pending += names.sorted { $1.precedes($0) }.map { (directory, path.appending(name: $0)) }
        }
        guard reader == .tar else { return TarFormat.headers(of: entry) }
        return TarFormat.headers(of: entry, named: "./".utf8 + shown(path))
    }

    private mutating func addContent(to bytes: inout [UInt8]) throws {
        guard let (file, entry, remaining) = current else { return }
        guard remaining > 0 else {
            bytes += TarFormat.padding(after: Int(entry.size))
            current = nil
            return
        }
        var buffer: [UInt8] = Array(repeating: 0, count: Int(min(remaining, UInt64(Self.chunkSize))))
        let count: Int = buffer.withUnsafeMutableBytes { read(file.descriptor, $0.baseAddress, $0.count) }
        // A file that shrinks cannot fill the size in its header.
        guard count > 0 else { throw failure(entry.path, count == 0 ? EAGAIN : errno) }
        bytes += buffer[..<count]
        current?.remaining -= UInt64(count)
    }

    private func shown(_ path: SeedManifest.Path) -> SeedManifest.Path {
        path.isEmpty ? top : top.appending(name: path)
    }

    private func failure(_ path: SeedManifest.Path, _ code: CInt = errno) -> StellarError {
        StellarError(cannot: "read", shown(path), code)
    }
}

/// A descriptor that is closed with its last reference.
final class OpenFile: Sendable {
    let descriptor: CInt

    init?(_ descriptor: CInt) {
        guard descriptor >= 0 else { return nil }
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }
}

extension StellarError {
    init(cannot action: String, _ path: SeedManifest.Path, _ code: CInt) {
        let name: String = quoted(String(decoding: path, as: UTF8.self))
        self.init(.failedPrecondition, "cannot \(action) \(name): \(String(cString: strerror(code)))".withoutRemedies)
    }
}
