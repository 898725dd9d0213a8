import StellarAPI
import StellarRPC
import StellarSystem

extension RPCService {
    private static let methodsThatFreeSpace: Set<RPCMethod> = [
        StellarMethods.Application.delete, StellarMethods.Application.deleteStream,
        StellarMethods.Application.stopStream,
        StellarMethods.Images.delete, StellarMethods.Images.prune, StellarMethods.Volumes.delete,
        StellarMethods.Volumes.purge, StellarMethods.Node.deleteContainer, StellarMethods.Node.deleteImage,
    ]

    /// Lets the methods that free disk space use the reserve.
    func freeingSpace(with reserve: DiskReserve) -> RPCService {
        let handlers = methods.map { handler -> RPCMethodHandler in
            guard Self.methodsThatFreeSpace.contains(RPCMethod(name, handler.name)) else { return handler }
            switch handler.body {
            case .unary(let body):
                return .unary(bytes: handler.name) { request, call in
                    try await reserve.spending { try await body(request, call) }
                }
            case .serverStreaming(let body):
                return .serverStreaming(bytes: handler.name) { request, call in
                    try await reserve.spending { try await body(request, call) }
                }
            case .streaming(let body):
                return .streaming(bytes: handler.name) { call in try await reserve.spending { try await body(call) } }
            }
        }
        return RPCService(name: name, methods: handlers, authorizer: authorizer)
    }
}
