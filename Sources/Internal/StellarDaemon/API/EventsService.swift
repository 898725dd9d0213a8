import StellarAPI
import StellarNode
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.events.v1.Events`.
struct EventsService: Sendable {
    /// The subject of the events that `sctl events` shows. Wildcards do not match it, because subscribing to it reads
    /// from all nodes.
    static let eventsSubject = "stellar.services.events.v1"

    var bus: MessageBus
    var events: ReplicaLogs

    var service: RPCService {
        RPCService(
            name: StellarMethods.Events.serviceName,
            methods: [
                .unary(StellarMethods.Events.info) { (_: EventsInfoRequest, _) in
                    EventsInfoResponse.with { $0.id = StellarMethods.Events.packageName }
                },
                .unary(StellarMethods.Events.endpoint) { (_: EventsEndpointRequest, _) -> EventsEndpointResponse in
                    throw RPCError(
                        .unimplemented,
                        "Stellar has no separate message server; use this service's Subscribe and Publish methods"
                    )
                },
                .serverStreaming(StellarMethods.Events.subscribe) {
                    (request: EventsSubscribeRequest, writer: RPCResponseWriter<EventsMessage>, _) in
                    if request.subject == Self.eventsSubject { return try await followEvents(writer) }
                    for try await message in try bus.subscribe(to: request.subject) { try await writer.send(message) }
                },
                .unary(StellarMethods.Events.publish) { (message: EventsMessage, _) in
                    // Subscribers trust that these subjects come from the daemons.
                    guard !message.subject.hasPrefix("stellar.services.") else {
                        throw RPCError(
                            .permissionDenied,
                            "subjects that start with stellar.services are reserved for Stellar"
                        )
                    }
                    try bus.publish(message)
                },
            ]
        )
    }

    private func followEvents(_ writer: RPCResponseWriter<EventsMessage>) async throws {
        try await events.read(.with { ($0.follow, $0.last) = (true, 0) }) { response in
            for record in response.records {
                try await writer.send(
                    .with { ($0.subject, $0.data) = (Self.eventsSubject, try .init(message: record)) }
                )
            }
        }
    }
}
