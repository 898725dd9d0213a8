import CStellarLinux
import Glibc
import StellarSystem

/// Network namespaces kept alive by a bind mount on a file, as `ip netns` and CNI keep them (network_namespaces(7)).
///
/// A container's namespace lives at `<state>/ns/<id>/net`: it outlasts the container's processes, so that a restarted
/// container keeps its address. The synchronous methods block.
package enum NetworkNamespace {
    /// Creates `directory` and makes it a shared mount, unless it is already on one (as it always is under systemd).
    ///
    /// Unmounts then propagate to other mount namespaces, so the kernel frees a deleted namespace immediately.
    static func prepareDirectory(_ directory: String) throws {
        try Disk.makeDirectory(directory, mode: 0o711)
        let mounts = MountTable.parse(try HostMounts.run { try FileSystem.read("/proc/thread-self/mountinfo") })
        guard MountTable.mount(holding: directory, in: mounts)?.isShared != true else { return }
        // Without propagation, a daemon with private mounts would not see the namespaces that it creates.
        if HostMounts.areSeparate {
            throw SystemCallError(EINVAL, "use \(directory), which is not on a shared mount on the host")
        }
        try SystemCallError.check(CStellar_mount_shared(directory), "make \(directory) a shared mount")
    }

    /// Undoes ``prepareDirectory(_:)``: unmounts and removes the directory, which must be empty.
    package static func removeDirectory(_ directory: String) async throws {
        try await BlockingThreads.run {
            // If an unmount fails, rmdir reports that the directory is busy.
            while CStellar_unmount(directory) == 0 {}
            guard rmdir(directory) == 0 || errno == ENOENT else { throw SystemCallError(errno, "remove \(directory)") }
        }
    }

    /// Creates a namespace with loopback up and bind-mounts it at `path`, creating parent directories. Does nothing if
    /// a namespace is already mounted there.
    static func create(at path: String) throws {
        if try exists(at: path) { return }
        try makeFile(path)
        let result = try HostMounts.run { CStellar_netns_create(path) }
        if result < 0 {
            unlink(path)
            throw SystemCallError(-result, "create a network namespace at \(path)")
        }
    }

    /// Creates a network namespace owned by a new user namespace, replacing any existing one. runc before 1.2 needs
    /// this ownership for `exec`.
    ///
    /// - Parameter map: A line of `uid_map`, used for both users and groups (user_namespaces(7)).
    static func create(at path: String, owner: String, map: String) throws {
        for path in [path, owner] {
            try delete(at: path)
            try makeFile(path)
        }
        try SystemCallError.check(
            HostMounts.run { CStellar_userns_create(owner, path, map) },
            "create a user namespace at \(owner)"
        )
    }

    /// Binds the calling process's own network namespace at `path`. Keeps a namespace that is already bound there.
    static func bindOwn(at path: String) throws {
        if try exists(at: path) { return }
        try makeFile(path)
        try HostMounts.run {
            guard mount("/proc/thread-self/ns/net", path, nil, UInt(MS_BIND), nil) == 0 else {
                throw SystemCallError(errno, "bind the host's network namespace at \(path)")
            }
        }
    }

    private static func makeFile(_ path: String) throws {
        try Disk.makeDirectory(Disk.parent(of: path), mode: 0o711)
        let file = open(path, O_CREAT | O_RDONLY | O_CLOEXEC, 0o444)
        guard file >= 0 else { throw SystemCallError(errno, "create \(path)") }
        close(file)
    }

    /// Whether a namespace is bound at `path`. After a reboot there is a plain file, and this is false.
    static func exists(at path: String) throws -> Bool {
        let result = CStellar_netns_probe(path)
        guard result != -ENOENT, result != -ENOTDIR else { return false }
        return try SystemCallError.check(result, "probe \(path)") == 1
    }

    /// Unmounts the namespace and removes the file, if they exist. The kernel frees the namespace and its interfaces
    /// when its last process exits.
    static func delete(at path: String) throws {
        // A retried create may have mounted twice, so unmount until EINVAL reports that nothing is left.
        while true {
            let result = try HostMounts.run { CStellar_unmount(path) }
            if result == -EINVAL || result == -ENOENT || result == -ENOTDIR { break }
            try SystemCallError.check(result, "unmount \(path)")
        }
        try FileSystem.remove(path)
    }
}
