import StellarAPI
import StellarHost
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarState
import SwiftProtobuf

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
                    (request: ReplicaLogsRequest, writer: RPCResponseWriter<ReplicaLogsResponse>, call) in
                    let viewer: ViewerLogs? = ViewerLogs(for: call.caller, store: logs.cache.store)
                    try await logs.read(request) { response in
                        var shown: ReplicaLogsResponse = response
                        if let viewer { shown.records = viewer.masking(response.records) }
                        try await writer.send(shown)
                    }
                    if let rest = viewer?.finish(), !rest.isEmpty { try await writer.send(.with { $0.records = rest }) }
                },
                .serverStreaming(StellarMethods.Replicas.events) {
                    (request: ReplicaLogsRequest, writer: RPCResponseWriter<ReplicaLogsResponse>, call) in
                    let isViewer: Bool = call.caller.isViewer
                    try await events.read(request) { response in
                        var shown: ReplicaLogsResponse = response
                        if isViewer { shown.records = response.records.map(\.redactedEvent) }
                        try await writer.send(shown)
                    }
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
