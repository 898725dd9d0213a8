import Glibc
import StellarAgent
package import StellarCore
package import StellarNet
import StellarState

/// Implements `NetworkBackend` on the host, through ``ContainerNetwork``.
package struct HostNetwork: NetworkBackend {
    package var network: ContainerNetwork
    package var nodeNetwork: NodeNetwork
    package var services: ServiceAddresses

    package init(network: ContainerNetwork, nodeNetwork: NodeNetwork, services: ServiceAddresses) {
        self.network = network
        self.nodeNetwork = nodeNetwork
        self.services = services
    }

    func namespacePath(_ id: ContainerID) -> String { network.namespacePath(id.description) }

    package func makeNamespace(_ id: ContainerID) async throws {
        try await network.makeNamespace(id.description)
    }

    package func attach(_ id: ContainerID, loopbackOnly: Bool) async throws -> IPv4Address? {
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

    package func isAttached(_ id: ContainerID) async throws -> Bool {
        try await network.check(id.description)
    }

    package func isProcess(_ pid: UInt32, outsideNamespaceOf id: ContainerID) -> Bool {
        var joined = stat()
        var current = stat()
        guard stat("/proc/\(pid)/ns/net", &joined) == 0, stat(namespacePath(id), &current) == 0 else { return false }
        return joined.st_dev == current.st_dev && joined.st_ino != current.st_ino
    }

    package func address(_ id: String) async throws -> IPv4Address? {
        try await network.attachment(id)?.address
    }

    package func detach(_ id: String) async throws {
        try await network.detach(id)
    }

    package func attachedIDs() async throws -> [String] {
        try await network.attachedIDs()
    }
}
