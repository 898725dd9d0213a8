extension VolumeVolume: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "volume": id, "node": node, "use": use.word, "created_at": createdAt, "used_at": hasUsedAt ? usedAt : nil,
            "size": hasSize ? size : nil,
        ]
    }
}

extension VolumeVolume.Use {
    package var word: String {
        switch self {
        case .unused: "unused"
        case .inUse: "used"
        case .copy: "copy"
        case .stopped: "stopped"
        case .UNRECOGNIZED(let number): "\(number)"
        }
    }
}
