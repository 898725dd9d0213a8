// The JSON output for the Network service.

extension NetworkOverviewResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "node": node, "network": network, "overlay": overlay, "mtu": mtu.unlessZero, "claims": claims,
            "waiting": waiting,
        ]
    }
}

extension NetworkClaim: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "node": node, "cidr": cidr, "gateway": gateway, "state": state, "holder": holder,
            "claimed_at": hasClaimed ? claimed : nil, "address": address, "overlay": overlay,
            "route": hasRoute ? route : nil,
        ]
    }
}

extension NetworkRouteState: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["cidr": cidr, "gateway": gateway, "problem": problem]
    }
}

extension NetworkServicePort: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "port": port, "service": service, "mode": mode, "nodes": nodes,
            "replicas": replicas, "problem": problem, "limited": isLimited, "public_nodes": publicNodes,
            "unknown_replicas": unknownReplicas,
        ]
    }
}
