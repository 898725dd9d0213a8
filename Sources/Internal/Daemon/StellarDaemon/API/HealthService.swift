import StellarAPI
import StellarCore
import StellarHost
import StellarPeers
import StellarRPC
import StellarRuntime
import StellarState
import StellarSystem
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.health.v1.Health`, which reports on this node.
struct HealthService: Sendable {
    /// When the daemon started, in seconds since 1970.
    var startedAt: Int64
    /// Returns this node's current problems, one line each.
    var problems: @Sendable () async -> [String]
    /// Returns one line for each condition that is probably unintended but does not make the node unhealthy.
    var warnings: @Sendable () async -> [String] = { [] }
    var admissions: Admissions?
    /// The directory whose file system's size is reported.
    var dataDirectory = "/"
    /// The source of ``HealthNodeHealth/indirectPeers``.
    var gossip: NodeGossip?
    var runtime: ContainerRuntime?
    /// Returns the other live nodes that this node sees.
    var peers: @Sendable () async -> [NodeView]

    var service: RPCService {
        RPCService(
            name: StellarMethods.Health.serviceName,
            methods: [
                .unary(StellarMethods.Health.health) { (_: Google_Protobuf_Empty, _) in
                    var response = HealthHealthResponse()
                    response.health = await health()
                    return response
                }
            ]
        )
    }

    func health(_ detail: ClusterHealthRequest.Detail = .all) async -> HealthNodeHealth {
        let host = HostHealth.now()
        var health = HealthNodeHealth()
        health.osName = host.systemName
        health.osVersion = host.systemRelease
        health.startedAt.seconds = startedAt
        health.cpus = host.cpus
        health.memoryTotal = host.memoryTotal
        health.memoryFree = host.memoryFree
        health.memoryUsed = host.memoryUsed
        health.version = StellarVersion.description
        if let disk = DiskSpace(at: dataDirectory) {
            health.diskTotal = disk.totalBytes
            health.diskFree = disk.freeBytes
        }
        health.waiting = (admissions?.waitingHosts() ?? []).map { host in
            .with { ($0.name, $0.address) = (host.name, host.address) }
        }
        guard detail != .host else { return health }
        health.problems = await problems()
        health.warnings = await warnings() + [admissions?.windowWarning].compactMap(\.self)
        if detail == .disk, let runtime {
            health.diskUsage = await HealthDiskUsage.measure(dataDirectory: dataDirectory, runtime: runtime)
        }
        guard detail != .problems, detail != .disk else { return health }
        health.peers = await peers().map(\.id)
        let unanswered = await gossip?.unansweredPings() ?? []
        health.indirectPeers = health.peers.filter(unanswered.contains)
        return health
    }
}
