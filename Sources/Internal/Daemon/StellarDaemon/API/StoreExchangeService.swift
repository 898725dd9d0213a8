import StellarAPI
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarStore
import StellarSystem

/// Implements the gRPC service `io.stellar.peer.v1.Store`, which other nodes call to sync their stores with this one.
struct StoreExchangeService: Sendable {
    var store: ReplicatedStore

    var service: RPCService {
        RPCService(
            name: StellarMethods.PeerStore.serviceName,
            methods: [
                .bidirectional(StellarMethods.PeerStore.exchange) {
                    (requests: RPCRequests<PeerExchangeFrame>, responses: RPCResponseWriter<PeerExchangeFrame>, call) in
                    try await store.answer(
                        on: StoreChannel(
                            send: { try await responses.send(PeerExchangeFrame($0)) },
                            receive: { try await requests.nextFrame() },
                            // The stream ends when this returns.
                            finish: {}
                        ),
                        from: HostPort(call.caller.address)?.host ?? call.caller.address
                    )
                }.accepting(requestsUpTo: StoreExchange.maximumMessageBytes + (64 << 10)),
                .unary(StellarMethods.PeerStore.seen) { (request: PeerSeenRequest, _) in
                    var response = PeerSeenResponse()
                    response.stamp = store.stamp(of: request.origin).rawValue
                    return response
                },
            ]
        )
    }
}
