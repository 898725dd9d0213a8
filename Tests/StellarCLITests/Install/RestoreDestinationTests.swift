import StellarAPI
import Testing

@testable import StellarCLI

struct RestoreDestinationTests {
    @Test func aRestoreThatWaitsForASiteExitsWith10() throws {
        var result = BackupEvent()
        try ClusterInit.check(result, notes: [])
        result.awaitedSites = ["till-paris waits"]
        let waiting = #expect(throws: Failure.self) { try ClusterInit.check(result, notes: []) }
        #expect(waiting?.status == .waitingForNode)
        result.notRunning = ["blog is down"]
        let failure = #expect(throws: Failure.self) { try ClusterInit.check(result, notes: []) }
        #expect(failure?.status == .notRunning && failure?.messages == ["blog is down", "till-paris waits"])
    }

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
