import FoundationEssentials
package import StellarCore
import StellarRPC
import StellarSystem
import SwiftProtobuf

/// The parts of a container that are set again before each new task.
extension ContainerRuntime {
    /// The extension with the OCI spec that the container was created with, which has no CDI edits.
    private static let originalExtension = "stellar.io/extensions/OriginalSpec"

    /// Looks up a container's devices again, because a reboot changes their numbers, and a driver upgrade its files.
    package func refreshDevices(of service: Service, container id: String) async throws {
        guard !service.devices.isEmpty else { return }
        let stored = try await record(id)
        let original = stored.extensions[Self.originalExtension] ?? stored.spec
        var specification = try JSONDecoder().decode(OCISpecification.self, from: original.value)
        let devices = try await blocking { try HostMounts.run { try ServiceDevices(service) } }
        devices.apply(to: &specification)

        var request = ContainerdContainersUpdateContainerRequest()
        request.container = stored
        request.container.spec.value = Data(try specification.json())
        guard request.container != stored else { return }
        request.container.extensions[Self.originalExtension] = original
        request.updateMask.paths = ["spec", "extensions"]
        try await call(ContainersMethod.update, request, naming: "container \"\(id)\"")
    }

    /// Gives the process's user its secret files. They are written before that user has been looked up in the image.
    package func setSecretOwners(of service: Service, container id: String) async throws {
        guard let secrets, service.secrets.contains(where: \.belongsToProcess) else { return }
        let specification = try JSONDecoder().decode(OCISpecification.self, from: try await record(id).spec.value)
        try await blocking {
            try secrets.setOwners(for: service, container: id, processUser: specification.process.user.uid)
        }
    }
}
