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
                    try await sendLogs(request, for: call.caller, to: writer)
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
                }.accepting(requestsUpTo: ApplicationCreateRequest.maximumSize + (64 << 10)),
                .bidirectional(StellarMethods.Replicas.forward) {
                    (requests: ReplicaConnections.Requests, responses: ReplicaConnections.Responses, call) in
                    try await connections.run(requests, responses, call, by: permissions.requester(of: call))
                },
            ]
        )
    }

    private func sendLogs(
        _ request: ReplicaLogsRequest,
        for caller: Caller,
        to writer: RPCResponseWriter<ReplicaLogsResponse>
    ) async throws {
        let literals: LogLiterals? = try LogLiterals(of: request)
        guard let viewer = ViewerLogs(for: caller, store: logs.cache.store, literals: literals) else {
            return try await logs.read(request) { try await writer.send($0) }
        }
        // The files have the secrets, so no node may search them for this caller.
        var unfiltered: ReplicaLogsRequest = request
        unfiltered.searchTexts = []
        try await logs.read(unfiltered) { response in
            var shown: ReplicaLogsResponse = response
            shown.records = viewer.masking(response.records)
            try await writer.send(shown)
        }
        let rest: [ReplicaLogRecord] = viewer.finish()
        if !rest.isEmpty { try await writer.send(.with { $0.records = rest }) }
    }
}
