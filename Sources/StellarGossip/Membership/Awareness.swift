/// The local health multiplier (Lifeguard section IV.A).
///
/// Failed probes, missing nacks and having to refute a suspicion all suggest that this node itself is slow. They raise
/// the score, which gives other nodes more time to respond.
struct Awareness: Sendable, Hashable {
    /// 0 is healthy.
    private(set) var score = 0
    /// One more than the highest score.
    let maximum: Int

    init(maximum: Int) {
        self.maximum = maximum
    }

    mutating func apply(_ delta: Int) {
        score = min(max(score + delta, 0), maximum - 1)
    }

    func scale(_ timeout: Duration) -> Duration { timeout * (score + 1) }
}
