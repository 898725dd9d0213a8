import StellarAPI
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarState

/// Implements the gRPC service `stellar.services.runtime.v1.Node` for this node's containers and images.
struct NodeService: Sendable {
    var runtime: ContainerRuntime
    var port: ContainerdBackend
    var apps: Orchestrator
    var permissions = Permissions()

    var service: RPCService {
        RPCService(name: StellarMethods.Node.serviceName, methods: containerMethods + imageMethods)
    }

    private var containerMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Node.info) { (_: RuntimeInfoRequest, _) in
                var response = RuntimeInfoResponse()
                response.id = StellarMethods.Node.packageName
                return response
            },
            .unary(StellarMethods.Node.containers) { (request: RuntimeContainersRequest, caller) in
                var response = RuntimeContainersResponse()
                let all = try await runtime.containers(filters: request.filters).map(RuntimeContainer.init)
                response.containers = permissions.shown(all, to: caller)
                return response
            },
            .unary(StellarMethods.Node.container) { (request: RuntimeContainerRequest, caller) in
                guard let info = try await runtime.container(request.id) else { throw Self.notFound(request.id) }
                var response = RuntimeContainerResponse()
                let container = RuntimeContainer(info)
                response.container = permissions.shown(container, to: caller)
                return response
            },
            .unary(StellarMethods.Node.setupContainerNetwork) { (_: RuntimeContainerNetworkRequest, _) in
                throw RPCError(.unimplemented, "containers get their network through CNI when they are created")
            },
            .unary(StellarMethods.Node.createContainer) { (request: RuntimeCreateContainerRequest, _) in
                try await create(request)
            },
            .unary(StellarMethods.Node.deleteContainer) { (request: RuntimeDeleteContainerRequest, _) in
                try await apps.restarts.replaceContainer(try Self.slot(request.id))
            },
            .unary(StellarMethods.Node.restartContainer) { (request: RuntimeRestartContainerRequest, _) in
                try await apps.restarts.restart(try Self.slot(request.id).description) { _ in }
            },
        ]
    }

    private var imageMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Node.images) { (_: RuntimeImagesRequest, _) in
                var response = RuntimeImagesResponse()
                response.images = try await runtime.images().map(RuntimeImage.init)
                return response
            },
            .unary(StellarMethods.Node.deleteImage) { (request: RuntimeDeleteImageRequest, _) in
                try await runtime.deleteImage(try Self.image(request.id))
            },
            .serverStreaming(StellarMethods.Node.pullImage) { request, writer, _ in
                try await pull(request, writer)
            },
        ]
    }

    /// As in the original Stellar, `application` and `container_id` together form the replica's id.
    private func create(_ request: RuntimeCreateContainerRequest) async throws {
        let name =
            request.application.isEmpty ? request.containerID : "\(request.application).\(request.containerID)"
        guard let id = ContainerID(name) else {
            throw RPCError(.invalidArgument, "invalid container id \"\(name)\": expected <app>.<service>.<replica>")
        }
        var service = try Service(request.service)
        service.name = id.service
        try await apps.commands.run(.addReplica(id, service, node: apps.context.node.id), waitsUntilReady: false) { _ in
        }
    }

    private func pull(
        _ request: RuntimePullImageRequest,
        _ writer: RPCResponseWriter<RuntimePullProgress>
    ) async throws {
        let image = try Self.image(request.image)
        let snapshotter = request.snapshotter.isEmpty ? Service.defaultSnapshotter : request.snapshotter
        try await ProgressRelay.run({ try await port.pull(image, snapshotter: snapshotter, progress: $0) }) { step in
            var message = RuntimePullProgress()
            message.ref = step.layer.isEmpty ? image : step.layer
            message.status = step.status.rawValue
            message.offset = step.offset
            message.total = step.total
            try await writer.send(message)
        }
    }

    private static func image(_ text: String) throws -> String {
        do {
            return try StellarCore.ImageReference.parse(text).description
        } catch {
            throw RPCError(.invalidArgument, "image: \(error)")
        }
    }

    private static func slot(_ id: String) throws -> ContainerID {
        guard let slot = ContainerID(id) else { throw notFound(id) }
        return slot
    }

    private static func notFound(_ id: String) -> RPCError { RPCError(.notFound, "container \(id) not found") }
}
