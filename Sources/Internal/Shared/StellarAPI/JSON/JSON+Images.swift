import StellarCore

// The JSON output of `sctl images` and `sctl registry`.

extension ImagesImage: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        let reference = ImageReference(name)
        return [
            "name": name, "source": reference?.isPushed == true ? "pushed" : "registry", "pushed_for": reference?.owner,
            "digest": digest, "size": size, "nodes": nodes, "apps": apps,
        ]
    }
}

extension ImagesLogin: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["registry": registry, "user": user] }
}
