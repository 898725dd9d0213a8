package import StellarAPI
import StellarState
import StellarStore
import SwiftProtobuf

/// The replication status of the store on each node.
extension ClusterOperations {
    /// How long `Cluster.Converge` waits. Gossip normally takes about a second.
    package static let convergeLimit = Duration.seconds(10)

    package func storeHere() -> ClusterStoreStatus {
        let snapshot = store.snapshot()
        var status = ClusterStoreStatus()
        status.seen = snapshot.vector.all.map { origin, stamp in
            var seen = ClusterStoreSeen()
            (seen.origin, seen.stamp) = (origin, stamp.rawValue)
            return seen
        }
        status.entries = UInt64(snapshot.entries)
        status.synced = store.hasSynced
        status.quarantined = snapshot.quarantined.map(\.message)
        status.clockProblem = ClockCheck.problem(store.clockOffsets) ?? ""
        status.syncError = store.exchangeProblem ?? ""
        return status
    }

    /// Returns each node's store status and how far it lags behind the others. An unreachable node has no store status.
    package func status(now: Int64) async -> [ClusterNodeStatus] {
        let shares = await everywhere(here: { storeHere() }, there: { try await $0.storeStatus() })
        var found = shares.map { share in
            var item = ClusterNodeStatus()
            item.node = share.observed.message(now: now)
            if let store = share.value { item.store = store }
            return item
        }
        var newest: [String: UInt64] = [:]
        for seen in found.flatMap(\.store.seen) { newest[seen.origin] = max(newest[seen.origin] ?? 0, seen.stamp) }
        for index in found.indices where found[index].hasStore {
            found[index].behind = Self.lags(of: found[index].store, newest: newest)
        }
        return found
    }

    static func lags(of status: ClusterStoreStatus, newest: [String: UInt64]) -> [ClusterStoreLag] {
        let seen = Dictionary(status.seen.map { ($0.origin, $0.stamp) }, uniquingKeysWith: { max($0, $1) })
        return newest.filter { (seen[$0.key] ?? 0) < $0.value }.sorted { $0.key < $1.key }.map { origin, stamp in
            var lag = ClusterStoreLag()
            lag.origin = origin
            if let has = seen[origin] { lag.received = StoreStamp(rawValue: has).timestamp }
            lag.newest = StoreStamp(rawValue: stamp).timestamp
            return lag
        }
    }

    /// Waits until the live nodes have received all writes that this node has made so far, and returns those that have.
    package func converge(limit: Duration) async -> [String] {
        await store.waitConverged(store.ownStamp, within: limit).filter { $0.state == .reached }.map(\.node)
    }
}
