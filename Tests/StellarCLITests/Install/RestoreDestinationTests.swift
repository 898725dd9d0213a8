import Testing

@testable import StellarCLI

struct RestoreDestinationTests {
    @Test func namesTheClusterThatTheNextCommandReaches() {
        func text(current: String = "new", socket: String? = nil, _ variables: [String: String] = [:]) -> String {
            ClusterInit.destination(restored: "new", current: current, socket: socket) { variables[$0] }
        }
        #expect(text().contains("go to the new server"))
        #expect(text(current: "old").contains("still go to the context old"))
        #expect(text(["STELLAR_ADDR": "edge"]).contains("still go to edge"))
        #expect(text(socket: "unix:///s").contains("this machine"))
        #expect(text(current: "old", ["STELLAR_CONTEXT": "new", "STELLAR_ADDR": "edge"]) == text())
    }
}
