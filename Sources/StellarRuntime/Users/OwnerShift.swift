import CStellarLinux
import Glibc
package import StellarCore
import StellarSystem
import SystemPackage

/// Changes file owners into a ``UserMapping``'s ID range, or back to host IDs. Blocking and idempotent.
///
/// This is necessary because containerd before 2.0 has no ID-mapped mounts. Symlinks are never followed.
package struct OwnerShift {
    /// The maximum directory depth. Each level uses a file descriptor and a stack frame.
    private static let maximumDepth = 256

    /// The host ID that root has after the shift.
    private var base: UInt32

    /// Shifts a volume, unless the owner of its top directory shows that it is already shifted.
    package static func shift(volume path: String, _ mapping: UserMapping, isMapped: Bool) throws(StellarError) {
        var status = stat()
        guard stat(path, &status) == 0, (status.st_uid &- mapping.hostID < UserMapping.size) != isMapped else { return }
        try OwnerShift(base: isMapped ? mapping.hostID : 0).shift(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), path)
    }

    /// Shifts the root file system of a container. From then on it needs ``mounts(_:)``.
    static func shift(root: [ContainerdMount], _ mapping: UserMapping) throws(StellarError) {
        guard let layers = LayeredRoot(mounts: root)?.layers, let top = layers.first, let mount = mounts(root).first
        else {
            throw StellarError(.failedPrecondition, "userns needs the snapshotter overlayfs or native")
        }
        let shift = OwnerShift(base: mapping.hostID)
        guard mount.type == "overlay" else { return try shift.shift(open(top, O_RDONLY | O_DIRECTORY | O_CLOEXEC), "") }
        // Use relative layer paths (`NUMBER/fs`), because many absolute paths would exceed the option size limit.
        let parent = "/" + top.pathParts.dropLast(2).joined(separator: "/") + "/"
        let folder = CStellar_open_overlay(parent, mount.options.joined(separator: ",").replacing(parent, with: ""))
        guard folder >= 0 else {
            throw StellarError(
                .failedPrecondition,
                "userns needs an overlay with metacopy, which this node cannot mount: \(Errno(rawValue: -folder))"
            )
        }
        try shift.shift(folder, "")
    }

    /// Adds the `metacopy` option, so that changing a file's owner does not copy its content (overlayfs.rst).
    static func mounts(_ root: [ContainerdMount]) -> [ContainerdMount] {
        root.map { mount in
            var mount = mount
            if mount.type == "overlay" { mount.options.append("metacopy=on") }
            return mount
        }
    }

    /// Shifts a directory's contents and then the directory itself, and closes its descriptor.
    private func shift(_ folder: Int32, _ path: String, depth: Int = 0) throws(StellarError) {
        guard folder >= 0, let stream = fdopendir(folder) else { throw failure(path) }
        defer { closedir(stream) }
        guard depth < Self.maximumDepth else { throw failure(path, ELOOP) }
        var isDone = false
        while !isDone {
            let next = Self.nextName(in: stream)
            isDone = next == nil
            let name = next ?? Array(".".utf8CString)
            let text = String(decoding: name.dropLast().map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
            var status = stat()
            guard fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) == 0 else { throw failure("\(path)/\(text)") }
            if status.st_mode & S_IFMT == S_IFDIR, text != "." {
                try shift(
                    openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
                    "\(path)/\(text)",
                    depth: depth + 1
                )
            } else if fchownat(folder, name, shifted(status.st_uid), shifted(status.st_gid), AT_SYMLINK_NOFOLLOW) != 0 {
                throw failure("\(path)/\(text)")
            }
        }
    }

    /// Returns the next name as bytes, because it need not be UTF-8.
    private static func nextName(in stream: OpaquePointer) -> [CChar]? {
        while let entry = readdir(stream), let field = entry.pointer(to: \.d_name) {
            let name = UnsafeRawPointer(field).assumingMemoryBound(to: CChar.self)
            guard strcmp(name, ".") != 0, strcmp(name, "..") != 0 else { continue }
            return Array(UnsafeBufferPointer(start: name, count: strlen(name) + 1))
        }
        return nil
    }

    private func shifted(_ id: UInt32) -> UInt32 {
        id < UserMapping.size || UserMapping.hostIDs.contains(id) ? base + id % UserMapping.size : id
    }

    private func failure(_ path: String, _ number: Int32 = errno) -> StellarError {
        StellarError(errno: number, "userns: cannot change the owner of \(path)")
    }
}
