import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

/// `stellar.services.volume.v1.Volumes`.
struct VolumeService: Sendable {
    var volumes: VolumeOperations
    var permissions: Permissions

    var service: RPCService {
        typealias Methods = StellarMethods.Volumes
        return RPCService(
            name: Methods.serviceName,
            methods: [
                .unary(Methods.list) { (request: VolumeListRequest, _) in try await volumes.list(request) },
                .unary(Methods.create, checkedBy: permissions) { (request: VolumeCreateRequest, _) in
                    try await volumes.create(request)
                },
                .unary(Methods.delete, checkedBy: permissions) { (request: VolumeDeleteRequest, _) in
                    try await volumes.delete(request)
                },
                .serverStreaming(Methods.copy) { (request: VolumeCopyRequest, writer, call) in
                    try await permissions.acting(for: call) { try await volumes.copy(request, writer) }
                },
                .serverStreaming(Methods.move) { (request: VolumeCopyRequest, writer, call) in
                    try await permissions.acting(for: call) { try await volumes.move(request, writer) }
                },
                .serverStreaming(Methods.backup) { (request: VolumeBackupRequest, writer, call) in
                    try await permissions.acting(for: call) { try await volumes.backup(request, writer) }
                },
                .bidirectional(Methods.restore) {
                    (requests: RPCRequests<VolumeRestoreRequest>, writer, call) in
                    try await permissions.acting(for: call) { try await volumes.restore(requests, writer, call) }
                },
            ]
        )
    }
}
