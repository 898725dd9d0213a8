import Glibc
package import StellarCore
import StellarSystem

/// A container's private copy of a file or directory, which is written on the node and bind-mounted.
package struct ContainerFile: Sendable, Hashable {
    /// The destination, owner and permissions. Its content is not used.
    package var settings: ServiceFile
    package var tree: FileTree
    /// The path of the copy. Only root may have access to its parent, and no container may mount the parent.
    package var path: String

    package init(_ settings: ServiceFile, tree: FileTree, path: String) {
        self.settings = settings
        self.tree = tree
        self.path = path
    }

    var mount: StellarCore.Mount {
        Mount(
            source: path,
            destination: settings.destination,
            options: ["rbind", "rprivate", "nodev", settings.readOnly ? "ro" : "rw"]
        )
    }

    /// Deletes copies, or directories of copies, along with whatever a container has put into them.
    package static func remove(_ paths: [String]) async throws {
        try await Sandbox.remove(paths.filter { access($0, F_OK) == 0 }, describedAs: "the container's files")
    }

    /// Writes the copy and flushes it to disk. ``path`` must not exist. Blocking.
    ///
    /// - Parameters:
    ///   - user: The default owner, with the ids that it has in the container.
    ///   - mapping: The container's user namespace, if it has one.
    ///   - others: The container's other mounts. If this copy is read-only, their mount points are created in it,
    ///     because runc cannot create them later.
    package func write(user: ImageUser, mapping: UserMapping?, others: [StellarCore.Mount] = []) throws(StellarError) {
        var owner = user
        owner.uid = settings.uid ?? user.uid
        owner.gid = settings.gid ?? user.gid
        var tree = tree
        for other in others where settings.readOnly && other.destination.isPath(below: settings.destination) {
            var status = stat()
            let isFile = other.type == "bind" && stat(other.source, &status) == 0 && status.st_mode & S_IFMT != S_IFDIR
            let names = other.destination.pathParts.dropFirst(settings.destination.pathParts.count)
            tree.addMountPoint(at: names, isFile: isFile)
        }
        let parent = "/" + path.pathParts.dropLast().joined(separator: "/")
        guard mkdir(parent, 0o700) == 0 || errno == EEXIST else { throw failure(parent) }
        try write(tree, to: path, owner: owner.onNode(mapping))
    }

    private func write(_ tree: FileTree, to path: String, owner: ImageUser) throws(StellarError) {
        var descriptor: Int32 = -1
        defer { close(descriptor) }
        let permissions: UInt16
        switch tree {
        case .link(let target):
            guard symlink(target, path) == 0, lchown(path, owner.uid, owner.gid) == 0 else { throw failure(path) }
            return
        case .file(let mode, let bytes):
            permissions = settings.mode ?? mode
            descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            guard descriptor >= 0 else { throw failure(path) }
            var rest = bytes[...]
            while !rest.isEmpty {
                let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
                guard count > 0 else { throw failure(path) }
                rest = rest.dropFirst(count)
            }
        case .directory(let mode, let entries):
            permissions = mode
            guard mkdir(path, 0o700) == 0 else { throw failure(path) }
            for entry in entries { try write(entry.tree, to: "\(path)/\(entry.name)", owner: owner) }
            descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        }
        guard fchown(descriptor, owner.uid, owner.gid) == 0, fchmod(descriptor, mode_t(permissions)) == 0,
            fsync(descriptor) == 0
        else { throw failure(path) }
    }

    private func failure(_ path: String) -> StellarError {
        StellarError(errno: errno, "file \(settings.destination): cannot write \(path)")
    }
}

extension FileTree {
    /// Adds an empty file or directory, unless the path exists.
    fileprivate mutating func addMountPoint(at names: ArraySlice<String>, isFile: Bool) {
        guard let name = names.first, name != "..", case .directory(let mode, var entries) = self else { return }
        let index = entries.firstIndex { $0.name == name } ?? entries.count
        if index == entries.count {
            let empty: FileTree =
                isFile && names.count == 1 ? .file(mode: 0o644, bytes: []) : .directory(mode: 0o755, entries: [])
            entries.append(Entry(name: name, tree: empty))
        }
        entries[index].tree.addMountPoint(at: names.dropFirst(), isFile: isFile)
        self = .directory(mode: mode, entries: entries)
    }
}
