// The JSON output for the Access service.

extension AccessStatusResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "cluster": cluster, "window_end": hasWindowEnd ? windowEnd : nil, "waiting": waiting, "tokens": tokens,
            "missing_nodes": missing,
        ]
    }
}

extension AccessWaitingHost: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["name": name, "code": code, "address": address, "since": hasSince ? since : nil, "node": node]
    }
}

extension AccessToken: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "id": id, "expires_at": hasExpiry ? expiry : nil, "uses": uses, "created_by": createdBy,
        ]
    }
}

extension AccessCreateTokenResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["text": text, "token": hasToken ? token : nil, "join_flags": joinFlags]
    }
}

extension AccessCredential: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "name": name, "role": role, "created_at": hasCreated ? created : nil,
            "expires_at": hasExpiry ? expiry : nil,
            "created_by": createdBy, "fingerprint": fingerprint, "apps": apps,
        ]
    }
}
