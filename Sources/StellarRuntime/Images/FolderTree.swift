import FoundationEssentials
import Glibc
import StellarCore
import StellarSystem
import StellarTransfer
import SystemPackage

/// The layer of a mounted directory, and the directory in which it is unpacked.
///
/// Unpacked layers never change, so two versions can share their equal files. No path leads through a link, because a
/// `FolderLayer` has each parent as a directory.
struct FolderTree {
    let layer: FolderLayer
    let directory: String

    /// Fills the empty directory as containerd would, but with hard links to the files that `base` has too. Blocking.
    func unpack(linkingTo base: FolderTree) throws {
        guard let root = OpenDirectory(Array(directory.utf8)), let baseRoot = OpenDirectory(Array(base.directory.utf8))
        else { throw Disk.failure("open", directory) }
        defer { withExtendedLifetime((root, baseRoot)) {} }
        var earlier: ArraySlice<FolderLayer.Member> = base.layer.members[...]
        var written: [SeedManifest.Entry] = []
        for member in layer.members {
            let entry: SeedManifest.Entry = member.entry
            while earlier.first?.entry.path.precedes(entry.path) == true { earlier.removeFirst() }
            let name: [CChar] = TarFormat.name(of: entry.path).cString
            if entry.kind == .file, let old = earlier.first, old.headers == member.headers, old.body == member.body,
                linkat(baseRoot.descriptor, name, root.descriptor, name, 0) == 0
            {
                continue
            }
            try create(member, named: name, in: root)
            written.append(entry)
        }
        // Adding an entry changes the time of its directory, so the times come last.
        for entry in written { try setAttributes(of: entry, in: root) }
    }

    private func create(_ member: FolderLayer.Member, named name: [CChar], in root: OpenDirectory) throws {
        let entry: SeedManifest.Entry = member.entry
        switch entry.kind {
        case .directory: try check(mkdirat(root.descriptor, name, 0o700), entry)
        case .link: try check(symlinkat(entry.content.cString, root.descriptor, name), entry)
        case .file:
            let descriptor: CInt = openat(root.descriptor, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            try check(descriptor, entry)
            let file: FileDescriptor = FileDescriptor(rawValue: descriptor)
            try file.closeAfter { _ = try file.writeAll(member.content) }
        }
    }

    private func setAttributes(of entry: SeedManifest.Entry, in root: OpenDirectory) throws {
        let name: [CChar] = TarFormat.name(of: entry.path).cString
        let time: timespec = timespec(tv_sec: Int(entry.modified / 1_000_000_000), tv_nsec: 0)
        try check(fchownat(root.descriptor, name, entry.uid, entry.gid, AT_SYMLINK_NOFOLLOW), entry)
        if entry.kind != .link { try check(fchmodat(root.descriptor, name, mode_t(entry.mode & 0o777), 0), entry) }
        try check(utimensat(root.descriptor, name, [time, time], AT_SYMLINK_NOFOLLOW), entry)
    }

    private func check(_ result: CInt, _ entry: SeedManifest.Entry) throws {
        if result < 0 { throw Disk.failure("unpack", quoted(entry.displayPath)) }
    }
}
