import FoundationEssentials
import Logging
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarSystem
import SwiftProtobuf

/// Turns an image's layers into snapshots named by their chain ids, as containerd's own clients do.
struct Unpacker: Sendable {
    let store: ContentStore
    let snapshotter: String
    /// The image's full name, for messages.
    let name: String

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
        let key = "extract-\(UUID().uuidString.lowercased()) \(target)"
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
            let applied = try await apply(layer, to: mounts, thing: thing)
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
