import StellarAgent
package import StellarCore
package import StellarNet
import StellarState
import StellarSystem

/// Implements `NetworkBackend` on the host, through ``ContainerNetwork``.
package struct HostNetwork: NetworkBackend {
    package var network: ContainerNetwork
    package var nodeNetwork: NodeNetwork
    package var services: ServiceAddresses
    private let isDaemonStopping: @Sendable () -> Bool

    /// How long a start waits for the shutdown to cancel it. This exceeds the daemon's shutdown timeout.
    private static let cancellationLimit = Duration.seconds(20)

    package init(
        network: ContainerNetwork,
        nodeNetwork: NodeNetwork,
        services: ServiceAddresses,
        isDaemonStopping: @escaping @Sendable () -> Bool
    ) {
        self.network = network
        self.nodeNetwork = nodeNetwork
        self.services = services
        self.isDaemonStopping = isDaemonStopping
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
        do {
            return try await attachment.address
        } catch {
            // The IPAM plugin calls the API, which stops before the agent does. A failure would pause or roll back a deploy,
            // but a cancelled start continues after the restart.
            if isDaemonStopping() { try await HostClock.system.sleep(for: Self.cancellationLimit) }
            throw error
        }
    }

    package func isAttached(_ id: ContainerID) async throws -> Bool {
        try await network.check(id.description)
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
