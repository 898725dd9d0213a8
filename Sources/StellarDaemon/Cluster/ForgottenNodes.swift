import Logging
import StellarGossip
import StellarState
import StellarStore
import StellarSystem

/// Forgets the nodes that the others forgot while this one was unreachable.
///
/// `cluster forget` deletes what the node reported of itself, in the replicated store. So every node learns of it, also one
/// that was dead at the time of the command. A member that never reported anything, such as Serf's agent or an invented one, goes
/// by itself when it has been dead for an hour.
struct ForgottenNodes: Sendable {
    static let period = Duration.seconds(15)
    /// A person may look for it this long.
    static let limitWithoutStatus = Duration.seconds(3600)

    var store: any StorePort
    var gossip: any GossipPort
    /// Forgets a node here.
    var forget: @Sendable (String) async throws -> Void

    func run(clock: HostClock, logger: Logger) async {
        let controller = Controller(failure: "cannot forget nodes", interval: Self.period, clock: clock, logger: logger)
        await controller.run(on: [store.changes(in: Tables.nodeInfo), gossip.changes()]) { await check() }
    }

    func check() async {
        let members = await gossip.members()
        // Another node may have named it after this one had forgotten it.
        for name in store.absentMembers where !members.contains(where: { $0.name == name }) {
            // A node reports itself before it writes anything else.
            let hasReported = store.entry(name, in: Tables.nodeInfo) != nil
            if store.isForgotten(name) || !hasReported && store.hasSynced { store.forget(name) }
        }
        for member in members where member.state == .dead || member.state == .left {
            let entry = store.entry(member.name, in: Tables.nodeInfo)
            let isForgotten = entry?.isTombstone ?? (store.hasSynced && member.lastSeen >= Self.limitWithoutStatus)
            guard !member.isSelf, isForgotten else { continue }
            // A node that comes back in this moment is not forgotten.
            try? await forget(member.name)
        }
    }
}
