import StellarCore
import StellarNet
import StellarPeers
import StellarState
import StellarSystem
import Synchronization

/// Decides when the daemon must restart, because the host has replaced an address that gossip or the API listens on.
struct AddressChange {
    private let bound: Set<IPv4Address>
    /// The host's addresses when it last had all bound ones.
    private var before: [AddressDetection.Candidate] = []

    init(bound: Set<IPv4Address>) { self.bound = bound }

    /// - Parameter next: Returns the addresses that a restarted daemon would bind, or nil if it would not start.
    mutating func needsRestart(given own: [AddressDetection.Candidate], next: () -> Set<IPv4Address>?) -> Bool {
        // A daemon that started before the network was up is bound to the loopback address.
        guard !bound.isSubset(of: own.filter(\.isUsable).map(\.address)) else {
            before = own
            return false
        }
        guard let wanted = next(), wanted != bound, wanted.isSubset(of: own.map(\.address)) else { return false }
        // An outage of one interface must not move the node to another network that it was on all along.
        let interfaces = before.filter { bound.contains($0.address) }.map(\.interface)
        let successors = own.filter { $0.isUsable && (interfaces.contains($0.interface) || !before.contains($0)) }
        return wanted.subtracting(bound).isSubset(of: successors.map(\.address))
    }

    /// Returns when the daemon must restart. Throws if the task is cancelled.
    static func wait(_ context: DaemonContext, reload: @Sendable () throws -> DaemonConfiguration) async throws {
        let change = AddressChange(bound: context.configuration.boundAddresses)
        let state = Mutex((change: change, last: [AddressDetection.Candidate]()))
        let controller = Controller(
            failure: "cannot read the host's addresses",
            interval: AddressKeeper.pollInterval,
            clock: context.clock,
            logger: context.logger("cluster")
        )
        await controller.run(on: [AddressWatch.changes()]) {
            let own = AddressDetection.candidates().filter { $0.interface != context.configuration.bridge }
            let needsRestart = state.withLock { state in
                guard exchange(&state.last, with: own) != own else { return false }
                return state.change.needsRestart(given: own, next: { try? reload().boundAddresses })
            }
            if needsRestart { controller.stop() }
        }
        try Task.checkCancellation()
    }
}
