import StellarAPI
import StellarCore
import StellarHost
import StellarMonitoring
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarState
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.monitor.v1.Monitor`.
struct MonitorService: Sendable {
    var monitor: ClusterMonitor
    var cluster: ClusterOperations
    var cache: LiveAppCache
    var health: HealthService
    var containers: ReplicaMeter
    var permissions: Permissions

    var service: RPCService {
        RPCService(
            name: StellarMethods.Monitor.serviceName,
            methods: [
                .unary(StellarMethods.Monitor.metrics, checkedBy: permissions) {
                    (request: MonitorMetricsRequest, _, requester) in
                    try await metrics(of: request.node, for: requester)
                },
                .unary(StellarMethods.Monitor.history) { (request: MonitorHistoryRequest, _) in
                    try await history(request)
                },
                .unary(StellarMethods.Monitor.risks) { (_: Google_Protobuf_Empty, _) in
                    let risks = await monitor.risks()
                    return MonitorRisksResponse.with { $0.risks = risks }
                },
                .unary(StellarMethods.Monitor.alerts) { (_: Google_Protobuf_Empty, _) in
                    let alerts = await monitor.snapshot().alerts
                    return MonitorAlertsResponse.with {
                        $0.alerts = alerts.map(\.message)
                        $0.receivers = monitor.receivers.all
                    }
                },
                .unary(StellarMethods.Monitor.addReceiver) { (request: MonitorAddReceiverRequest, _) in
                    try await monitor.receivers.add(url: request.url, format: request.format)
                },
                .unary(StellarMethods.Monitor.deleteReceiver) { (request: MonitorReceiverRequest, _) in
                    try await monitor.receivers.delete(request.name)
                },
                .unary(StellarMethods.Monitor.testReceiver) { (request: MonitorReceiverRequest, _) in
                    try await monitor.receivers.test(request.name, from: cluster.own.id)
                },
            ]
        )
    }

    private func metrics(of node: String, for requester: Requester) async throws -> MonitorMetricsResponse {
        guard node.isEmpty || node == cluster.own.id else {
            return try await cluster.client(of: node, for: requester).monitor.metrics(MonitorMetricsRequest())
        }
        var metrics = MetricsText()
        metrics.add(host: await health.health(.problems))
        // If containerd is down, the other metrics are needed all the more. stellar_node_problems counts the fault.
        metrics.add(containers: (try? await containers.here()) ?? [], apps: cache.current.apps)
        metrics.add(requests: await monitor.meter.requests())
        metrics.add(cluster: await monitor.snapshot())
        return .with { $0.text = metrics.text }
    }

    private func history(_ request: MonitorHistoryRequest) async throws -> MonitorHistoryResponse {
        _ = try cache.current.desired(request.app)
        let results = await cluster.everywhere(cluster.members()) {
            await monitor.meter.history(request)
        } there: {
            try await $0.history(request)
        }
        return .with {
            $0.step = results.first?.value?.step ?? 0
            $0.points = MetricHistory.sum(results.flatMap { $0.value?.points ?? [] })
            $0.missing = results.missing()
        }
    }
}
