package import Logging
import StellarGossip
package import StellarState
import StellarStore
package import StellarSystem

/// Forgets the nodes that the others forgot while this one was unreachable.
///
/// `sctl node remove` deletes the node's status from the replicated store, so every node learns of it, even one that
/// was down at the time. A member that never reported a status, such as a Serf agent or a forged member, is forgotten
/// automatically after it has been down for an hour.
package struct ForgottenNodes: Sendable {
    package static let period = Duration.seconds(15)
    /// How long a member without a status stays visible, so that an operator can investigate it.
    static let limitWithoutStatus = Duration.seconds(3600)

    package var store: any StoreBackend
    package var gossip: any GossipBackend
    /// Forgets a node locally.
    package var forget: @Sendable (String) async throws -> Void

    package init(
        store: any StoreBackend,
        gossip: any GossipBackend,
        forget: @escaping @Sendable (String) async throws -> Void
    ) {
        self.store = store
        self.gossip = gossip
        self.forget = forget
    }

    package func run(clock: HostClock, logger: Logger) async {
        let controller = Controller(failure: "cannot forget nodes", interval: Self.period, clock: clock, logger: logger)
        await controller.run(on: [store.changes(in: Tables.nodeInfo), gossip.changes()]) { await check() }
    }

    package func check() async {
        let members = await gossip.members()
        // Another node may have mentioned the name after this node had forgotten it.
        for name in store.absentMembers where !members.contains(where: { $0.name == name }) {
            // A node writes its status before anything else.
            let hasReported = store.entry(name, in: Tables.nodeInfo) != nil
            if store.isForgotten(name) || !hasReported && store.hasSynced { store.forget(name) }
        }
        for member in members where member.state == .dead || member.state == .left {
            let entry = store.entry(member.name, in: Tables.nodeInfo)
            let isForgotten = entry?.isTombstone ?? (store.hasSynced && member.lastSeen >= Self.limitWithoutStatus)
            guard !member.isSelf, isForgotten else { continue }
            // This fails, as it should, if the node has just come back.
            try? await forget(member.name)
        }
    }
}
