/// The nodes on which an app mounts a host path, or last mounted it.
package struct HostPathUse: Sendable, Hashable, Codable {
    package var path: String
    package var nodes: [String]
    package var isWritten: Bool

    package init(path: String, nodes: [String], isWritten: Bool) {
        self.path = path
        self.nodes = nodes
        self.isWritten = isWritten
    }
}

/// The host paths that exist on one node. The value is false for an empty directory.
package typealias HostPathContents = [String: Bool]

/// The known locations of the host paths that an app mounts.
package struct HostPaths: Sendable, Hashable {
    /// The maximum number of paths that are looked up or remembered for an app. It keeps the record within the store's limit.
    package static let maximumCount = 128

    /// The app's own uses.
    package var own: [HostPathUse] = []
    /// The uses of other apps, including removed ones.
    package var others: [HostPathUse] = []
    /// The reports of the nodes that responded, by node ID.
    package var contents: [String: HostPathContents] = [:]

    /// The nodes on which a mount finds its data; empty if any node will do.
    ///
    /// - Parameters:
    ///   - count: The number of nodes that the service can spread over.
    ///   - cluster: The IDs of all nodes. A removed node no longer holds a service back.
    func nodes(for mount: Mount, count: Int, in cluster: Set<String>) -> Set<String> {
        let path = mount.normalSource
        let existing = Set(contents.filter { $0.value[path] != nil }.keys)
        let filled = Set(contents.filter { $0.value[path] == true }.keys)
        /// Leaves out the nodes that do not have the data if another node has it.
        func nodes(of uses: [HostPathUse], found: Set<String>) -> Set<String> {
            cluster.intersection(uses.flatMap(\.nodes)).filter {
                found.isEmpty || found.contains($0) || contents[$0] == nil
            }
        }
        let related = (own + others).filter { ($0.isWritten || !mount.isReadOnly) && mount.overlaps($0.path) }
        let sources = [
            nodes(of: own.filter { $0.path == path }, found: existing),
            nodes(of: related.filter(\.isWritten), found: filled),
            nodes(of: related, found: filled),
            filled,
            mount.createsSource && !mount.isReadOnly ? [] : existing,
        ]
        let known = sources.first { !$0.isEmpty } ?? []
        guard !mount.isReadOnly else {
            guard related.isEmpty else { return known }
            // No service writes to the path, so any copy will do.
            return known.isEmpty ? [] : known.union(filled.isEmpty ? existing : filled)
        }
        if known.count >= count { return known }
        return mount.createsSource ? [] : known.union(existing)
    }
}

/// A host path that limits the nodes of a service.
struct HostPathLimit: Hashable {
    var path: String
    var nodes: Set<String>
    /// The service that mounts the path.
    var service: String
    var isDevice = false
}

extension Service {
    /// The devices that decide where the service runs.
    package var devicePaths: [String] { devices.map(\.source) }
}

extension PlacementInput {
    /// Rules out the nodes that are known to lack one of a service's devices. If all do, the replica reports that when it starts.
    func deviceLimits(of service: Service) -> [HostPathLimit] {
        service.devicePaths.compactMap { path in
            let allowed = Placement.candidates(for: service, among: nodes + unavailable).map(\.id)
            let possible = allowed.filter { node in
                let hasDevice = hostPaths.contents[node].map { $0[path] != nil }
                guard service.isGlobal else { return hasDevice ?? true }
                // A node that did not answer neither gains nor loses a global replica.
                let hasReplica = occupied[service.name]?.contains(node) == true
                return hasDevice ?? hasReplica || isAutomatic && hasReplica
            }
            guard !possible.isEmpty, possible != allowed else { return nil }
            return HostPathLimit(path: path, nodes: Set(possible), service: service.name, isDevice: true)
        }
    }

    /// The limits that a service's host paths impose. If the app file allows none of a path's nodes, the app file wins.
    func hostPathLimits(of service: Service, isOnOneNode: Bool) -> [HostPathLimit] {
        service.dataMounts.flatMap { mount -> [HostPathLimit] in
            let all = nodes + unavailable
            let found = hostPaths.nodes(for: mount, count: isOnOneNode ? 1 : service.replicas, in: Set(all.map(\.id)))
            guard Placement.candidates(for: service, among: all).contains(where: { found.contains($0.id) }) else {
                return []
            }
            let path = mount.normalSource
            var locations = [path: found]
            // A new mount of a parent directory needs every subdirectory that a service writes to.
            if !service.choosesNodes, isOnOneNode || !service.isSpread,
                !hostPaths.own.contains(where: { $0.path == path })
            {
                for use in hostPaths.own + hostPaths.others where use.isWritten && use.path.isPath(below: path) {
                    for node in found.intersection(use.nodes) { locations[use.path, default: []].insert(node) }
                }
                if locations.count > 1 { locations[path] = nil }
            }
            return locations.map { HostPathLimit(path: $0.key, nodes: $0.value, service: service.name) }
        }
    }
}
