import StellarAPI

extension VolumeVolume: JSONMessage {
    var members: KeyValuePairs<String, any JSONValue> {
        [
            "volume": id, "node": node, "use": use.word, "created_at": createdAt, "used_at": hasUsedAt ? usedAt : nil,
            "size": hasSize ? size : nil,
        ]
    }
}
