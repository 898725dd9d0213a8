extension VolumeVolume: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "name": id, "node": node, "role": role.word, "use": use.word,
            "created_at": hasCreatedAt ? createdAt : nil, "updated_at": hasUpdatedAt ? updatedAt : nil,
            "size": hasSize ? size : nil, "last_freeze_ms": hasLastFreezeMs ? lastFreezeMs : nil,
            "last_backup": hasLastBackup ? lastBackup : nil,
        ]
    }
}

extension VolumeLastBackup: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["id": id, "time": time, "size": size, "dump": dump] }
}

extension VolumeTrashItem: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "name": volume, "node": node, "item": id, "was_primary": wasPrimary, "reason": reason,
            "trashed_at": trashedAt, "updated_at": updatedAt, "size": hasSize ? size : nil,
        ]
    }
}

extension VolumeVolume.Role {
    package var word: String {
        switch self {
        case .primary: "primary"
        case .copy: "copy"
        case .diverged: "diverged"
        case .missing: "missing"
        case .unreachable: "unreachable"
        case .conflict: "conflict"
        case .new: "new"
        case .UNRECOGNIZED(let number): "\(number)"
        }
    }
}

extension VolumeVolume.Use {
    package var word: String {
        switch self {
        case .unknown: "unknown"
        case .inUse: "used"
        case .stopped: "stopped"
        case .unused: "unused"
        case .UNRECOGNIZED(let number): "\(number)"
        }
    }
}
