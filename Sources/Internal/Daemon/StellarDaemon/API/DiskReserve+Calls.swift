import StellarAPI
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarState
import StellarSystem

extension DiskReserve {
    /// Runs a call that frees space. A login that is limited to some apps must not pause the others, even through another node.
    func use<Result>(for call: RPCServerCall, _ body: () async throws -> Result) async rethrows -> Result {
        let relayed = call.metadata[Requester.header].flatMap { Requester(relayed: $0, policy: PrivilegePolicy()) }
        return try await use(isLimited: call.caller.isLimited || relayed?.apps.isEmpty == false, body)
    }

    func use<Result>(isLimited: Bool, _ body: () async throws -> Result) async rethrows -> Result {
        try await isLimited ? borrowing(body) : spending(body)
    }
}
