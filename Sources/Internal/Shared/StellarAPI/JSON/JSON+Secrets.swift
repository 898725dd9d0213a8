// The JSON output of `sctl secrets`.

extension SecretsSecret: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "name": name, "version": version, "updated_at": hasUpdatedAt ? updatedAt : nil, "services": services,
            "trashed_at": hasTrashedAt ? trashedAt : nil,
        ]
    }
}
