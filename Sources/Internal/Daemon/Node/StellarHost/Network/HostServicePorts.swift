import StellarCore
package import StellarNet
import StellarRuntime
import StellarState
package import StellarSystem

/// Opens the ports of this node's host-network containers to the containers of other nodes.
///
/// The address of such a container leads to the host, so opening all ports would expose sshd too. Compose files rarely declare
/// these ports, so the containers' listening sockets count as well as their endpoints.
package actor HostServicePorts {
    /// How often to look for new sockets, which the kernel does not announce. A TCP client retries after one and three seconds.
    private static let period = Duration.seconds(2)

    private let services: ServiceAddresses
    private let network: ContainerNetwork
    private let namespace: String
    private let controller: Controller
    private let clock: HostClock
    /// The result of the last search of the containers' descriptors, which is repeated only if its inputs change.
    private var lastSearch: (sockets: [UInt64: ListeningPort], containers: Set<ContainerID>, ports: [ListeningPort])?

    /// - Parameter namespace: The containerd namespace of the containers.
    package init(
        services: ServiceAddresses,
        network: ContainerNetwork,
        namespace: String,
        controller: Controller,
        clock: HostClock
    ) {
        self.services = services
        self.network = network
        self.namespace = namespace
        self.controller = controller
        self.clock = clock
    }

    /// Follows the containers until cancelled.
    ///
    /// - Parameter feeds: The changes of apps and replicas.
    package func run(on feeds: [any AsyncSequence & Sendable]) async {
        await controller.run(on: feeds) { try await self.update() }
    }

    private func update() async throws {
        let containers = await services.hostContainers()
        guard !containers.isEmpty else { return try await network.firewall.setHostPorts([]) }
        controller.wake(at: clock.now + Self.period)
        let declared = containers.flatMap(\.service.endpoints).map {
            ListeningPort($0.port, transport: $0.protocol == .udp ? .udp : .tcp)
        }
        let listening = try await listeningPorts(of: Set(containers.map(\.id)))
        try await network.firewall.setHostPorts(Set(declared + listening))
    }

    private func listeningPorts(of containers: Set<ContainerID>) async throws -> [ListeningPort] {
        guard let gateway = network.subnet?.gateway else { return [] }
        let sockets = try await blocking { PortHolder.listeningPorts(at: gateway) }
        if let lastSearch, lastSearch.sockets == sockets, lastSearch.containers == containers {
            return lastSearch.ports
        }
        let ports = try await blocking { [namespace] in
            let processes = containers.flatMap { ContainerCgroup(namespace: namespace, id: $0.description).processes() }
            return processes.flatMap { PortHolder.sockets(ofProcess: $0) }.compactMap { sockets[$0] }
        }
        lastSearch = (sockets, containers, ports)
        return ports
    }
}
