import StellarRPC
public import StellarRPCProtobuf
import SwiftProtobuf

// Every RPC has a generated method that takes its request and returns its response (Generated/APIClient+Services.swift).
// These optional shortcuts build a request from plain values, or unwrap a response.

extension APIClient.Access {
    /// Returns the certificate of the cluster's CA, in PEM format.
    public func authority() async throws -> String { try await authority(.init()).certificate }

    /// Lists the certificates that the cluster has issued.
    public func credentials() async throws -> [AccessCredential] { try await credentials(.init()).credentials }

    /// Admits a node that is waiting to join. The joining daemon prints `code` in its log.
    public func admit(_ name: String, code: String) async throws {
        try await admit(.with { ($0.name, $0.code) = (name, code) })
    }

    /// Opens the join window for the given duration. A zero duration closes it.
    public func changeWindow(length: Duration) async throws {
        try await changeWindow(.with { $0.length = Google_Protobuf_Duration(clamping: length) })
    }

    /// Creates a token that admits nodes.
    public func createToken(lifetime: Duration?, uses: Int) async throws -> AccessCreateTokenResponse {
        var request = AccessCreateTokenRequest()
        if let lifetime { request.lifetime = Google_Protobuf_Duration(clamping: lifetime) }
        request.uses = UInt32(clamping: uses)
        return try await createToken(request)
    }

    /// Deletes a token.
    public func revokeToken(_ id: String) async throws { try await revokeToken(.with { $0.id = id }) }

    /// Bans a node, and gives the other nodes new gossip keys.
    public func removeNode(_ name: String) async throws { try await removeNode(.with { $0.name = name }) }

    /// Revokes the client certificates that were issued under the given name.
    public func revoke(_ name: String) async throws { try await revoke(.with { $0.name = name }) }
}

extension APIClient.Application {
    /// A callback that receives each progress update of a command.
    public typealias Progress = (ApplicationProgress) async throws -> Void

    /// Deletes an `app`, `app.service` or `app.service.replica`, and reports progress.
    public func delete(_ name: String, progress: Progress) async throws {
        try await delete(.with { $0.name = name }, progress)
    }

    /// Stops all replicas of an `app` or `app.service`.
    public func stop(_ name: String, progress: Progress) async throws {
        try await stop(.with { $0.name = name }, progress)
    }

    /// Starts a stopped `app` or `app.service` with its previous number of replicas.
    public func start(_ name: String, progress: Progress) async throws {
        try await start(.with { $0.name = name }, progress)
    }

    /// Restarts an `app`, `app.service` or `app.service.replica`, and reports progress.
    public func restart(_ name: String, progress: Progress) async throws {
        try await restart(.with { $0.name = name }, progress)
    }

    /// Lists all apps, sorted by name. Each has one `RuntimeReplica` per replica.
    public func list() async throws -> [ApplicationApp] { try await list(.init()).applications }

    /// Returns the app with this exact name.
    public func get(_ name: String) async throws -> ApplicationApp {
        try await get(.with { $0.name = name }).application
    }

    /// Lists an app's versions, newest first.
    public func history(_ name: String) async throws -> [ApplicationVersion] {
        try await history(.with { $0.name = name }).versions
    }

    /// Moves replicas from busy nodes to idle ones, and returns the moves. An empty `name` means all apps.
    public func rebalance(_ name: String, dryRun: Bool) async throws -> [ApplicationPlanStep] {
        try await rebalance(.with { ($0.name, $0.dryRun) = (name, dryRun) }).steps
    }
}

extension APIClient.Cluster {
    /// Lists the called node, then its peers.
    public func nodes() async throws -> [ClusterNode] { try await nodes(.init()).nodes }

    /// Lists all nodes with their health. Less `detail` is cheaper in a large cluster.
    public func health(_ detail: ClusterHealthRequest.Detail = .all) async throws -> [ClusterNodeHealth] {
        try await health(.with { $0.detail = detail }).nodes
    }

    /// Makes all nodes forget a node that is dead or has left, and returns the outcome on each.
    public func forget(_ node: String) async throws -> [ClusterNodeOutcome] {
        try await forget(.with { $0.node = node }).nodes
    }

    /// Lists the peers that the called node tries to join.
    public func peers() async throws -> [ClusterPeer] { try await peers(.init()).peers }

    /// Returns the estimated round-trip times, with one row per measuring node.
    public func roundTrips() async throws -> [ClusterRoundTripRow] { try await roundTrips(.init()).rows }

    /// Returns the state of the replicated store on each node.
    public func status() async throws -> [ClusterNodeStatus] { try await status(.init()).nodes }

    /// Waits briefly until all live nodes have the called node's writes, and returns the other nodes that do.
    public func converge() async throws -> [String] { try await converge(.init()).nodes }

    /// Sets whether a node accepts replicas. With `.none`, only reports the node's replicas.
    public func schedule(
        _ node: String,
        _ change: ClusterScheduleRequest.Change
    ) async throws -> ClusterScheduleResponse {
        try await schedule(.with { ($0.node, $0.change) = (node, change) })
    }
}

extension APIClient.Health {
    /// Returns the health of the called node.
    public func health() async throws -> HealthNodeHealth { try await health(.init()).health }
}

extension APIClient.Nameserver {
    /// Returns the records of one name.
    public func lookup(_ name: String) async throws -> [NameserverRecord] {
        try await lookup(.with { $0.query = name }).records
    }

    /// Lists all records, sorted by name.
    public func list() async throws -> [NameserverRecord] { try await list(.init()).records }

    /// Resolves a name as a container of `app` would, or as the host would if `app` is empty.
    public func resolve(_ name: String, type: String = "A", app: String = "") async throws -> NameserverResolveResponse
    {
        try await resolve(.with { ($0.name, $0.type, $0.app) = (name, type, app) })
    }

    /// Replaces the records of a name.
    public func create(_ name: String, _ records: [NameserverRecord]) async throws {
        try await create(.with { ($0.name, $0.records) = (name, records) })
    }

    /// Deletes the records with this name and type, if there are any.
    public func delete(_ name: String, type: NameserverRecordType) async throws {
        try await delete(.with { ($0.name, $0.type) = (name, type) })
    }
}

extension APIClient.Network {
    /// Lists the published ports of all apps.
    public func ports() async throws -> [NetworkServicePort] { try await ports(.init()).ports }
}

extension APIClient.PeerNode {
    package func images() async throws -> [RuntimeImage] { try await images(.init()).images }
    package func keys() async throws -> [String] { try await keys(.init()).fingerprints }
    package func roundTrips() async throws -> [ClusterRoundTrip] { try await roundTrips(.init()).roundTrips }
    package func storeStatus() async throws -> ClusterStoreStatus { try await storeStatus(.init()).store }
    package func quarantine() async throws -> [ClusterQuarantined] { try await quarantine(.init()).writes }
    package func waitingHosts() async throws -> [AccessWaitingHost] { try await waitingHosts(.init()).hosts }
    package func usage() async throws -> [ReplicaUsage] { try await usage(.init()).replicas }
    package func forget(_ node: String) async throws { try await forget(.with { $0.node = node }) }

    package func health(_ detail: ClusterHealthRequest.Detail) async throws -> HealthNodeHealth {
        try await health(.with { $0.detail = detail }).health
    }
}

extension APIClient.Proxy {
    /// Gives all nodes a certificate chain and private key for a host. A nil `pem` deletes the certificate.
    public func setCertificate(_ pem: String?, for host: String) async throws {
        var request = ProxySetCertificateRequest()
        request.host = host
        if let pem { request.pem = pem }
        try await setCertificate(request)
    }

    /// Lists the hosts with their replicas. The node connects to each replica.
    public func backends() async throws -> [ProxyBackend] { try await backends(.init()).backends }

    /// Returns Caddy's configuration as JSON.
    public func configuration() async throws -> String { try await config().json }

    /// Lists the certificates of the hosts that use HTTPS.
    public func certificates() async throws -> [ProxyCertificate] { try await certificates(.init()).certificates }

    /// Returns whether the proxy is running, and the hosts that it serves.
    ///
    /// With `app`, waits up to five seconds for the proxy to apply that app, and reports only the problems that affect it.
    public func status(app: String = "") async throws -> ProxyStatusResponse {
        try await status(.with { $0.app = app })
    }
}

extension APIClient.Replicas {
    /// Returns the current resource usage of the named replicas, or of all replicas.
    public func usage(of names: [String] = []) async throws -> ReplicaUsageResponse {
        try await usage(.with { $0.names = names })
    }

    /// Runs a command in a replica until `body` returns. The last response has the exit status.
    public func exec<Result: Sendable>(
        _ start: ReplicaExecStart,
        _ body: (RPCTypedCall<ReplicaExecRequest, ReplicaExecResponse>) async throws -> Result
    ) async throws -> Result {
        try await exec { call in
            try await call.send(.with { $0.start = start })
            return try await body(call)
        }
    }

    /// Connects to a port of a replica until `body` returns.
    public func forward<Result: Sendable>(
        _ start: ReplicaForwardStart,
        _ body: (RPCTypedCall<ReplicaForwardRequest, ReplicaForwardResponse>) async throws -> Result
    ) async throws -> Result {
        try await forward { call in
            try await call.send(.with { $0.start = start })
            return try await body(call)
        }
    }
}

// A `name` is a volume such as `shop.data`, or an app, service or replica that has one volume.
extension APIClient.Volumes {

    /// Creates an empty volume on `node`, or on the contacted node. Its replicas will run there.
    @discardableResult
    public func create(_ volume: String, on node: String = "") async throws -> VolumeOutcome {
        var request = VolumeCreateRequest()
        request.name = volume
        request.node = node
        return try await create(request)
    }

    /// Moves a volume and its copies to the trash, or only the data of `node`. Fails while a replica uses that data.
    @discardableResult
    public func delete(_ volume: String, on node: String = "") async throws -> VolumeOutcome {
        var request = VolumeDeleteRequest()
        request.name = volume
        request.node = node
        return try await delete(request)
    }

    /// Replaces the data of an existing volume. `body` sends a tar archive, and then its digest, which may be empty.
    @discardableResult
    public func restore(
        _ name: String,
        on node: String = "",
        size: UInt64 = 0,
        _ body: (RPCTypedCall<VolumeRestoreRequest, VolumeRestoreResponse>) async throws -> Void
    ) async throws -> VolumeOutcome {
        try await restore { call in
            var first = VolumeRestoreRequest()
            first.start.name = name
            first.start.size = size
            first.start.node = node
            try await call.send(first)
            try await body(call)
            call.finishSending()
            return try await call.response().outcome
        }
    }
}
