import CStellarLinux
import Glibc
package import StellarCore
import StellarSystem

extension LayeredRoot {
    /// Copies a directory tree, preserving owners, modes, times, extended attributes and symlinks. Skips devices and
    /// sockets.
    ///
    /// - Parameter target: An existing directory.
    /// - Returns: False, leaving the target unchanged, if the image has no such directory.
    package func copy(_ path: String, to target: String) throws(StellarError) -> Bool {
        guard let folders = folders(path) else { return false }
        try copy(folders, to: target)
        return true
    }

    /// - Parameter folders: The layer directories to merge, topmost first.
    private func copy(_ folders: [String], to target: String) throws(StellarError) {
        var copied: Set<String> = []
        var names: [String] = []
        for folder in folders { names += try Disk.names(in: folder) }
        for name in names where copied.insert(name).inserted {
            let new = "\(target)/\(name)"
            switch entry(name, in: folders) {
            case .absent: continue
            case .folder(let merged):
                guard mkdir(new, 0o700) == 0 else { throw Self.failure(new) }
                try copy(merged, to: new)
            case .link(let destination):
                guard symlink(destination, new) == 0 else { throw Self.failure(new) }
                if let link = folders.lazy.map({ "\($0)/\(name)" }).first(where: { access($0) }) {
                    try copyAttributes(of: link, to: new)
                }
            case .file(let file):
                guard try copyFile(file, to: new) else { continue }
                try copyAttributes(of: file, to: new)
            }
        }
        try copyAttributes(of: folders[0], to: target)
    }

    private func access(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0
    }

    /// - Returns: False if the path is neither a regular file nor a FIFO.
    private func copyFile(_ path: String, to new: String) throws(StellarError) -> Bool {
        var status = stat()
        guard lstat(path, &status) == 0 else { throw Self.failure(path) }
        if status.st_mode & S_IFMT == S_IFIFO {
            guard mkfifo(new, 0o600) == 0 else { throw Self.failure(new) }
            return true
        }
        guard status.st_mode & S_IFMT == S_IFREG else { return false }
        let source = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW)
        guard source >= 0 else { throw Self.failure(path) }
        defer { close(source) }
        let destination = open(new, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard destination >= 0 else { throw Self.failure(new) }
        defer { close(destination) }
        while true {
            let count = sendfile(destination, source, nil, 1 << 30)
            if count == 0 { return true }
            guard count > 0 || errno == EINTR else { throw Self.failure(new) }
        }
    }

    func copyAttributes(of path: String, to new: String) throws(StellarError) {
        var status = stat()
        guard lstat(path, &status) == 0, lchown(new, status.st_uid, status.st_gid) == 0 else { throw Self.failure(new) }
        copyExtendedAttributes(of: path, to: new)
        // Set the mode after the owner, because chown clears the setuid bit.
        if status.st_mode & S_IFMT != S_IFLNK, chmod(new, status.st_mode & 0o7777) != 0 { throw Self.failure(new) }
        let times = [status.st_atim, status.st_mtim]
        guard utimensat(AT_FDCWD, new, times, AT_SYMLINK_NOFOLLOW) == 0 else { throw Self.failure(new) }
    }

    /// Copies the extended attributes that are visible in a container. The target file system may not support them all.
    private func copyExtendedAttributes(of path: String, to new: String) {
        let size = llistxattr(path, nil, 0)
        guard size > 0 else { return }
        var names = [CChar](repeating: 0, count: size)
        let count = llistxattr(path, &names, size)
        for name in names.prefix(max(count, 0)).split(separator: 0) {
            let name = String(decoding: name.map { UInt8(bitPattern: $0) }, as: UTF8.self)
            guard name.hasPrefix("user.") && !name.hasPrefix("user.overlay.") || name == "security.capability" else {
                continue
            }
            let length = lgetxattr(path, name, nil, 0)
            guard length >= 0 else { continue }
            var value = [UInt8](repeating: 0, count: length)
            if lgetxattr(path, name, &value, length) == length { lsetxattr(new, name, value, length, 0) }
        }
    }

    private static func failure(_ path: String) -> StellarError {
        StellarError(errno: errno, "cannot copy the image's files to \(path)")
    }
}
