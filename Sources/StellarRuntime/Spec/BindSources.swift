import Glibc
package import StellarCore

/// The source folders of bind mounts on the node.
package enum BindSources {
    /// Creates missing source folders: 0755, owned by the process's user; missing parents belong to root.
    ///
    /// Blocking. Safe to repeat; an existing file or folder stays as it is.
    ///
    /// A typing error, or another node than the one with the data, must not look like an empty folder: without
    /// `Mount.createsSource`, a folder is made only where the image has one, too.
    ///
    /// - Parameter isFolder: whether the image has a folder at a path, or a regular file; nil: neither.
    /// - Throws: ``SpecError`` naming the mount and the reason.
    package static func prepare(
        _ mounts: [StellarCore.Mount],
        owner: ImageUser,
        isFolder: (String) -> Bool?
    ) throws(SpecError) {
        for mount in mounts where mount.type == "bind" && access(mount.source, F_OK) != 0 {
            let isFolder = SpecMounts.ownFiles.contains(mount.destination) ? false : isFolder(mount.destination)
            guard isFolder ?? mount.createsSource else {
                let fix =
                    isFolder == nil
                    ? "create it on the node, or add \"create\": true to the mount to start with an empty directory"
                    : "a file belongs there; create the file on the node"
                throw SpecError(description: "mount \(mount.destination): this node has no \(mount.source); \(fix)")
            }
            try makeFolders(of: mount, owner)
        }
    }

    /// Goes down from the root, one open folder after the other. Another container may write to a folder on the way: it could
    /// put a link in the place of one that was made just now, so those are opened without following links, and what is changed
    /// is what is open.
    private static func makeFolders(of mount: StellarCore.Mount, _ owner: ImageUser) throws(SpecError) {
        let parts = mount.source.pathParts
        var path = ""
        var folder = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer { close(folder) }
        for (index, part) in parts.enumerated() {
            path += "/" + part
            let isNew = mkdirat(folder, part, 0o755) == 0
            guard isNew || errno == EEXIST else { throw failure("make", path, mount) }
            let next = openat(folder, part, O_RDONLY | O_DIRECTORY | O_CLOEXEC | (isNew ? O_NOFOLLOW : 0))
            guard next >= 0 else { throw failure("open", path, mount) }
            close(folder)
            folder = next
            guard isNew else { continue }
            // The umask limits mkdir's mode, and only the last folder belongs to the user.
            guard fchmod(folder, 0o755) == 0 else { throw failure("set the mode of", path, mount) }
            if index == parts.count - 1, fchown(folder, owner.uid, owner.gid) != 0 {
                throw failure("give to \(owner.uid):\(owner.gid)", path, mount)
            }
        }
    }

    private static func failure(_ action: String, _ path: String, _ mount: StellarCore.Mount) -> SpecError {
        let reason = String(cString: strerror(errno))
        return SpecError(description: "mount \(mount.destination): cannot \(action) \(path): \(reason)")
    }
}
