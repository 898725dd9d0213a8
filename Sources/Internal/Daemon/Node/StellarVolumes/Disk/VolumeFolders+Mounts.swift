import FoundationEssentials
import Glibc
package import StellarCore
package import StellarRuntime
import StellarSystem

/// Mounting volumes in containers.
///
/// runc follows links in the source of a mount. So no part of a subpath may be a link, and no container may mount a directory
/// above one that is mounted too: it could replace the lower one with a link to the host's files.
extension VolumeFolders: VolumeMounter {
    /// Whether a container mounts one of these volumes, or a directory in one.
    package func isAnyMounted(of ids: [VolumeID], in container: ContainerInfo) -> Bool {
        sources(of: container).contains { source in
            source == directory || ids.contains { source.isPath(below: home($0)) }
        }
    }

    /// Prepares a service's volumes and returns their mounts. Blank volumes are filled from their seed or the image. Blocking.
    ///
    /// - Parameter others: the node's other containers. List them before this call, because one may create a link and exit.
    /// - Throws: if a volume's directory is missing. It is never created here.
    package func mounts(
        of service: Service,
        replica: ContainerID,
        root: LayeredRoot?,
        owner: ImageUser,
        others: [ContainerInfo]
    ) throws(StellarError) -> [StellarCore.Mount] {
        let mounts = service.volumes.map { volume in
            Mount(
                source: ([data(volume.id(for: replica))] + volume.subpath.pathParts).joined(separator: "/"),
                destination: volume.destination,
                options: ["rbind", "rprivate", volume.readOnly ? "ro" : "rw"]
            )
        }
        try checkNesting(of: mounts, others: others)
        for volume in service.volumes {
            let id = volume.id(for: replica)
            guard Self.isDirectory(data(id)) else {
                throw StellarError(
                    .failedPrecondition,
                    "the data of volume \(id) is missing: \(data(id)) is not a directory"
                )
            }
            guard try isBlank(id) else { continue }
            let usesImage = volume.subpath.isEmpty && volume.source.isEmpty && volume.copiesImage
            try fill(id, from: usesImage ? root : nil, at: volume.destination, owner: owner)
            if !volume.seed.isEmpty { try SeedStore(of: id, in: self).apply(volume.seed, containers: others) }
        }
        // A seed can contain links, so check the subpaths only now.
        for (volume, mount) in zip(service.volumes, mounts) {
            let id = volume.id(for: replica)
            if volume.isFile {
                try checkFile(volume, at: mount.source)
            } else {
                try createSubpath(volume.subpath, in: id, owner: owner)
            }
            try OwnerShift.shift(
                volume: volume.isFile ? data(id) : mount.source,
                UserMapping(container: "\(replica)"),
                isMapped: service.userNamespace == .auto
            )
        }
        return mounts
    }

    private func checkNesting(of mounts: [StellarCore.Mount], others: [ContainerInfo]) throws(StellarError) {
        for outer in mounts {
            guard let inner = mounts.first(where: { $0.source.isPath(below: outer.source) }) else { continue }
            throw StellarError(
                .failedPrecondition,
                "the directory mounted at \(inner.destination) is inside the one mounted at "
                    + "\(outer.destination); give \(outer.destination) its own volume or subpath"
            )
        }
        for other in others {
            for source in sources(of: other) where source == directory || source.isPath(below: directory) {
                let nested = mounts.first { source.isPath(below: $0.source) || $0.source.isPath(below: source) }
                guard let nested else { continue }
                throw StellarError(
                    .failedPrecondition,
                    "cannot mount \(nested.destination) while \(other.id) uses the same volume with another "
                        + "subpath, because one directory is inside the other"
                )
            }
        }
    }

    /// Replaces a blank volume's data with the files that the image has at `path`, in one step.
    private func fill(_ id: VolumeID, from root: LayeredRoot?, at path: String, owner: ImageUser) throws(StellarError) {
        let token = Self.localToken()
        defer { try? FileManager.default.removeItem(atPath: "\(staging)/\(token)") }
        do throws(StellarError) {
            let new = try stage(id, token: token)
            if try root?.copy(path, to: new) != true, chown(new, owner.uid, owner.gid) != 0 {
                throw Disk.failure("set the owner of", new)
            }
            try Self.flush(new)
            // This fails unless the old directory is still empty.
            guard rename(new, data(id)) == 0 else { throw Disk.failure("replace", data(id)) }
            try Self.flush(directory)
        } catch {
            throw StellarError(error.code, "volume \(id): \(error)")
        }
    }

    private func checkFile(_ volume: Volume, at path: String) throws(StellarError) {
        var status = stat()
        guard !volume.subpath.hasSlash, lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            throw StellarError(
                .failedPrecondition,
                "volume \(volume.name) has no file \(volume.subpath); to upload it, run \(Remedy("deploy"))"
            )
        }
    }

    /// Creates the missing directories of a subpath, without following links.
    private func createSubpath(_ subpath: String, in id: VolumeID, owner: ImageUser) throws(StellarError) {
        var folder = open(data(id), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer { close(folder) }
        for part in subpath.pathParts {
            let isNew = mkdirat(folder, part, 0o755) == 0
            let next = openat(folder, part, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
            guard next >= 0 else {
                throw StellarError(.failedPrecondition, "volume \(id): \(subpath) is not a directory")
            }
            close(Swift.exchange(&folder, with: next))
            if isNew, fchown(folder, owner.uid, owner.gid) != 0 {
                throw Disk.failure("set the owner of", "\(data(id))/\(subpath)")
            }
        }
    }

    private struct Specification: Decodable {
        struct Mount: Decodable {
            var source: String?
            var options: [String]?
        }

        var mounts: [Mount]
    }

    /// The host paths that a container mounts. If its spec cannot be read, it is assumed to mount all volumes.
    func sources(of container: ContainerInfo) -> [String] {
        let data = Data(container.specification.value)
        guard let read = try? JSONDecoder().decode(Specification.self, from: data) else { return [directory] }
        return read.mounts.compactMap(\.source)
    }

    /// The host paths outside the data directory that a container mounts with write access.
    func writableSources(of container: ContainerInfo) -> [String] {
        let read: Specification? = try? JSONDecoder().decode(
            Specification.self,
            from: Data(container.specification.value)
        )
        return (read?.mounts ?? []).compactMap { mount in
            guard let source = mount.source, source.isAbsolutePath,
                !source.isPath(atOrBelow: Disk.parent(of: directory)),
                !StellarCore.Mount(source: source, destination: "", options: mount.options ?? []).isReadOnly
            else { return nil }
            return source
        }
    }
}
