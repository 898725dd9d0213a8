import StellarAPI
import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarProxy
import StellarRPC
import StellarState
import SwiftProtobuf

/// Implements the methods of `stellar.services.cluster.v1.Cluster` that label and drain nodes, and prepare their removal.
struct NodeMaintenanceMethods: Sendable {
    var apps: Orchestrator
    var urls: URLCheck

    var methods: [RPCMethodHandler] { [schedule, label, checkRemoval] }

    private var label: RPCMethodHandler {
        .unary(StellarMethods.Cluster.label) { (request: ClusterLabelRequest, _) in
            try await apps.maintenance.label(request.node, setting: request.labels, removing: request.removedKeys)
            // The next deploy may go to another node.
            _ = await urls.cluster.converge(limit: .seconds(2))
        }
    }

    private var checkRemoval: RPCMethodHandler {
        .unary(StellarMethods.Cluster.checkRemoval) { (request: ClusterCheckRemovalRequest, _) in
            let check = RemovalCheck(of: request.node, among: await apps.context.nodes(), cache: apps.context.cache)
            let domains = await urls.resolveHosts()
            var response = ClusterCheckRemovalResponse()
            response.obstacles = check.obstacles(domains: domains)
            response.standbyVolumes = check.standbyVolumes
            return response
        }
    }

    private var schedule: RPCMethodHandler {
        .unary(StellarMethods.Cluster.schedule) { (request: ClusterScheduleRequest, _) in
            switch request.change {
            case .none: break
            case .cordon: try await apps.maintenance.setSchedule(of: request.node, .cordoned)
            case .uncordon: try await apps.maintenance.setSchedule(of: request.node, nil)
            case .drain: try await apps.maintenance.setSchedule(of: request.node, .draining)
            case .UNRECOGNIZED(let number):
                throw RPCError(
                    .invalidArgument,
                    "invalid change \(number): use 0 (none), 1 (cordon), 2 (uncordon) or 3 (drain)"
                )
            }
            let mayMove: Bool = request.change == .drain || request.change == .none
            let replicas = try await apps.maintenance.replicas(on: request.node, findsObstacles: mayMove)
            return ClusterScheduleResponse.with { response in
                response.scheduling = apps.context.store.schedule(of: request.node)?.rawValue ?? ""
                response.replicas = replicas.map { replica in
                    .with {
                        $0.id = replica.id.description
                        $0.target = replica.target ?? ""
                        $0.staysBecause = replica.reasonToStay ?? ""
                        $0.status = replica.status
                        $0.global = replica.isGlobal
                    }
                }
            }
        }
    }
}
