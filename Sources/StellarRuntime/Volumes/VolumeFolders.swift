import CStellarLinux
import FoundationEssentials
import Glibc
package import NIOCore
package import StellarCore
import StellarSystem
import Synchronization

/// The folders of a node's volumes: `<directory>/<app>.<service>.<replica>.<volume>`.
///
/// Only the replica itself writes to its volumes, and it does not run while they are made or replaced.
package struct VolumeFolders: Sendable {
    package var directory: String

    package init(directory: String) {
        self.directory = directory
    }

    /// Begins the name of a folder that is not complete yet, or is to be removed. No volume has a dot there.
    private static let unfinished = ".unfinished-"
    /// Those of this process, so that others are known to be from before a crash.
    private static let own = "\(unfinished)\(UInt64.random(in: 0 ... .max))-"
    private static let count = Atomic(0)
    /// The most volumes that an image may declare. Real ones have a few.
    private static let maximumImageVolumes = 32

    package func path(_ id: VolumeID) -> String { "\(directory)/\(id)" }

    /// The volumes that there are, in order.
    package func ids() throws(SpecError) -> [VolumeID] {
        try Self.names(in: directory).compactMap { VolumeID($0) }.sorted()
    }

    /// The names in a folder; none where there is no such folder.
    static func names(in folder: String) throws(SpecError) -> [String] {
        guard access(folder, F_OK) == 0 || errno != ENOENT else { return [] }
        do {
            return try FileManager.default.contentsOfDirectory(atPath: folder)
        } catch {
            throw SpecError(description: "cannot read \(folder): \(error)")
        }
    }

    /// An empty folder for a new volume. ``finish(_:_:)`` puts it in its place.
    package func begin() throws(SpecError) -> String {
        let path = unfinishedPath
        guard mkdir(directory, 0o700) == 0 || errno == EEXIST else { throw Self.failure("make", directory) }
        // Programs in containers can make files that give their users root's rights.
        guard chmod(directory, 0o700) == 0 else { throw Self.failure("protect", directory) }
        guard mkdir(path, 0o755) == 0 else { throw Self.failure("make", path) }
        return path
    }

    /// An empty folder for a volume that no replica has used: at its first use it gets what the image has in its place.
    package func beginBlank() throws(SpecError) -> String {
        let path = try begin()
        let time = timespec(tv_sec: Self.blankTime, tv_nsec: 0)
        guard utimensat(AT_FDCWD, path, [time, time], 0) == 0 else { throw Self.failure("mark", path) }
        return path
    }

    /// A blank volume says that it was last changed at this time, in 1970. The first file in it ends that.
    private static let blankTime = 86_400

    private func isBlank(_ id: VolumeID) -> Bool {
        var status = stat()
        return lstat(path(id), &status) == 0 && status.st_mtim.tv_sec == Self.blankTime
    }

    private var unfinishedPath: String {
        "\(directory)/\(Self.own)\(Self.count.add(1, ordering: .relaxed).newValue)"
    }

    /// Makes a folder the content of a volume, in one step. It is on the disk before, and the step itself when this returns.
    ///
    /// - Returns: the folder with the earlier content, which is to be removed; nil without one.
    package func finish(_ new: String, _ id: VolumeID) throws(SpecError) -> String? {
        try flush(new)
        let old = try exchange(new, id)
        do {
            try flush(directory)
        } catch {
            // The caller removes the new content, whichever step failed.
            if old == nil { rename(path(id), new) } else { _ = try exchange(new, id) }
            throw error
        }
        return old
    }

    private func flush(_ folder: String) throws(SpecError) {
        errno = -CStellar_flush(folder)
        guard errno == 0 else { throw Self.failure("write", folder) }
    }

    private func exchange(_ new: String, _ id: VolumeID) throws(SpecError) -> String? {
        guard access(path(id), F_OK) == 0 else {
            guard rename(new, path(id)) == 0 else { throw Self.failure("make", path(id)) }
            return nil
        }
        errno = -CStellar_exchange(new, path(id))
        guard errno == 0 else { throw Self.failure("replace", path(id)) }
        return new
    }

    /// Removes a volume, if it is there. It is gone at once for everyone else.
    package func remove(_ id: VolumeID) async throws {
        let doomed = unfinishedPath
        guard rename(path(id), doomed) == 0 else {
            guard errno == ENOENT else { throw Self.failure("remove", path(id)) }
            return
        }
        try await remove([doomed])
    }

    /// Removes what earlier processes left unfinished.
    package func removeUnfinished() async throws {
        let left = try Self.names(in: directory).filter { $0.hasPrefix(Self.unfinished) && !$0.hasPrefix(Self.own) }
        try await remove(left.map { "\(directory)/\($0)" })
    }

    /// Removes folders with everything in them, however deep programs have made them, also where the caller goes away.
    package func remove(_ folders: [String]) async throws {
        guard !folders.isEmpty else { return }
        let end = try await Task { try await HostProgram.run("rm", ["-rf", "--one-file-system", "--"] + folders) }.value
        guard end.status == 0 else { throw SpecError(description: "cannot remove a volume: \(end.reason)") }
    }

    /// Reads a volume as a tar archive.
    ///
    /// - Parameter body: gets the bytes, which wait for it.
    /// - Throws: ``VolumeArchive/Failure``, also where the volume was removed or replaced meanwhile: tar does not notice.
    package func pack(_ id: VolumeID, _ body: (ByteBuffer) async throws -> Void) async throws {
        // While it is open, no other folder gets its number.
        let folder = open(path(id), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard folder >= 0 else { throw Self.failure("read", path(id)) }
        defer { close(folder) }
        try await VolumeArchive.pack(path(id), body)
        var (read, present) = (stat(), stat())
        guard fstat(folder, &read) == 0, stat(path(id), &present) == 0, read.st_ino == present.st_ino else {
            throw VolumeArchive.Failure(description: "volume \(id) was removed or replaced while it was read")
        }
    }

    /// How much of the disk a volume has, in bytes.
    package func size(_ id: VolumeID) async throws -> UInt64 {
        let end = try await HostProgram.run("du", ["-s", "--block-size=1", "--", path(id)])
        guard let size = end.output.split(separator: "\t").first.flatMap({ UInt64($0) }) else {
            throw SpecError(description: "cannot measure \(id): \(end.reason)")
        }
        return size
    }

    /// The mount of a volume for another container than its replica's; nil where the replica has not used it yet, or where a link is
    /// in its path.
    package func mount(_ volume: Volume, of replica: ContainerID) -> StellarCore.Mount? {
        var path = path(VolumeID(replica: replica, name: volume.name))
        for part in [""] + volume.subpath.pathParts.map({ "/\($0)" }) {
            path += part
            guard Self.isFolder(path) else { return nil }
        }
        return Mount(source: path, destination: volume.destination, options: volume.readOnly ? ["ro"] : [])
    }

    private static func isFolder(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
    }

    // MARK: For a container

    /// The mounts of a replica's volumes, and of the folders that its image declares as volumes and no mount covers. Those that are
    /// missing are made, with what the image has in their place.
    func mounts(
        of service: Service,
        _ replica: ContainerID,
        image: ImageConfiguration,
        root: LayeredRoot?,
        owner: ImageUser
    ) throws(SpecError) -> [StellarCore.Mount] {
        let covered = service.mounts.map(\.destination) + service.volumes.map(\.destination)
        let declared = image.volumes.filter { folder in
            folder.isAbsolutePath && !folder.pathParts.contains("..") && !folder.pathParts.isEmpty
                && !folder.isKernelPath && !covered.contains { folder.pathParts.starts(with: $0.pathParts) }
        }
        guard declared.count <= Self.maximumImageVolumes else {
            throw SpecError(
                description: "image \(service.image) declares \(declared.count) volumes; the limit is "
                    + "\(Self.maximumImageVolumes)"
            )
        }
        var mounts: [StellarCore.Mount] = []
        for folder in declared {
            let id = VolumeID(replica: replica, imageFolder: folder)
            try make(id, for: folder, root, owner)
            mounts.append(Mount(source: path(id), destination: folder, options: ["rbind", "rprivate"]))
        }
        for volume in service.volumes {
            let id = VolumeID(replica: replica, name: volume.name)
            if volume.subpath.isEmpty {
                try takeOver(VolumeID(replica: replica, imageFolder: volume.destination), as: id)
            }
            try make(id, for: volume.subpath.isEmpty ? volume.destination : nil, root, owner)
            let access = volume.readOnly ? "ro" : "rw"
            let source = try subfolder(volume.subpath, of: id, owner)
            mounts.append(
                Mount(source: source, destination: volume.destination, options: ["rbind", "rprivate", access])
            )
        }
        mounts = try withoutLinks(mounts)
        for mount in mounts {
            try OwnerShift.shift(
                volume: mount.source,
                UserMapping(container: "\(replica)"),
                isMapped: service.userNamespace == .auto
            )
        }
        return mounts
    }

    /// The mounts by the folders' own names, and not by those that ``takeOver(_:as:)`` leaves.
    ///
    /// - Throws: where one is in another: the container could put a link there, which runc would follow at its next start.
    private func withoutLinks(_ mounts: [StellarCore.Mount]) throws(SpecError) -> [StellarCore.Mount] {
        var mounts = mounts
        for index in mounts.indices where mounts[index].source.pathParts.count == directory.pathParts.count + 1 {
            guard let name = try? FileManager.default.destinationOfSymbolicLink(atPath: mounts[index].source) else {
                continue
            }
            mounts[index].source = name.isAbsolutePath ? name : "\(directory)/\(name)"
        }
        for outer in mounts {
            guard let inner = mounts.first(where: { $0.source.isPath(below: outer.source) }) else { continue }
            throw SpecError(
                description: "\(outer.destination) has the whole volume, of which \(inner.destination) has a folder; "
                    + "give \(outer.destination) a volume of its own"
            )
        }
        return mounts
    }

    /// The image's own volume had the data until the app file gave it a name. Both names lead to it, as a rollout may go back.
    private func takeOver(_ old: VolumeID, as new: VolumeID) throws(SpecError) {
        guard access(path(new), F_OK) != 0, Self.isFolder(path(old)) else { return }
        guard rename(path(old), path(new)) == 0 else { throw Self.failure("rename", path(old)) }
        guard symlink("\(new)", path(old)) == 0 else { throw Self.failure("link", path(old)) }
    }

    /// Makes a volume that is missing or blank.
    ///
    /// - Parameter folder: the image's, whose content and attributes it gets; nil for an empty one.
    private func make(
        _ id: VolumeID,
        for folder: String?,
        _ root: LayeredRoot?,
        _ owner: ImageUser
    ) throws(SpecError) {
        if isBlank(id) { rmdir(path(id)) }
        guard access(path(id), F_OK) != 0 else { return }
        // A link to a volume that was deleted.
        unlink(path(id))
        let new = try begin()
        do throws(SpecError) {
            let isFilled: Bool
            if let folder, let root { isFilled = try root.copy(folder, to: new) } else { isFilled = false }
            if !isFilled, chown(new, owner.uid, owner.gid) != 0 { throw Self.failure("set the owner of", new) }
            _ = try finish(new, id)
        } catch {
            try? FileManager.default.removeItem(atPath: new)
            throw SpecError(description: "volume \(id): \(error)")
        }
    }

    /// The path of a folder in a volume. No part of it is a link, which would lead out of the volume.
    private func subfolder(_ subpath: String, of id: VolumeID, _ owner: ImageUser) throws(SpecError) -> String {
        var path = path(id)
        var folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer { close(folder) }
        for part in subpath.pathParts {
            path += "/\(part)"
            let isNew = mkdirat(folder, part, 0o755) == 0
            let next = openat(folder, part, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
            guard next >= 0 else { throw SpecError(description: "volume \(id): \(subpath) is no folder in it") }
            close(Swift.exchange(&folder, with: next))
            if isNew, fchown(folder, owner.uid, owner.gid) != 0 { throw Self.failure("set the owner of", path) }
        }
        return path
    }

    private static func failure(_ action: String, _ path: String) -> SpecError {
        SpecError(description: "cannot \(action) \(path): \(String(cString: strerror(errno)))")
    }
}
