import StellarAPI
import StellarAgent
import StellarCore
import StellarHost
import StellarNet
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarProxy
import StellarState
import SwiftProtobuf

/// Connects the orchestrator to the real cluster, network and proxy.
struct ClusterEnvironment: OrchestratorEnvironment {
    /// How long to wait for a node's port check. If it times out, the node checks when it starts the containers.
    private static let portCheckTimeout = Duration.seconds(1)
    /// How long to wait for a node's memory figures. Without them, the node updates its replicas in place.
    private static let memoryTimeout: Duration = .seconds(1)

    var cluster: ClusterOperations
    var network: NodeNetwork
    var proxy: NodeProxy
    var routes: RouteConfirmation
    var urls: URLCheck
    var hostPaths: HostPathRecords
    /// The containerd namespace.
    var namespace: String
    /// Names the process that is listening on a port of this host.
    var portHolder: @Sendable (PublishedPort) -> String?

    var proxyPorts: [UInt16] { [proxy.settings.httpPort, proxy.settings.httpsPort].map { UInt16(clamping: $0) } }

    func nodes() async -> [NodeView] { await cluster.nodes() }

    func nodeChanges() -> any AsyncSequence & Sendable { cluster.gossip.changes() }

    func agent(of node: NodeView) -> any AppNode { RemoteNode(view: node, clients: cluster.clients) }

    func isCutOff() async -> Bool { await network.isCutOff }

    func checkProxySettings(of app: App) async throws { try await proxy.check(app) }

    func httpStatus(of endpoint: Endpoint, at address: IPv4Address, within timeout: Duration) async -> Int? {
        let replica = ProxyTarget(address: address, port: endpoint.port)
        let response = await URLCheck.response(
            of: replica,
            host: (endpoint.host ?? "").replacing("*", with: "stellar-check"),
            options: endpoint.http ?? .init(),
            within: timeout
        )
        return if case .status(let code) = response { code } else { nil }
    }

    func canConnect(to port: UInt16, at address: IPv4Address, within timeout: Duration) async -> Bool {
        (try? await ProxyTarget(address: address, port: port).connect(within: timeout)) != nil
    }

    func confirmRoutes(of desired: DesiredApp, on nodes: [NodeView]) async -> [String: StellarError] {
        var errors = await routes.confirm(desired, on: nodes.filter(\.isAvailable))
        // The proxy and the firewall of a machine keep working without its daemon.
        for node in nodes where !node.isAvailable {
            guard await HostPresence.probe(node.address, delay: node.distance.delay) != .noResponse else { continue }
            errors[node.id] = StellarError(.unavailable, node.standing)
        }
        return errors
    }

    func checkURLs(of desired: DesiredApp) async -> [URLReport] {
        await urls.reports(for: desired)
    }

    func findHostPaths(_ paths: [String]) async -> [String: HostPathContents] {
        let results = await cluster.everywhere {
            try await hostPaths.find(paths)
        } there: {
            try await $0.findHostPaths(.with { $0.paths = paths }).contents
        }
        return results.reduce(into: [:]) { $0[$1.node.id] = $1.value }
    }

    func memory(of replicas: [ContainerID], on nodes: [NodeView]) async -> [String: NodeMemory] {
        var cluster: ClusterOperations = cluster
        cluster.limit = Self.memoryTimeout
        let request: PeerNodeMemoryRequest = PeerNodeMemoryRequest(replicas)
        let results: [NodeResult<PeerNodeMemoryResponse>] = await cluster.everywhere(nodes) {
            request.response(namespace: namespace)
        } there: {
            try await $0.memory(request)
        }
        return results.reduce(into: [:]) { found, result in found[result.node.id] = result.value?.decoded }
    }

    func conflicts(with ports: [PublishedPort], on names: Set<String>) async -> [PortConflict] {
        var cluster = cluster
        cluster.limit = Self.portCheckTimeout
        let nodes = await cluster.nodes().filter { names.contains($0.id) }
        let request = PeerNodeTakenPortsRequest.with { $0.ports = ports.map(\.description) }
        let results = await cluster.everywhere(nodes) {
            try await request.response(holder: portHolder).taken
        } there: {
            try await $0.takenPorts(request).taken
        }
        return results.flatMap { result in
            (result.value ?? []).map { PortConflict(node: result.node.id, port: $0.port, process: $0.program) }
        }
    }

    func firewalled(_ ports: [PublishedPort], on names: Set<String>) async -> [String: Set<String>] {
        let nodes: [NodeView] = await cluster.nodes().filter { names.contains($0.id) }
        let request: PeerNodeTakenPortsRequest = .with {
            $0.ports = ports.map(\.description)
            $0.checksFirewall = true
        }
        let results = await cluster.everywhere(nodes) {
            try await request.response(holder: portHolder).firewalled
        } there: {
            try await $0.takenPorts(request).firewalled
        }
        return results.reduce(into: [:]) { found, result in found[result.node.id] = result.value.map { Set($0) } }
    }
}

extension PeerNodeTakenPortsRequest {
    /// Lists the requested ports that a process on this host is using, and those that its firewall drops.
    func response(holder: @Sendable (PublishedPort) -> String?) async throws -> PeerNodeTakenPortsResponse {
        var response: PeerNodeTakenPortsResponse = PeerNodeTakenPortsResponse()
        let firewall: HostFirewall? = checksFirewall ? try await HostFirewall.read() : nil
        for text in ports {
            guard let port = try? PublishedPort.parse(text) else { continue }
            if firewall?.drops(port) == true { response.firewalled.append(text) }
            guard let program = holder(port) else { continue }
            response.taken.append(
                .with {
                    $0.port = text
                    $0.program = program
                }
            )
        }
        return response
    }
}
