import StellarAPI
import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarRPC
import StellarState
import SwiftProtobuf

/// Implements `Schedule` of `stellar.services.cluster.v1.Cluster`, which cordons, uncordons and drains nodes.
struct NodeScheduleMethod: Sendable {
    var apps: Orchestrator

    var method: RPCMethodHandler {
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
            let replicas = try await apps.maintenance.replicas(on: request.node)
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
