import StellarRPC
import SwiftProtobuf

private typealias Cluster = StellarMethods.Cluster
private typealias Monitor = StellarMethods.Monitor

extension MethodRule {
    /// Nodes, their health, and monitoring.
    static let clusterRules: [MethodRule] = cluster + node + monitor

    private static let cluster: [MethodRule] = [
        MethodRule(Cluster.nodes, .role(.view), .reads, scope: .open),
        MethodRule(Cluster.peers, .role(.view), .reads, scope: .open),
        MethodRule(Cluster.roundTrips, .role(.view), .reads, scope: .open),
        MethodRule(Cluster.health, .role(.view), .reads, scope: .open, filter: .clusterHealth),
        MethodRule(Cluster.status, .role(.view), .reads, scope: .open, filter: .status),
        MethodRule(Cluster.converge, .role(.view), .reads),
        MethodRule(Cluster.quarantine, .role(.view), .reads),
        MethodRule(Cluster.checkRemoval, .role(.admin), .reads),
        MethodRule(Cluster.changeQuarantine, .role(.admin), .changes("reviewed quarantined changes")),
        MethodRule(Cluster.evict, .role(.admin), .changes("evicted node"), subject: .of(\ClusterEvictRequest.node)),
        // Its handler warns in a minority, once the forgotten node no longer counts.
        MethodRule(Cluster.forget, .role(.admin), .changes("forgot node"), subject: .of(\ClusterForgetRequest.node)),
        MethodRule(
            Cluster.label,
            .role(.admin),
            .changes("changed the labels of"),
            subject: .of(\ClusterLabelRequest.node),
            flags: [.warnsInMinority]
        ),
        MethodRule(
            Cluster.schedule,
            .role(.admin),
            .changes("changed the scheduling of"),
            // `sctl node drain` polls with requests that change nothing.
            subject: .of { (request: ClusterScheduleRequest) in
                request.change == .none ? "" : "\(request.node): \(request.change)"
            },
            flags: [.warnsInMinority, .quietWithoutSubject]
        ),
    ]

    /// The methods about the node that is called, including gRPC's standard ones.
    private static let node: [MethodRule] = [
        MethodRule(StellarMethods.Version.version, .role(.view), .reads, scope: .open),
        MethodRule(StellarMethods.Health.health, .role(.view), .reads, scope: .open, filter: .nodeHealth),
        MethodRule(RPCMethod("grpc.health.v1.Health", "Check"), .role(.view), .reads, scope: .open),
        MethodRule(RPCMethod("grpc.health.v1.Health", "Watch"), .role(.view), .reads, scope: .open),
        MethodRule(
            RPCMethod("grpc.reflection.v1.ServerReflection", "ServerReflectionInfo"),
            .role(.view),
            .reads,
            scope: .open
        ),
        MethodRule(
            RPCMethod("grpc.reflection.v1alpha.ServerReflection", "ServerReflectionInfo"),
            .role(.view),
            .reads,
            scope: .open
        ),
    ]

    private static let monitor: [MethodRule] = [
        MethodRule(Monitor.metrics, .role(.view), .reads),
        MethodRule(Monitor.history, .role(.view), .reads, scope: .app(\MonitorHistoryRequest.app)),
        MethodRule(Monitor.risks, .role(.view), .reads, scope: .open, filter: .risks),
        MethodRule(Monitor.alerts, .role(.view), .reads, scope: .open, filter: .alerts),
        MethodRule(Monitor.addReceiver, .role(.admin), .changes("added an alert receiver")),
        MethodRule(
            Monitor.deleteReceiver,
            .role(.admin),
            .changes("removed alert receiver"),
            subject: .of(\MonitorReceiverRequest.name)
        ),
        MethodRule(
            Monitor.testReceiver,
            .role(.admin),
            .changes("tested alert receiver"),
            subject: .of(\MonitorReceiverRequest.name)
        ),
    ]
}

extension ResponseFilter {
    fileprivate static let nodeHealth: ResponseFilter = .init { (response: inout HealthHealthResponse, login) in
        response.health.limit(to: login)
    }

    fileprivate static let clusterHealth: ResponseFilter = .init { (cluster: inout ClusterHealthResponse, login) in
        for index in cluster.nodes.indices where cluster.nodes[index].hasHealth {
            cluster.nodes[index].health.limit(to: login)
        }
        cluster.problems.hideDetails()
        cluster.warnings.hideDetails()
        cluster.backups = ""
    }

    fileprivate static let status: ResponseFilter = .init { (status: inout ClusterStatusResponse, _) in
        for index in status.nodes.indices where status.nodes[index].hasStore {
            status.nodes[index].store.quarantined = []
        }
    }

    fileprivate static let risks: ResponseFilter = .init { (list: inout MonitorRisksResponse, login) in
        list.risks.removeAll { !login.covers(name: $0.subject) }
    }

    fileprivate static let alerts: ResponseFilter = .init { (list: inout MonitorAlertsResponse, login) in
        list.alerts.removeAll { !login.covers(name: $0.app) }
        list.receivers = []
    }
}

extension HealthNodeHealth {
    fileprivate mutating func limit(to login: AccessIdentity) {
        // A kind without a slash is one of the node's totals.
        diskUsage.removeAll { usage in
            usage.kind.split(separator: "/", maxSplits: 1).dropFirst().contains { !login.covers(name: String($0)) }
        }
        problems.hideDetails()
        warnings.hideDetails()
    }
}
