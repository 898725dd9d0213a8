// The JSON output of `sctl backups`.

extension BackupInfo: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["id": id, "time": time, "complete": complete, "abandoned": abandoned, "apps": apps, "size": size]
    }
}

extension BackupSetupResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["password": password, "warnings": warnings] }
}
