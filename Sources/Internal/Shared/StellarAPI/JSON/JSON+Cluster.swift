import StellarCore
import SwiftProtobuf

// The JSON output for the Cluster service.

extension ClusterNode: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "name": id, "address": hostAddress, "labels": labels, "status": status,
            "last_seen": hasLastSeen ? lastSeen : nil, "conflict": conflict, "reason": reason,
            "gossip_address": gossipAddress, "scheduling": scheduling, "public_addresses": publicAddresses,
            "local_addresses": localAddresses, "api_port": apiPort, "connection": connection,
            "capacity": hasCapacity ? capacity : nil,
        ]
    }
}

extension ClusterCapacity: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["platform": platform, "cpu_millis": cpuMillis, "memory": memory]
    }
}

extension ClusterHealthResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "nodes": nodes.byID, "healthy": allProblems.isEmpty, "problems": allProblems, "warnings": allWarnings,
            "backups": backups, "missing_nodes": missing,
        ]
    }

    /// The problems of each node, and then those of the cluster.
    package var allProblems: [String] { nodes.byID.flatMap(\.problems) + problems }

    package var allWarnings: [String] {
        nodes.byID.flatMap { node in node.health.warnings.map { "\(node.node.id): \($0)" } } + warnings
    }

    /// The nodes that sent no report, other than those that have left.
    package var missing: [ClusterMissingNode] {
        nodes.byID.filter { !$0.hasHealth && $0.node.nodeStatus != .left }.map {
            ClusterMissingNode($0.node.id, reason: $0.node.reason)
        }
    }
}

extension [ClusterNodeHealth] {
    package var byID: [ClusterNodeHealth] { sorted { $0.node.id < $1.node.id } }
}

extension ClusterNodeHealth {
    /// A message for each problem of the node.
    package var problems: [String] {
        var problems: [String] = []
        if node.nodeStatus != .alive, node.nodeStatus != .left {
            problems.append("\(node.id) is \(node.status)" + (node.reason.isEmpty ? "" : ": \(node.reason)"))
        }
        if !node.conflict.isEmpty {
            problems.append(
                "\(node.id): another live node has this name, at \(node.conflict); rename one of them with --node-name"
            )
        }
        return problems + health.problems.map { "\(node.id): \($0)" }
    }
}

extension ClusterNodeHealth: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["node": node, "health": hasHealth ? health : nil] }
}

extension ClusterNodeOutcome: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["node": node, "error": error] }
}

extension ClusterPeer: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "address": address, "declared": declared, "node": node, "status": status,
            "last_success": hasLastSuccess ? lastSuccess : nil, "last_try": hasLastTry ? lastTry : nil,
            "last_error": lastError, "next_try": hasNextTry ? nextTry : nil, "failures": failures,
        ]
    }
}

extension ClusterRoundTripRow: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["node": node, "round_trips": roundTrips, "error": error]
    }
}

extension ClusterRoundTrip: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["node": node, "round_trip_seconds": hasRoundTrip ? roundTrip.inSeconds : nil]
    }
}

extension ClusterNodeStatus: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["node": node, "store": hasStore ? store : nil, "behind": behind]
    }
}

extension ClusterStoreStatus: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "seen": seen, "entries": entries, "synced": synced, "quarantined": quarantined,
            "clock_problem": clockProblem,
            "sync_error": syncError,
        ]
    }
}

/// The stamp is printed as a string, because most JSON parsers cannot represent 64-bit integers exactly.
extension ClusterStoreSeen: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["origin": origin, "stamp": "\(stamp)"] }
}

extension ClusterStoreLag: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["origin": origin, "received_at": hasReceived ? received : nil, "newest_at": newest]
    }
}

extension ClusterQuarantined: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "id": id, "bucket": bucket, "key": key, "origin": origin, "written_at": written, "reason": reason,
            "deletes": deletes, "size": size, "nodes": nodes,
        ]
    }
}

extension ClusterChangeQuarantineResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["writes": writes, "nodes": nodes] }
}
