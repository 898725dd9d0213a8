import FoundationEssentials
import StellarAPI
import StellarAgent
import StellarCore
import StellarState
import StellarSystem
import SwiftProtobuf

extension BackupContext {
    /// The kind of a `PeerBackupTask` that asks ``canCoordinate()``. It needs no location.
    static let fitnessQuery = "CanCoordinate"
    /// A node that takes longer to answer is passed over.
    private static let fitnessLimit = Duration.seconds(10)

    /// With a full disk, restic cannot run, and the store misses new apps.
    func canCoordinate() async -> Bool { await reconciler.runner.files.shortage() == nil }

    /// The first node in rendezvous order that says that it can coordinate, or else this one.
    ///
    /// Version 0.4.0 does not answer, so it never gets a request of which it would ignore a part. Such a node may still run the
    /// schedule by itself; see `BackupStatus.needsRepeat(since:)`.
    func coordinator() async -> String {
        let query = PeerBackupTask.with { $0.kind = Self.fitnessQuery }
        for node in await cluster.nodes().ranked(for: "backups") {
            let isFit = try? await clock.withTimeout(Self.fitnessLimit) { () -> Bool in
                if node.isSelf { return await canCoordinate() }
                return try JSONDecoder().decode(Bool.self, from: await cluster.perform(query, on: node.id) { _ in })
            }
            if isFit == true { return node.id }
        }
        return own
    }
}
