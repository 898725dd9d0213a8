import StellarState
import StellarStorage
import StellarStore

/// Turns of rollouts that a later command ended.
///
/// Two writes of a node may arrive in any order. A node that got the removal of the turns before the later command would go
/// back to what the earlier command said at first: so they are removed when every node has the later one, by the node that
/// took it. A turn can arrive after that node has forgotten its delete. The turn's own node removes it when it has forgotten the
/// delete, too, a day or two later. Until then the turn has no effect.
struct PastTurns: Sendable, Hashable {
    var keys: [StoreKey] = []
    /// The last write of this node that every node must have before.
    var end = StoreStamp.zero
}

extension PastTurns {
    /// Those that the node of this store removes.
    init(in store: some StorePort) {
        for turn in store.entries(StoreBucket.rollouts) {
            guard let ended = AppRecord.command(ofTurn: turn.key.key) else { continue }
            guard let command = store.entry(StoreBucket.apps, AppRecord.app(ofTurn: turn.key.key)) else {
                // The store has forgotten that the app was deleted.
                if turn.origin == store.node, store.hasSynced { keys.append(turn.key) }
                continue
            }
            guard command.origin == store.node, ended < AppVersion(command).command else { continue }
            keys.append(turn.key)
            end = max(end, command.stamp)
        }
    }
}

extension Reconciler {
    /// Time to ask the nodes that have not reported what they have: their reports go to random nodes, and can take minutes.
    private static let askLimit = Duration.seconds(3)

    func removePastTurns() async {
        let turns = PastTurns(in: store)
        guard !turns.keys.isEmpty else { return }
        guard await store.waitConverged(turns.end, within: Self.askLimit).allSatisfy({ $0.state == .reached }) else {
            return
        }
        // What fails, or a crash undoes, the next pass does again.
        _ = try? await store.write(turns.keys.map { StoreChange($0, nil) }, durability: .lazy) { _ in }
    }
}
