import Glibc

/// The formulas that scale the protocol with the cluster size `n`. They match memberlist's `util.go`.
package enum Formulas {
    /// Returns the number of times each node sends a message: `multiplier × ⌈log10(n + 1)⌉`.
    package static func retransmitLimit(multiplier: Int, nodes: Int) -> Int {
        multiplier * Int(log10(Double(nodes + 1)).rounded(.up))
    }

    /// Returns the minimum suspicion timeout: `multiplier × max(1, log10 n) × interval`.
    package static func suspicionTimeout(multiplier: Int, nodes: Int, interval: Duration) -> Duration {
        let scale = max(1, log10(max(1, Double(nodes))))
        // Three decimals, as memberlist computes it.
        return interval * (Double(multiplier) * (scale * 1000).rounded(.down) / 1000)
    }

    /// Returns the time between push/pulls: `interval` up to 32 nodes, plus one `interval` for each doubling after
    /// that, rounded up.
    package static func pushPullInterval(_ interval: Duration, nodes: Int) -> Duration {
        guard nodes > 32 else { return interval }
        return interval * (Int((log2(Double(nodes)) - log2(32)).rounded(.up)) + 1)
    }

    /// Returns the suspicion timeout after `confirmations` out of `expected` confirmations (Lifeguard section IV.B).
    ///
    /// The timeout falls logarithmically from `maximum` to `minimum`, so the first confirmations have the most effect.
    package static func suspicionDuration(
        confirmations: Int,
        expected: Int,
        minimum: Duration,
        maximum: Duration
    ) -> Duration {
        guard expected > 0 else { return minimum }
        let fraction = log(Double(confirmations + 1)) / log(Double(expected + 1))
        let seconds = maximum.inSeconds - fraction * (maximum.inSeconds - minimum.inSeconds)
        let milliseconds = (seconds * 1000).rounded(.down)
        return max(minimum, .milliseconds(Int64(milliseconds)))
    }
}
