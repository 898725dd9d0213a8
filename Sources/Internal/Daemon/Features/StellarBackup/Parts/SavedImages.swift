import StellarCore
import StellarHost
import StellarPeers
import StellarPlanning
import StellarRuntime
import StellarState
import StellarSystem

/// The pushed images that one node backed up. The snapshot has one file with their blobs, one after another.
///
/// A blob that several images share is in the file once. restic splits files by content, so a new blob does not make it store
/// the others again.
package struct SavedImages: Sendable, Codable {
    struct Image: Sendable, Codable {
        var mediaType: String
        /// Indexes into ``SavedImages/blobs``, starting with the manifest or index that the image's name refers to.
        var blobs: [Int]
    }

    struct Blob: Sendable, Hashable, Codable {
        var digest: ContentDigest
        var size: Int64
    }

    static let file = "images"

    var snapshot: String
    var size: UInt64
    /// In the order of the file.
    var blobs: [Blob] = []
    /// By name, with tag and digest.
    var images: [String: Image] = [:]

    func blobs(of image: String) -> [Blob] {
        (images[image]?.blobs ?? []).filter(blobs.indices.contains).map { blobs[$0] }
    }
}

/// Backs up those of the images that this node has. The result is empty if it has none.
struct SaveImages: BackupTask {
    static let kind = "SaveImages"

    var backup: String
    var images: [String]

    func run(in session: BackupSession) async throws -> [SavedImages] {
        let wanted = images.compactMap { ImageReference($0) }.filter(\.isPushed)
        return try await session.context.images.save(wanted, backup: backup, in: session)
    }
}

extension ClusterState {
    /// The pushed images that the apps need in order to run.
    var neededImages: ImageUsage {
        var usage = ImageUsage()
        for spec in desiredApps.flatMap(\.releases).flatMap(\.specs) { usage.add(spec) }
        return usage
    }

    /// The pushed images that a tag or an earlier revision of an app refers to.
    fileprivate var retainedImages: [ImageReference] {
        let history = rows(in: Tables.history).flatMap { $0.value.release.pinned.services }
        return history.flatMap(\.requiredImages).compactMap { ImageReference($0) }.filter {
            $0.isPushed && $0.digest != nil
        }
            + rows(in: Tables.pushedImages).compactMap { ImageReference($0.key)?.pinned(to: $0.value.digest) }
    }
}

extension BackupSession {
    /// Backs up the pushed images, from whichever nodes have them.
    func saveImages(
        of state: ClusterState,
        only app: String? = nil,
        backup: String
    ) async -> (saved: [SavedImages], failures: [BackupFailure]) {
        let needed = state.neededImages
        var missing = Set(needed.pushed + state.retainedImages).sorted { $0.description < $1.description }
        if let app { missing.removeAll { !needed.users(of: $0).contains(app) } }
        var saved: [SavedImages] = []
        var problems: [String] = []
        if !missing.isEmpty { try? await context.waitWhileInDoubt { _ in true } }
        // A fixed order gives each node the same file as in the last backup.
        for node in await context.cluster.nodes().sorted(by: { $0.id < $1.id }) where node.belongs && !missing.isEmpty {
            guard node.isSelf || node.isReachable else {
                problems.append(node.standing)
                continue
            }
            do {
                saved += try await perform(SaveImages(backup: backup, images: missing.map(\.description)), on: node.id)
                missing.removeAll { saved.last?.images[$0.description] != nil }
            } catch {
                problems.append("\(node.id): \(StellarError(of: error).message)")
            }
        }
        // An unused image that no node has is already lost, and must not keep every backup from completing.
        if problems.isEmpty { missing.removeAll { needed.users(of: $0).isEmpty } }
        guard let first = missing.first else { return (saved, []) }
        let images = "\(first.unpinned)" + (missing.count > 1 ? " and \(missing.count - 1) more" : "")
        let cause = problems.isEmpty ? "no node has it; push it again" : problems.joined(separator: "; ")
        let apps = Set(missing.flatMap(needed.users)).sorted()
        return (
            saved,
            [
                BackupFailure(
                    apps: apps,
                    parts: missing.map { "image \($0.unpinned)" },
                    reason: "cannot back up the image \(images): \(cause)"
                )
            ]
        )
    }
}
