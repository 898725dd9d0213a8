/// Accessors for the simulation's checks. They must be cheap, because a run has millions of steps.
extension MembershipMachine {
    package var ownState: NodeState { slots[ownSlot]?.state ?? .left }

    package var ownIncarnation: UInt32 { slots[ownSlot]?.incarnation ?? 0 }

    /// The incarnation of a known node; nil for an unknown one.
    package func incarnation(of name: String) -> UInt32? { slotOfName[name].flatMap { slots[$0]?.incarnation } }

    /// The size of the membership update queue, in bytes.
    package var queuedBytes: Int { queue.byteCount }
}
