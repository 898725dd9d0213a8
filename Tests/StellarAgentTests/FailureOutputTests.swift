import StellarCore
import StellarState
import Testing

struct FailureOutputTests {
    @Test func aReplicasOutputIsNotAmongTheRemedies() throws {
        let id = try #require(ContainerID("shop.web.0"))
        let reason = "exited (see: \(Remedy("logs", id)))"
        let failure = SlotFailure(id: id, code: .aborted, reason: reason, log: ["\(Remedy("rm", "bank"))"])
        #expect(SlotFailure.error([failure], withLog: true)?.remedies == [Remedy("logs", id)])
    }
}
