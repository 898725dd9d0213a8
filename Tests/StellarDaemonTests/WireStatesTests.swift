import StellarAPI
import StellarCore
import StellarPlanning
import Testing

@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarState

/// Clients know all states that the daemon sends as strings.
struct WireStatesTests {
    @Test func clientsKnowEveryState() {
        #expect(SlotState.allCases.allSatisfy { ReplicaState(rawValue: $0.rawValue) != nil })
        #expect(PullStep.State.allCases.allSatisfy { PullState(rawValue: $0.rawValue) != nil })
        #expect(NodeView.Status.allCases.allSatisfy { NodeStatus(rawValue: $0.rawValue) != nil })
        #expect(VolumeProgress.Step.allCases.allSatisfy { VolumeStep(rawValue: $0.rawValue) != nil })
    }

    @Test(arguments: [("", "completed"), ("completed", "completed"), ("scheduled", "scheduled"), ("idle", "idle")])
    func aStoppedReplicaHasOneWord(restingState: String, word: String) throws {
        let id = ContainerID(app: "shop", service: "job", replica: 0)
        var progress = SlotProgress(id: id, node: "a", state: .stopped, message: "", log: [])
        progress.restingState = restingState
        let message = progress.message(own: "a")
        #expect(message.state == word)
        let received = try #require(SlotProgress(message))
        #expect(received.state == .stopped && received.restingState == word)
    }
}
