package import StellarCore

/// A list to which each node contributes a part, and the nodes whose parts are missing.
package struct Gathered<Item: JSONValue & Sendable>: JSONMessage, Sendable {
    package var items: [Item]
    package var missing: [ClusterMissingNode]

    package init(_ items: [Item] = [], missing: [ClusterMissingNode] = []) {
        self.items = items
        self.missing = missing
    }

    package var members: KeyValuePairs<String, any JSONValue> { ["items": items, "missing_nodes": missing] }
}

extension ClusterMissingNode: JSONMessage {
    package init(_ name: String, reason: String) {
        self.init()
        self.name = name
        self.reason = reason
    }

    package var members: KeyValuePairs<String, any JSONValue> { ["name": name, "reason": reason] }
}

extension [ClusterMissingNode] {
    /// The first entry of each node, sorted by name.
    package var merged: Self {
        Dictionary(map { ($0.name, $0) }, uniquingKeysWith: { first, _ in first }).values.sorted { $0.name < $1.name }
    }

    /// The record that reports these nodes in a stream of log lines or events.
    package var record: JSONNode { JSONNode(object: ["missing_nodes": self]) }
}

// The responses that are such lists.

extension ApplicationListResponse {
    package var gathered: Gathered<ApplicationApp> { Gathered(applications, missing: missing) }
}

extension ApplicationHistoryResponse {
    package var gathered: Gathered<ApplicationVersion> { Gathered(versions, missing: missing) }
}

extension ImagesListResponse {
    package var gathered: Gathered<ImagesImage> { Gathered(images, missing: missing) }
}

extension JobsListResponse {
    package var gathered: Gathered<JobsJob> { Gathered(jobs, missing: missing) }
}

extension VolumeListResponse {
    package var gathered: Gathered<VolumeVolume> { Gathered(volumes, missing: missing) }
    package var gatheredTrash: Gathered<VolumeTrashItem> { Gathered(trash, missing: missing) }
}
