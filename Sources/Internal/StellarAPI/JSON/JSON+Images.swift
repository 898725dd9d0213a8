// The JSON output of `sctl images` and `sctl registry`.

extension ImagesImage: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["name": name, "digest": digest, "size": size, "nodes": nodes, "apps": apps]
    }
}

extension ImagesLogin: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["registry": registry, "user": user] }
}
