/// Invariants that must hold regardless of what other nodes send. Tests check them on every commit.
///
/// The cost of these checks is proportional to the transaction. Invariants that need a full scan, such as vectors and
/// digests matching the contents, are checked by simulation and fuzzing.
extension StoreMachine {
    /// Whether a transaction is valid for the current state: its stamps are possible, vectors only advance, and local
    /// writes continue from the previous ones.
    func follows(_ transaction: StoreTransaction) -> Bool {
        let areStampsPossible = transaction.entries.values.allSatisfy { $0?.stamp.isPossible ?? true }
        let vectorsAdvance =
            transaction.vector.allSatisfy { $0.value > vector[$0.key] && $0.value.isPossible }
            && transaction.purged.allSatisfy { $0.value >= purged[$0.key] }
        guard let own = transaction.own else { return areStampsPossible && vectorsAdvance }
        var last = own.previous
        for entry in own.entries {
            guard entry.origin == name, entry.stamp > last else { return false }
            last = entry.stamp
        }
        return areStampsPossible && vectorsAdvance && own.previous >= vector[name] && own.upTo == last
    }

    /// Whether the state after a commit reflects the transaction.
    func holds(_ transaction: StoreTransaction) -> Bool {
        // Each local write is stored, or superseded by a later write of the same key.
        let areOwnHeld = transaction.own?.entries.allSatisfy { entry in
            contents[entry.key].map { $0 == entry || $0.supersedes(entry) } ?? false
        }
        let claims = transaction.vector.allSatisfy { vector[$0.key] == $0.value && clock.last >= $0.value }
        // Buffered runs are in order, and the vector covers none of them.
        let areLateInOrder = transaction.vector.keys.allSatisfy { origin in
            let runs = late[origin] ?? []
            return runs.allSatisfy { $0.upTo > vector[origin] } && areInOrder(runs.map(\.previous))
        }
        return areOwnHeld ?? true && claims && areLateInOrder && quarantined.count <= StoreLimits.quarantined
    }

    /// Whether the recent runs of local writes are in order.
    var areRecentRunsInOrder: Bool {
        recent.allSatisfy { $0.previous < $0.upTo }
            && zip(recent, recent.dropFirst()).allSatisfy { $0.upTo <= $1.previous }
    }

    func areInOrder(_ stamps: [StoreStamp]) -> Bool { zip(stamps, stamps.dropFirst()).allSatisfy { $0 <= $1 } }
}
