import StellarAPI
import StellarClient
import StellarCore
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes

/// The safeguards that sctl has as questions also protect a program.
struct LibraryChangeTests {
    @Test func aLabelThatExposesAPortNeedsConsent() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Network.ports) { (_: NetworkPortsRequest) in
                    NetworkPortsResponse.with { $0.preview.exposedServices = ["shop.db"] }
                },
                daemon.accepts(StellarMethods.Cluster.label, ClusterLabelRequest.self),
            ]
        } _: { address, daemon in
            try await ClusterClient.withClient(to: .address(address)) { client in
                let error = await #expect(throws: NodeError.self) {
                    try await client.labelNode("a", setting: ["db": "1"])
                }
                #expect(error?.kind == .blocked && !daemon.requests.contains { $0.hasPrefix("Label") })
                try await client.labelNode("a", setting: ["db": "1"], allowingPublicPorts: true)
                #expect(daemon.requests.last?.hasPrefix("Label") == true)
            }
        }
    }

    /// An unset variable in a caller must not turn a copy into a restore in place.
    @Test(arguments: [RestoreOptions(newName: ""), RestoreOptions(source: .at(""))])
    func anEmptyNameIsRefused(options: RestoreOptions) async throws {
        try await ClusterClient.withClient(to: .address("unix:///nonexistent")) { client in
            let error = await #expect(throws: StellarError.self) {
                try await client.prepareRestore(of: "shop", options: options)
            }
            #expect(error?.code == .invalidArgument)
        }
    }
}
