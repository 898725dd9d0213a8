package import FoundationEssentials
package import StellarAPI
package import StellarCore
package import StellarGossip
package import StellarPeers
package import StellarState
package import StellarStore
package import StellarSystem
import SwiftProtobuf

/// The cluster, as backups and restores see it.
package protocol BackupCluster: Sendable {
    var own: Node { get }
    var store: ReplicatedStore { get }
    var clock: HostClock { get }

    /// All nodes that gossip knows, this one first.
    func nodes() async -> [NodeView]
    /// The gossip keys, starting with the primary one.
    func gossipKeys() async -> [GossipKey]
    /// Calls ``BackupContext/perform(_:by:report:)`` on another node.
    func perform(
        _ task: PeerBackupTask,
        on node: String,
        by requester: Requester,
        report: @escaping BackupReporter
    ) async throws -> Data
}

extension ClusterOperations: BackupCluster {
    package func gossipKeys() async -> [GossipKey] { await keyring.keys }

    package func perform(
        _ task: PeerBackupTask,
        on node: String,
        by requester: Requester,
        report: @escaping BackupReporter
    ) async throws -> Data {
        var result = Data()
        try await client(of: node, for: requester).peerBackups.perform(task) { event in
            if event.hasResult { result = event.result } else { report(event.progress) }
        }
        return result
    }
}
