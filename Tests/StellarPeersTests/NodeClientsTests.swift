import StellarAPI
import StellarCore
import StellarRPC
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarPeers
@testable import StellarState

struct NodeClientsTests {
    @Test func errorNamesTheNode() async { await expectErrorNamesTheNode(at: "127.0.0.1:1") }

    /// Only the runner's network namespace keeps this call on the machine.
    @Test(.requires(.root)) func errorHidesTheTunnelAddress() async { await expectErrorNamesTheNode(at: "249.0.0.1:1") }

    private func expectErrorNamesTheNode(at address: String) async {
        let clients = NodeClients(tls: nil, isRemoved: { _ in false }, logger: FakeClusterNode.silent)
        var node = NodeView.unknown("berlin")
        node.address = address
        let results = await clients.call([node], limit: .seconds(1)) { try await $0.health.health() }
        let message = NodeResult(node: node, result: results.first?.result).failure?.message ?? ""
        #expect(message.contains("berlin") && !message.contains("249."), "\(message)")
        await clients.close()
    }
}
