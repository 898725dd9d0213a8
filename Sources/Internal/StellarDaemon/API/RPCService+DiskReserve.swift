import NIOCore
import StellarAPI
import StellarRPC
import StellarSystem
import SwiftProtobuf

extension RPCService {
    /// The methods that free disk space, with the types of their requests.
    private static let methodsThatFreeSpace: [RPCMethod: any Message.Type] = [
        StellarMethods.Application.delete: ApplicationDeleteRequest.self,
        StellarMethods.Application.deleteStream: ApplicationDeleteRequest.self,
        StellarMethods.Application.stopStream: ApplicationStopRequest.self,
        StellarMethods.Images.delete: ImagesDeleteRequest.self,
        StellarMethods.Images.prune: ImagesPruneRequest.self,
        StellarMethods.Volumes.delete: VolumeDeleteRequest.self,
        StellarMethods.Volumes.purge: VolumePurgeRequest.self,
        StellarMethods.Node.deleteContainer: RuntimeDeleteContainerRequest.self,
        StellarMethods.Node.deleteImage: RuntimeDeleteImageRequest.self,
    ]

    /// Lets the methods that free disk space use the reserve.
    func freeingSpace(with reserve: DiskReserve) -> RPCService {
        let handlers = methods.map { handler -> RPCMethodHandler in
            guard let type = Self.methodsThatFreeSpace[RPCMethod(name, handler.name)] else { return handler }
            // Using the reserve freezes the containers of all apps, so a request that is refused must not get that far.
            @Sendable func admit(_ bytes: ByteBuffer, of call: RPCServerCall) async throws {
                guard call.caller.isLimited else { return }
                guard let request = try? type.init(serializedBytes: Array(bytes.readableBytesView)) else {
                    throw RPCError(.invalidArgument, "the request is not a valid \(type.protoMessageName)")
                }
                try await withStatus { try call.accept(request) }
            }
            switch handler.body {
            case .unary(let body):
                return .unary(bytes: handler.name) { request, call in
                    try await admit(request, of: call)
                    return try await reserve.spending { try await body(request, call) }
                }
            case .serverStreaming(let body):
                return .serverStreaming(bytes: handler.name) { request, call in
                    try await admit(request, of: call)
                    try await reserve.spending { try await body(request, call) }
                }
            case .streaming: preconditionFailure("no single request")  // why: the table has no such method
            }
        }
        return RPCService(name: name, methods: handlers, authorizer: authorizer)
    }
}
