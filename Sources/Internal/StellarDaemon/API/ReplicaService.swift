import StellarAPI
import StellarHost
import StellarPeers
import StellarRPC
import StellarRPCProtobuf

/// Implements the gRPC service `stellar.services.replica.v1.Replicas`.
struct ReplicaService: Sendable {
    var logs: ReplicaLogs
    var events: ReplicaLogs
    var commands: ReplicaCommands
    var connections: ReplicaConnections
    var meter: ReplicaMeter
    var permissions: Permissions

    var service: RPCService {
        RPCService(
            name: StellarMethods.Replicas.serviceName,
            methods: [
                .serverStreaming(StellarMethods.Replicas.logs) {
                    (request: ReplicaLogsRequest, writer: RPCResponseWriter<ReplicaLogsResponse>, _) in
                    try await logs.read(request) { try await writer.send($0) }
                },
                .serverStreaming(StellarMethods.Replicas.events) {
                    (request: ReplicaLogsRequest, writer: RPCResponseWriter<ReplicaLogsResponse>, _) in
                    try await events.read(request) { try await writer.send($0) }
                },
                .unary(StellarMethods.Replicas.usage) { (request: ReplicaUsageRequest, _) in
                    try await meter.read(request, cache: logs.cache)
                },
                .bidirectional(StellarMethods.Replicas.exec) {
                    (requests: ReplicaCommands.Requests, responses: ReplicaCommands.Responses, call) in
                    try await commands.run(requests, responses, call, by: permissions.requester(of: call))
                },
                .bidirectional(StellarMethods.Replicas.forward) {
                    (requests: ReplicaConnections.Requests, responses: ReplicaConnections.Responses, call) in
                    try await connections.run(requests, responses, call, by: permissions.requester(of: call))
                },
            ]
        )
    }
}
