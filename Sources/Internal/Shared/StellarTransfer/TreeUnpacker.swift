import StellarCore
package import StellarPlatform

/// Writes the untrusted archive of a ``TreePacker`` to a directory. The methods block.
///
/// It follows no link, so the directory may belong to a running container. A file appears only when it is complete.
package struct TreeUnpacker: Sendable {
    /// The headers of an entry with the longest name and target.
    private static let maximumHeaders: Int = 3 * 512 + 2 * TarFormat.padded(SeedManifest.maximumPathLength)

    private let top: SeedManifest.Path
    private let parent: OpenDirectory
    private let owner: (uid: uid_t, gid: gid_t)
    private var buffer: Data = Data()
    private var current: (file: PartialFile, remaining: Int)?

    /// - Parameter name: The name that the archive's top entry gets, or `.` for the directory itself.
    package init(as name: SeedManifest.Path, in parent: OpenDirectory, owner: (uid: uid_t, gid: gid_t)) {
        top = name
        self.parent = parent
        self.owner = owner
    }

    /// - Parameter bytes: nil at the end of the input.
    package mutating func add(_ bytes: Data?) throws {
        // A slice would keep all earlier bytes in memory.
        buffer = Data(Array(buffer)) + (bytes ?? Data())
        while try addContent(), buffer.count >= Self.maximumHeaders || bytes == nil {
            if buffer.elementsEqual(TarFormat.end) { return }
            guard let entry = TarFormat.readHeaders(from: &buffer)?.entry else { throw Self.invalid }
            try begin(entry)
        }
        if bytes == nil { throw Self.invalid }
    }

    private static let invalid: StellarError = StellarError(.invalidArgument, "the archive is incomplete or invalid")

    private mutating func begin(_ entry: SeedManifest.Entry) throws {
        let names: [ArraySlice<UInt8>] = entry.path.split(
            separator: UInt8(ascii: "/"),
            omittingEmptySubsequences: false
        )
        guard entry.path.isEmpty || names.allSatisfy({ !"..".utf8.starts(with: $0) && !$0.contains(0) }) else {
            throw Self.invalid
        }
        let path: SeedManifest.Path = entry.path.isEmpty ? top : top.appending(name: entry.path)
        func check(_ isDone: Bool) throws { if !isDone { throw StellarError(cannot: "write", path, errno) } }
        guard let directory = parent.directory(at: path.parent) else { return try check(false) }
        let name: [CChar] = path.name.cString
        switch entry.kind {
        case .directory:
            let isNew: Bool = mkdirat(directory.descriptor, name, 0o700) == 0
            guard isNew || errno == EEXIST, let opened = OpenDirectory(path.name, in: directory) else {
                return try check(false)
            }
            if isNew { try check(adopt(opened.descriptor, as: entry)) }
        case .link:
            unlinkat(directory.descriptor, name, 0)
            try check(symlinkat(entry.content.cString, directory.descriptor, name) == 0)
            try check(fchownat(directory.descriptor, name, owner.uid, owner.gid, AT_SYMLINK_NOFOLLOW) == 0)
        case .file:
            guard let file = PartialFile(entry, at: path, in: directory) else { return try check(false) }
            try check(adopt(file.opened.descriptor, as: entry))
            current = (file, Int(entry.size))
        }
    }

    private func adopt(_ descriptor: CInt, as entry: SeedManifest.Entry) -> Bool {
        fchown(descriptor, owner.uid, owner.gid) == 0 && fchmod(descriptor, mode_t(entry.mode & 0o777)) == 0
    }

    /// Writes what has arrived of the current file. Returns false if more must arrive.
    private mutating func addContent() throws -> Bool {
        guard let (file, remaining) = current else { return true }
        let bytes: Data = buffer.take(min(remaining, buffer.count)) ?? Data()
        do { _ = try FileBytes.write(Array(bytes), to: file.opened.descriptor) } catch {
            throw StellarError(cannot: "write", file.path, errno)
        }
        current?.remaining -= bytes.count
        guard bytes.count == remaining, buffer.take(TarFormat.padding(after: Int(file.entry.size)).count) != nil else {
            return false
        }
        try file.finish()
        current = nil
        return true
    }
}

/// A file that has another name until it is complete, and is deleted if it never is.
private final class PartialFile: Sendable {
    let entry: SeedManifest.Entry
    let path: SeedManifest.Path
    let opened: OpenFile
    private let directory: OpenDirectory
    private let name: String

    init?(_ entry: SeedManifest.Entry, at path: SeedManifest.Path, in directory: OpenDirectory) {
        let name: String = ".stellar-copy-\(UInt64.random(in: 0 ... .max))"
        let flags: CInt = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC
        guard let opened = OpenFile(openat(directory.descriptor, name, flags, 0o600)) else { return nil }
        (self.entry, self.path, self.opened, self.directory, self.name) = (entry, path, opened, directory, name)
    }

    deinit { unlinkat(directory.descriptor, name, 0) }

    func finish() throws {
        let time: timespec = timespec(tv_sec: Int(entry.modified / 1_000_000_000), tv_nsec: 0)
        guard futimens(opened.descriptor, [time, time]) == 0,
            renameat(directory.descriptor, name, directory.descriptor, path.name.cString) == 0
        else { throw StellarError(cannot: "write", path, errno) }
    }
}
