import StellarAPI
import StellarCore
import StellarRPC
import Testing

@testable import DaemonFakes
@testable import StellarPeers
@testable import StellarState

struct NodeClientsTests {
    @Test(arguments: ["127.0.0.1:1", "249.0.0.1:1"]) func errorNamesTheNode(address: String) async {
        let clients = NodeClients(tls: nil, isRemoved: { _ in false }, logger: FakeClusterNode.silent)
        var node = NodeView.unknown("berlin")
        node.address = address
        let results = await clients.call([node], limit: .seconds(1)) { try await $0.health.health() }
        let message = NodeResult(node: node, result: results.first?.result).failure?.message ?? ""
        #expect(message.contains("berlin") && !message.contains("249."), "\(message)")
        await clients.close()
    }
}
