import FoundationEssentials
import Logging
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

/// A container snapshot that Stellar created.
package struct OwnedSnapshot: Sendable, Hashable {
    package var snapshotter: String
    package var key: String
    /// The ID of the snapshot's container.
    package var container: String
}

extension ContainerRuntime {
    /// The label that holds a snapshot's container ID. Used to find snapshots left behind by a crash.
    static let containerLabel = "stellar.io/container"
    /// Keeps the snapshot from the garbage collector before a container record refers to it. A lease would need two
    /// more calls; the value is ignored.
    private static let rootLabel = "containerd.io/gc.root"

    /// Creates a container's writable snapshot on top of an image. Idempotent, but replaces an existing snapshot that
    /// has a different parent.
    ///
    /// - Parameter parent: The image's chain ID, or empty for no layers.
    /// - Parameter container: The ID of the container, if that is not the snapshot's key.
    /// - Returns: The snapshot's mounts.
    func prepareSnapshot(
        _ id: String,
        of container: String? = nil,
        on parent: String,
        snapshotter: String,
        image: String
    ) async throws
        -> [ContainerdMount]
    {
        var request = ContainerdSnapshotsPrepareSnapshotRequest()
        request.snapshotter = snapshotter
        request.key = id
        request.parent = parent
        request.labels = [Self.containerLabel: container ?? id, Self.rootLabel: "stellar"]
        do {
            return try await prepare(request)
        } catch  where says(error, .alreadyExists) {
            if try await snapshotParent(id, snapshotter: snapshotter) == parent {
                return try await mounts(of: id, snapshotter: snapshotter)
            }
            try await removeSnapshot(id, snapshotter: snapshotter)
            return try await prepare(request)
        } catch  where says(error, .notFound) {
            throw StellarError(
                .failedPrecondition,
                "image \"\(image)\" is not unpacked for snapshotter \"\(snapshotter)\": pull it with this snapshotter"
            )
        } catch  where says(error, .invalidArgument) {
            throw StellarError(
                .invalidArgument,
                "containerd has no snapshotter \"\(snapshotter)\"; `ctr plugins ls` lists its snapshotters"
            )
        }
    }

    private func prepare(_ request: ContainerdSnapshotsPrepareSnapshotRequest) async throws -> [ContainerdMount] {
        let response = try await call(
            SnapshotsMethod.prepare,
            request,
            timeout: Self.slowTimeout,
            naming: "snapshot \"\(request.key)\""
        )
        return response.mounts
    }

    private func snapshotParent(_ id: String, snapshotter: String) async throws -> String {
        var request = ContainerdSnapshotsStatSnapshotRequest()
        request.snapshotter = snapshotter
        request.key = id
        return try await call(SnapshotsMethod.stat, request, naming: "snapshot \"\(id)\"").info.parent
    }

    /// The mounts of a container's root file system.
    func mounts(of key: String, snapshotter: String) async throws -> [ContainerdMount] {
        var request = ContainerdSnapshotsMountsRequest()
        request.snapshotter = snapshotter
        request.key = key
        return try await call(SnapshotsMethod.mounts, request, naming: "snapshot \"\(key)\"").mounts
    }

    /// Measures a container's writable layer.
    package func diskUsage(of snapshot: OwnedSnapshot) async throws -> (bytes: UInt64, inodes: UInt64) {
        var request = ContainerdSnapshotsUsageRequest()
        request.snapshotter = snapshot.snapshotter
        request.key = snapshot.key
        let response = try await call(
            SnapshotsMethod.usage,
            request,
            timeout: Self.slowTimeout,
            naming: "snapshot \"\(snapshot.key)\""
        )
        return (UInt64(clamping: response.size), UInt64(clamping: response.inodes))
    }

    /// Removes a snapshot. Succeeds if the snapshot or snapshotter does not exist.
    func removeSnapshot(_ key: String, snapshotter: String) async throws {
        var request = ContainerdSnapshotsRemoveSnapshotRequest()
        request.snapshotter = snapshotter
        request.key = key
        do {
            try await call(SnapshotsMethod.remove, request, timeout: Self.slowTimeout, naming: "snapshot \"\(key)\"")
        } catch  where says(error, .notFound) || says(error, .invalidArgument) {
            logger.trace("no snapshot to remove", metadata: ["key": "\(key)", "snapshotter": "\(snapshotter)"])
        }
    }

    /// Returns the snapshots that Stellar created, across all snapshotters.
    package func ownedSnapshots() async throws -> [OwnedSnapshot] {
        var owned: [OwnedSnapshot] = []
        for snapshotter in try await snapshotters() {
            var request = ContainerdSnapshotsListSnapshotsRequest()
            request.snapshotter = snapshotter
            request.filters = ["labels.\"\(Self.containerLabel)\""]
            do {
                owned += try await client.serverStreaming(
                    SnapshotsMethod.list,
                    request,
                    returning: ContainerdSnapshotsListSnapshotsResponse.self,
                    options: options(timeout: Self.slowTimeout)
                ) { responses in
                    var found: [OwnedSnapshot] = []
                    for try await response in responses {
                        for info in response.info {
                            guard let container = info.labels[Self.containerLabel] else { continue }
                            found.append(
                                OwnedSnapshot(snapshotter: snapshotter, key: info.name, container: container)
                            )
                        }
                    }
                    return found
                }
            } catch {
                throw explained(error, about: "snapshots of \"\(snapshotter)\"")
            }
        }
        return owned.sorted { ($0.snapshotter, $0.key) < ($1.snapshotter, $1.key) }
    }

    private func snapshotters() async throws -> [String] {
        try await plugins(filter: "type==io.containerd.snapshotter.v1").filter { !$0.hasInitErr }.map(\.id)
    }

    /// The plugins of containerd that match a filter, including those that failed to load.
    func plugins(filter: String) async throws -> [ContainerdIntrospectionPlugin] {
        var request = ContainerdIntrospectionPluginsRequest()
        request.filters = [filter]
        return try await call(IntrospectionMethod.plugins, request, naming: "plugins").plugins
    }
}
