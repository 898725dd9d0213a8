// The JSON output for the Cluster service.

extension ClusterNode: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "id": id, "address": hostAddress, "labels": labels, "status": status,
            "last_seen": hasLastSeen ? lastSeen : nil, "conflict": conflict, "reason": reason,
            "gossip_address": gossipAddress, "scheduling": scheduling, "public_addresses": publicAddresses,
            "local_addresses": localAddresses, "api_port": apiPort, "connection": connection,
        ]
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
        ["node": node, "round_trip": hasRoundTrip ? roundTrip : nil]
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
            "seen": seen, "entries": entries, "synced": synced, "quarantined": quarantined, "clock": clock,
            "exchange": exchange,
        ]
    }
}

/// The stamp is printed as a string, because most JSON parsers cannot represent 64-bit integers exactly.
extension ClusterStoreSeen: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["origin": origin, "stamp": "\(stamp)"] }
}

extension ClusterStoreLag: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["origin": origin, "has": hasHas ? has : nil, "newest": newest]
    }
}

extension ClusterQuarantined: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "id": id, "bucket": bucket, "key": key, "origin": origin, "written": written, "reason": reason,
            "deletes": deletes, "size": size, "nodes": nodes,
        ]
    }
}

extension ClusterQuarantineResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["writes": writes, "nodes": nodes] }
}

extension ClusterChangeQuarantineResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["writes": writes, "nodes": nodes] }
}
