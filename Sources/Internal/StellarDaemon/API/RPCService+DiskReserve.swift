import NIOCore
import StellarAPI
import StellarRPC
import StellarState
import StellarSystem

extension RPCService {
    /// The methods that free disk space.
    private static let methodsThatFreeSpace: Set<RPCMethod> = [
        StellarMethods.Application.delete,
        StellarMethods.Application.stop,
        StellarMethods.Images.delete,
        StellarMethods.Images.prune,
        StellarMethods.Volumes.delete,
        StellarMethods.Volumes.purge,
    ]

    /// Lets the methods that free disk space use the reserve.
    func freeingSpace(with reserve: DiskReserve) -> RPCService {
        let handlers = methods.map { handler -> RPCMethodHandler in
            guard Self.methodsThatFreeSpace.contains(RPCMethod(name, handler.name)) else { return handler }
            switch handler.body {
            case .unary(let body):
                return .unary(bytes: handler.name) { request, call in
                    try await reserve.use(for: call) { try await body(request, call) }
                }
            case .serverStreaming(let body):
                return .serverStreaming(bytes: handler.name) { request, call in
                    try await reserve.use(for: call) { try await body(request, call) }
                }
            case .streaming: preconditionFailure("no single request")  // why: the table has no such method
            }
        }
        return RPCService(name: name, methods: handlers, authorizer: authorizer)
    }
}

extension DiskReserve {
    /// Runs a call that frees space. A login that is limited to some apps must not pause the others, even through another node.
    func use<Result>(for call: RPCServerCall, _ body: () async throws -> Result) async rethrows -> Result {
        let relayed = call.metadata[Requester.header].flatMap { Requester(relayed: $0, policy: PrivilegePolicy()) }
        return try await use(isLimited: call.caller.isLimited || relayed?.apps.isEmpty == false, body)
    }

    func use<Result>(isLimited: Bool, _ body: () async throws -> Result) async rethrows -> Result {
        try await isLimited ? borrowing(body) : spending(body)
    }
}
