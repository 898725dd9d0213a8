import CStellarLinux
import Glibc
import StellarCore

/// Gives files to the users of a ``UserMapping``, or back to those of the node. Blocking, and safe to repeat.
///
/// containerd before 2.0 has no mounts that map ids, so the owners on the disk change. It follows no link.
struct OwnerShift {
    /// Each level holds a descriptor and a frame.
    private static let maximumDepth = 256

    /// The id of root afterwards.
    private var base: UInt32

    /// Shifts a volume, unless its folder shows that this is done.
    static func shift(volume path: String, _ mapping: UserMapping, isMapped: Bool) throws(SpecError) {
        var status = stat()
        guard stat(path, &status) == 0, (status.st_uid &- mapping.hostID < UserMapping.size) != isMapped else { return }
        try OwnerShift(base: isMapped ? mapping.hostID : 0).shift(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), path)
    }

    /// Shifts the root file system of a container. From then on it needs ``mounts(_:)``.
    static func shift(root: [ContainerdMount], _ mapping: UserMapping) throws(SpecError) {
        guard let layers = LayeredRoot(mounts: root)?.layers, let top = layers.first, let mount = mounts(root).first
        else {
            throw SpecError(description: "userns needs the snapshotter overlayfs or native")
        }
        let shift = OwnerShift(base: mapping.hostID)
        guard mount.type == "overlay" else { return try shift.shift(open(top, O_RDONLY | O_DIRECTORY | O_CLOEXEC), "") }
        // Layers are `…/snapshots/NUMBER/fs`; the whole paths of many would be too long.
        let parent = "/" + top.pathParts.dropLast(2).joined(separator: "/") + "/"
        let folder = CStellar_open_overlay(parent, mount.options.joined(separator: ",").replacing(parent, with: ""))
        guard folder >= 0 else {
            throw SpecError(
                description:
                    "userns needs an overlay with metacopy, which this node cannot mount: \(String(cString: strerror(-folder)))"
            )
        }
        try shift.shift(folder, "")
    }

    /// With `metacopy`, a new owner does not copy the content of a file (overlayfs.rst).
    static func mounts(_ root: [ContainerdMount]) -> [ContainerdMount] {
        root.map { mount in
            var mount = mount
            if mount.type == "overlay" { mount.options.append("metacopy=on") }
            return mount
        }
    }

    /// Closes the folder, which changes after its content.
    private func shift(_ folder: Int32, _ path: String, depth: Int = 0) throws(SpecError) {
        guard folder >= 0, let stream = fdopendir(folder) else { throw failure(path) }
        defer { closedir(stream) }
        guard depth < Self.maximumDepth else { throw failure(path, ELOOP) }
        for name in Self.names(in: stream) + [Array(".".utf8CString)] {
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

    /// As bytes: a name need not be UTF-8.
    private static func names(in stream: OpaquePointer) -> [[CChar]] {
        var names: [[CChar]] = []
        while let entry = readdir(stream), let field = entry.pointer(to: \.d_name) {
            let name = UnsafeRawPointer(field).assumingMemoryBound(to: CChar.self)
            guard strcmp(name, ".") != 0, strcmp(name, "..") != 0 else { continue }
            names.append(Array(UnsafeBufferPointer(start: name, count: strlen(name) + 1)))
        }
        return names
    }

    private func shifted(_ id: UInt32) -> UInt32 {
        id < UserMapping.size || UserMapping.hostIDs.contains(id) ? base + id % UserMapping.size : id
    }

    private func failure(_ path: String, _ number: Int32 = errno) -> SpecError {
        SpecError(description: "userns: cannot change the owner of \(path): \(String(cString: strerror(number)))")
    }
}
