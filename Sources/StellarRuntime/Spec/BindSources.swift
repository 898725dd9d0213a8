import Glibc
package import StellarCore
import StellarSystem

/// The sources of bind mounts on the node.
package enum BindSources {
    /// Checks that the sources exist, and creates the missing ones that have `"create": true`. A new directory has mode 0755 and
    /// belongs to the process's user; missing parents belong to root.
    ///
    /// This blocks, and is safe to repeat.
    ///
    /// - Parameter isFolder: whether the image has a directory or a regular file at a path; nil if it has neither.
    /// - Throws: `StellarError` if a source is missing. An unmounted share or a typo must not look like an empty directory.
    package static func prepare(
        _ mounts: [StellarCore.Mount],
        owner: ImageUser,
        isFolder: (String) -> Bool?
    ) throws(StellarError) {
        for mount in mounts where mount.type == "bind" && access(mount.source, F_OK) != 0 {
            let isFile = SpecMounts.ownFiles.contains(mount.destination) || isFolder(mount.destination) == false
            guard mount.createsSource, !isFile else {
                let fix =
                    isFile
                    ? "the destination is a file; create the source file on the node"
                    : "create or mount it on the node, for example with mkdir -p"
                throw StellarError(
                    .failedPrecondition,
                    "mount \(mount.destination): this node has no \(mount.source); \(fix)"
                )
            }
            try makeFolders(of: mount, owner)
        }
    }

    /// Returns the service without the optional mounts whose source this node lacks.
    static func removingAbsentMounts(from service: Service) async throws -> Service {
        guard let paths = service.mounts.filter(\.isOptional).map(\.source).nonEmpty else { return service }
        let found = try await find(paths)
        var service = service
        service.mounts.removeAll { $0.isOptional && found[$0.source] == nil }
        return service
    }

    /// Looks up paths and CDI names on the host, so that the scheduler can choose the node that has a service's data.
    package static func find(_ paths: [String]) async throws -> HostPathContents {
        try await blocking {
            try HostMounts.run {
                let registry = paths.contains(where: Device.isCDIName) ? CDIRegistry() : nil
                return paths.prefix(HostPaths.maximumCount).reduce(into: HostPathContents()) {
                    $0[$1] = registry?.contains($1) == true ? true : hasContent($1)
                }
            }
        }
    }

    /// Returns false for an empty directory, and nil if the path does not exist.
    package static func hasContent(_ path: String) -> Bool? {
        guard let directory = opendir(path) else { return access(path, F_OK) == 0 ? true : nil }
        defer { closedir(directory) }
        // Two of the entries are "." and "..".
        return (0..<3).allSatisfy { _ in readdir(directory) != nil }
    }

    /// Creates the source directory, opening each component relative to its parent. Another container could swap a new
    /// directory for a symlink, so new directories are opened without following links and are changed only by
    /// descriptor.
    private static func makeFolders(of mount: StellarCore.Mount, _ owner: ImageUser) throws(StellarError) {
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
            // The umask applies to mkdir, so set the mode explicitly. Only the last directory belongs to the user.
            guard fchmod(folder, 0o755) == 0 else { throw failure("set the mode of", path, mount) }
            if index == parts.count - 1, fchown(folder, owner.uid, owner.gid) != 0 {
                throw failure("set owner \(owner.uid):\(owner.gid) on", path, mount)
            }
        }
    }

    private static func failure(_ action: String, _ path: String, _ mount: StellarCore.Mount) -> StellarError {
        StellarError(errno: errno, "mount \(mount.destination): cannot \(action) \(path)")
    }
}
