import FoundationEssentials
import Logging
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarSystem
import StellarTransfer
import SwiftProtobuf

/// Turns an image's layers into snapshots named by their chain ids, as containerd's own clients do.
struct Unpacker: Sendable {
    let store: ContentStore
    let snapshotter: String
    /// The image's full name, for messages.
    let name: String
    /// If the image may be a mounted directory, the layer of its previous version.
    var similar: ContentDigest?

    /// The number of attempts. Other clients may be creating the same snapshot concurrently.
    private static let attempts = 5

    /// Whether the committed snapshot `key` exists. If so, adds it to the lease, because the pull that created it could
    /// still fail and remove it.
    func has(_ key: ContentDigest) async throws -> Bool {
        guard try await isThere(key) else { return false }
        guard try await store.hold(snapshot: key, of: snapshotter) else { return true }
        return try await isThere(key)
    }

    private func isThere(_ key: ContentDigest) async throws -> Bool {
        var request = ContainerdSnapshotsStatSnapshotRequest()
        request.snapshotter = snapshotter
        request.key = key.description
        do {
            let response = try await store.call(
                SnapshotsMethod.stat,
                request,
                naming: "snapshot \(key) of snapshotter \"\(snapshotter)\""
            )
            return response.info.kind == .committed
        } catch  where says(error, .notFound) {
            return false
        } catch let error as StellarError where error.code == .invalidArgument {
            throw StellarError(
                .invalidArgument,
                "containerd has no snapshotter \"\(snapshotter)\"; 'ctr plugins ls' lists the snapshotters"
            )
        }
    }

    /// Unpacks one layer on top of the layers below it.
    ///
    /// - Parameters:
    ///   - chain: the chain ids of this layer and all below it, bottom first.
    ///   - diffID: the digest of the unpacked layer in the configuration.
    ///   - starting: called unless the layer is already unpacked.
    func unpack(
        _ layer: Descriptor,
        diffID: ContentDigest,
        chain: ArraySlice<ContentDigest>,
        starting: () -> Void = {}
    ) async throws {
        guard let target = chain.last else { return }
        let parent = chain.dropLast().last
        try await store.runtime.unpacking.withLock("\(snapshotter) \(target)") {
            for _ in 0..<Self.attempts {
                try Task.checkCancellation()
                // An existing snapshot counts only if this layer is known to unpack to it. Otherwise a configuration could
                // name the layers of another app's image, and get their files.
                let exists = try await has(target)
                if exists, try await store.info(layer.digest)?.verifiedDiffID == diffID { return }
                starting()
                if try await make(target, on: parent, from: layer, diffID: diffID, evenIfItExists: exists) { return }
            }
            throw ImageError(
                .unavailable,
                "layer \(layer.digest) of image \(name): another client keeps creating and removing its snapshot"
            )
        }
    }

    /// - Returns: false if the snapshotter reports that the target exists.
    private func make(
        _ target: ContentDigest,
        on parent: ContentDigest?,
        from layer: Descriptor,
        diffID: ContentDigest,
        evenIfItExists: Bool
    ) async throws -> Bool {
        let thing = "layer \(layer.digest) of image \(name)"
        let key = Self.temporaryKey(for: target)
        let labels = evenIfItExists ? [:] : [ContentLabels.snapshotReference: target.description]
        var prepare = ContainerdSnapshotsPrepareSnapshotRequest()
        prepare.snapshotter = snapshotter
        prepare.key = key
        prepare.parent = parent?.description ?? ""
        prepare.labels = labels
        let mounts: [ContainerdMount]
        do {
            let response = try await store.call(
                SnapshotsMethod.prepare,
                prepare,
                timeout: ContainerRuntime.slowTimeout,
                naming: thing
            )
            mounts = response.mounts
        } catch  where says(error, .alreadyExists) {
            // A snapshotter that fetches layers itself (stargz) has the target already.
            return false
        }
        do {
            let isLinked: Bool = parent == nil && layer.digest == diffID ? try await link(layer, into: mounts) : false
            let applied = isLinked ? diffID.description : try await apply(layer, to: mounts, thing: thing)
            guard applied == diffID.description else {
                throw ImageError(
                    .corrupt,
                    "\(thing) is corrupt: expected diff ID \(diffID), got \(applied)"
                )
            }
            try await store.setLabels([ContentLabels.uncompressed: diffID.description], on: layer.digest)
            try await SnapshotFlush.flush(mounts, name: thing)
            var commit = ContainerdSnapshotsCommitSnapshotRequest()
            commit.snapshotter = snapshotter
            commit.name = target.description
            commit.key = key
            commit.labels = labels
            try await store.call(SnapshotsMethod.commit, commit, timeout: ContainerRuntime.slowTimeout, naming: thing)
            return true
        } catch {
            await shielded { await remove(key) }
            // Another client committed an identical snapshot first.
            if says(error, .alreadyExists) { return false }
            throw error
        }
    }

    private static func temporaryKey(for snapshot: ContentDigest) -> String {
        "extract-\(UUID().uuidString.lowercased()) \(snapshot)"
    }

    /// Unpacks a mounted directory by linking to the unchanged files of ``similar``, and verifies the layer's digest.
    ///
    /// - Returns: false if that is not possible. The snapshot is then still empty.
    private func link(_ layer: Descriptor, into mounts: [ContainerdMount]) async throws -> Bool {
        let runtime: ContainerRuntime = store.runtime
        guard snapshotter == Service.defaultSnapshotter, let similar,
            let directory = LayeredRoot(mounts: mounts)?.layers.first, try await has(similar),
            let archive = try await runtime.mappedBlob(layer.digest),
            let baseArchive = try await runtime.mappedBlob(similar),
            let baseDirectory = try await self.directory(of: similar)
        else { return false }
        return try await runtime.withFolderLayers { [name] in
            guard let base = FolderLayer(archive: baseArchive), let new = FolderLayer(archive: archive),
                ContentDigest.sha256(archive) == layer.digest
            else { return false }
            do {
                try FolderTree(layer: new, directory: directory)
                    .unpack(linkingTo: FolderTree(layer: base, directory: baseDirectory))
                return true
            } catch {
                runtime.logger.info(
                    "cannot reuse a directory's files; unpacking all of them",
                    metadata: ["image": "\(name)", "reason": "\(error)"]
                )
                for part in try Disk.names(in: directory) {
                    try FileManager.default.removeItem(atPath: "\(directory)/\(part)")
                }
                return false
            }
        }
    }

    /// The files of a committed snapshot without a parent. containerd names them only in the mounts of a child.
    private func directory(of snapshot: ContentDigest) async throws -> String? {
        var request: ContainerdSnapshotsPrepareSnapshotRequest = ContainerdSnapshotsPrepareSnapshotRequest()
        let key: String = Self.temporaryKey(for: snapshot)
        request.snapshotter = snapshotter
        request.key = key
        request.parent = snapshot.description
        let mounts: [ContainerdMount] = try await store.call(
            SnapshotsMethod.prepare,
            request,
            timeout: ContainerRuntime.slowTimeout,
            naming: "snapshot \(snapshot)"
        ).mounts
        await shielded { await remove(key) }
        return LayeredRoot(mounts: mounts)?.layers.last
    }

    private func apply(_ layer: Descriptor, to mounts: [ContainerdMount], thing: String) async throws -> String {
        var request = ContainerdDiffApplyRequest()
        request.diff = ContainerdDescriptor(layer)
        request.diff.mediaType = MediaType.unpacked(layer.mediaType)
        request.mounts = mounts
        // No deadline: a layer of many gigabytes on a slow disk takes long, and a crash of containerd ends the call.
        do {
            return try await store.call(DiffMethod.apply, request, timeout: nil, naming: thing).applied.digest
        } catch let error as StellarError where error.code == .unknown {
            // containerd passes on the errors of Go's archive/tar only as text.
            // why: containerd's text
            guard ["unexpected EOF", "invalid tar header"].contains(where: { error.message.contains($0) }) else {
                throw error
            }
            throw ImageError(.corrupt, "\(thing) is not a complete tar archive; build the image again")
        }
    }

    private func remove(_ key: String) async {
        var request = ContainerdSnapshotsRemoveSnapshotRequest()
        request.snapshotter = snapshotter
        request.key = key
        do {
            try await store.call(SnapshotsMethod.remove, request, naming: "snapshot \(key)")
        } catch  where says(error, .notFound) {
        } catch {
            store.runtime.logger.warning(
                "cannot remove a snapshot; it will be removed with its lease",
                metadata: ["reason": "\(error)"]
            )
        }
    }
}

extension ContainerdDescriptor {
    init(_ descriptor: Descriptor) {
        self.init()
        mediaType = descriptor.mediaType
        digest = descriptor.digest.description
        size = descriptor.size
    }
}
