package import StellarAPI
package import StellarCore
import SwiftProtobuf

// All listings follow one rule: a name that selects nothing gives an empty list if it exists, and `notFound` otherwise.

extension ClusterClient {
    /// Returns the resource usage of the running replicas of `APP`, `APP.SERVICE` or `APP.SERVICE.REPLICA`, or with nil, of all.
    public func usage(of name: String? = nil) async throws -> Listing<ReplicaResourceUsage> {
        Listing(json: try await listUsage(name.map { [$0] } ?? []))
    }

    /// Returns the jobs of `APP` or `APP.SERVICE`, or with nil, of all apps. A job's latest runs may be missing while its node is.
    public func jobs(of name: String? = nil) async throws -> Listing<JobSummary> {
        Listing(json: try await listJobs(name.map { [$0] } ?? []))
    }

    /// Returns the secrets of `APP` or `APP.SERVICE`, or with nil, of all apps. Nothing returns their values.
    public func secrets(of name: String? = nil) async throws -> Listing<SecretSummary> {
        Listing(json: try await listSecrets(name.map { [$0] } ?? []))
    }

    /// Returns an entry for each volume on each node that has, or should have, its data.
    ///
    /// - Parameters:
    ///   - name: A volume, or the app, service or replica that uses it; nil for all volumes.
    ///   - measuring: Whether to wait for the current size of each volume, which can take minutes.
    public func volumes(of name: String? = nil, measuring: Bool = false) async throws -> Listing<VolumeSummary> {
        let response = try await listVolumes(name.map { [$0] } ?? [], .with { $0.measure = measuring })
        return Listing(json: response.gathered)
    }

    /// Like ``volumes(of:measuring:)``, for the data in the nodes' trash. The newest comes first.
    public func trashedVolumes(of name: String? = nil, measuring: Bool = false) async throws -> Listing<TrashedVolume> {
        var request = VolumeListRequest()
        request.trash = true
        request.measure = measuring
        let response = try await listVolumes(name.map { [$0] } ?? [], request)
        return Listing(json: response.gatheredTrash)
    }

    /// Returns the images on all nodes.
    public func images() async throws -> Listing<ImageSummary> {
        let response = try await query { try await $0.images.list() }
        return Listing(json: response.gathered)
    }

    /// Reads the list of backups from their storage. This needs the admin role, and has no timeout.
    public func backups() async throws -> BackupReport {
        BackupReport(json: try await call { try await $0.backups.list() })
    }

    /// Returns all nodes, including those that are down.
    public func nodes() async throws -> [NodeSummary] {
        try await query { try await $0.cluster.nodes() }.map { node in
            NodeSummary(json: ClusterNodeHealth.with { $0.node = node })
        }
    }

    /// Checks all nodes, volumes and backups for problems. An unhealthy cluster is a result, not an error.
    public func health() async throws -> HealthReport {
        HealthReport(json: try await query { try await $0.cluster.health(ClusterHealthRequest()) })
    }
}

/// The same listings as API messages, for any number of names. No names select the whole cluster.
extension ClusterClient {
    package func listReplicas(_ names: [String]) async throws -> [RuntimeReplica] {
        let all = try await query { try await $0.application.list() }.flatMap(\.replicas)
        return try await list(names, id: \.name) { _, name in
            Gathered(all.filter { name.map($0.name.isSelected) ?? true })
        }
        .items
    }

    package func listPorts(_ names: [String]) async throws -> [NetworkServicePort] {
        try await list(names, id: \.self) { api, name in
            // A replica has the ports of its service.
            let service = name?.split(separator: ".").prefix(2).joined(separator: ".")
            return Gathered(try await api.network.ports().filter { service.map($0.service.isSelected) ?? true })
        }.items
    }

    package func listUsage(_ names: [String]) async throws -> Gathered<ReplicaUsage> {
        try await list(names, id: { [$0.replica, $0.node] }) { api, name in
            let response = try await api.replicas.usage(of: name.map { [$0] } ?? [])
            return Gathered(response.replicas, missing: response.missing)
        }
    }

    package func listJobs(_ names: [String]) async throws -> Gathered<JobsJob> {
        try await list(names, id: \.name) { api, name in
            try await api.jobs.list(.with { $0.name = name ?? "" }).gathered
        }
    }

    package func listSecrets(_ names: [String]) async throws -> Gathered<SecretsSecret> {
        try await list(names, id: \.name) { api, name in
            let selection = name.flatMap { Selection($0) }
            if let name, selection?.replica != nil { try await requireExisting(name) }
            var response = try await api.secrets.list(.with { $0.name = selection?.app ?? name ?? "" })
            if let service = selection?.service {
                response.secrets.removeAll { $0.name != name && !$0.services.contains(service) }
            }
            return Gathered(response.secrets, missing: response.missing)
        }
    }

    /// - Parameter name: An app, or one of its services or replicas.
    package func listVersions(of name: String, showingValues: Bool = false) async throws -> Gathered<ApplicationVersion>
    {
        let app = Selection(name)?.app
        if app != name { try await requireExisting(name) }
        let request: ApplicationHistoryRequest = .with { ($0.name, $0.showValues) = (app ?? name, showingValues) }
        return try await query { try await $0.application.history(request).gathered }
    }

    /// - Parameter options: The request, without its names.
    package func listVolumes(_ names: [String], _ options: VolumeListRequest) async throws -> VolumeListResponse {
        @Sendable func fetch(_ names: [String], _ options: VolumeListRequest) async throws -> VolumeListResponse {
            var request = options
            request.names = names
            if request.measure { return try await call { try await $0.volumes.list(request) } }
            return try await query { try await $0.volumes.list(request) }
        }
        try names.forEach(Self.checkSyntax)
        let response = try await fetch(names, options)
        // The daemon lists a service's volumes for any of its replicas, and a volume's name can end with a number too.
        let ids: Set<String> = Set(response.volumes.map(\.id) + response.trash.map(\.volume))
        for name in names where Selection(name)?.replica != nil {
            if !ids.isEmpty, !ids.contains(name) { try await requireExisting(name) }
        }
        guard names.count > 1 || ids.isEmpty else { return response }
        let listed: Set<String> = ids.union(ids.compactMap { VolumeID($0)?.app })
        // Only the daemon knows which volumes another name selects. The volumes and the trash of a deleted app still exist.
        _ = try await concurrently(names.filter { !listed.contains($0) }) { (name: String) -> Void in
            if try await !fetch([name], VolumeListRequest()).volumes.isEmpty { return }
            if try await fetch([name], .with { $0.trash = true }).trash.isEmpty { try await requireExisting(name) }
        }
        return response
    }

    /// The volumes that have data or should have it, as far as the connected node knows. The app need not exist.
    package func volumeIDs(of app: String) async throws -> [VolumeID] {
        try await query { try await $0.volumeIDs(of: app) }
    }

    /// Throws `notFound` unless the app, service or replica exists. It may be stopped.
    package func requireExisting(_ name: String) async throws {
        try Self.checkSyntax(of: name)
        if let selection = Selection(name), let app = try await existingApp(selection.app) {
            guard let service = selection.service else { return }
            if app.replicas.contains(where: { $0.name.isSelected(by: name) }) { return }
            if selection.replica == nil, app.definition.decodedSpec?.service(named: service) != nil { return }
        }
        throw StellarError(.notFound, "\(name) not found (see: \(Remedy("ls")))")
    }

    static func checkSyntax(of name: String) throws {
        guard Selection(name) == nil, VolumeID(name) == nil else { return }
        throw StellarError(
            .invalidArgument,
            "invalid name \(quoted(name)): use APP, APP.SERVICE or APP.SERVICE.REPLICA"
        )
    }

    /// Joins the lists for several names, without duplicates. `fetch` gets nil for the whole cluster.
    private func list<Item, ID: Hashable>(
        _ names: [String],
        id: (Item) -> ID,
        fetch: @escaping @Sendable (APIClient, _ name: String?) async throws -> Gathered<Item>
    ) async throws -> Gathered<Item> {
        guard !names.isEmpty else { return try await query { try await fetch($0, nil) } }
        try names.forEach(Self.checkSyntax)
        let parts: [Gathered<Item>] = try await concurrently(names) { name in
            let part: Gathered<Item> = try await query { try await fetch($0, name) }
            if part.items.isEmpty { try await requireExisting(name) }
            return part
        }
        var all = Gathered<Item>()
        var seen: Set<ID> = []
        for part in parts {
            all.items += part.items.filter { seen.insert(id($0)).inserted }
            all.missing = (all.missing + part.missing).merged
        }
        return all
    }

    /// Overlaps the round trips for several names. It returns the results in order, or throws the first name's error.
    package func concurrently<Value: Sendable>(
        _ names: [String],
        _ body: @escaping @Sendable (String) async throws -> Value
    ) async throws -> [Value] {
        // The calls must share one attempt to connect, also if it fails.
        if names.count > 1 { try await connect() }
        let results: [Result<Value, any Error>] = await names.mapConcurrently { name in
            do { return .success(try await body(name)) } catch { return .failure(error) }
        }
        try Task.checkCancellation()
        return try results.map { try $0.get() }
    }
}

extension APIClient {
    package func volumeIDs(of app: String) async throws -> [VolumeID] {
        try await volumes.list(.with { $0.names = [app] }).volumes.compactMap { VolumeID($0.id) }
    }
}

extension String {
    /// Whether this is `name`, or a service or replica of it.
    fileprivate func isSelected(by name: String) -> Bool { "\(self).".hasPrefix("\(name).") }
}
