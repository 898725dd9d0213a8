import StellarAgent
import StellarCore
import StellarNet
import StellarState

/// Implements `NetworkPort` on the host, through ``ContainerNetwork``.
struct HostNetwork: NetworkPort {
    var network: ContainerNetwork
    var nodeNetwork: NodeNetwork
    var services: ServiceAddresses

    func namespacePath(_ id: ContainerID) -> String { network.namespacePath(id.description) }

    func makeNamespace(_ id: ContainerID) async throws {
        try await network.makeNamespace(id.description)
    }

    func attach(_ id: ContainerID, loopbackOnly: Bool) async throws -> IPv4Address? {
        // Never start a container on a subnet that may belong to another node.
        if !loopbackOnly { try await nodeNetwork.confirmedSubnet() }
        async let attachment = network.attach(id.description, loopbackOnly: loopbackOnly)
        // The process may resolve names and connect as soon as it starts.
        if !loopbackOnly {
            try? await services.update()
            try await services.members.update()
        }
        return try await attachment.address
    }

    func isAttached(_ id: ContainerID) async throws -> Bool {
        try await network.check(id.description)
    }

    func address(_ id: String) async throws -> IPv4Address? {
        try await network.attachment(id)?.address
    }

    func detach(_ id: String) async throws {
        try await network.detach(id)
    }

    func attachedIDs() async throws -> [String] {
        try await network.attachedIDs()
    }
}
