import StellarCore

/// Compares this node's wall clock with the clocks of the other nodes. Each node reports only its own clock problems.
package enum ClockCheck {
    /// The allowed skew. It covers both the drift between synchronized clocks and the delay of a clock report.
    package static let tolerance = Duration.seconds(5)

    /// Describes a problem with this node's clock, or returns nil if there is none.
    ///
    /// - Parameter offsets: How far each node's clock is ahead of this node's, keyed by node name.
    package static func problem(_ offsets: [String: Duration]) -> String? {
        let advice = "; synchronize the clocks (see: timedatectl)"
        // With only two clocks, there is no way to tell which one is right.
        if offsets.count == 1, let (name, offset) = offsets.first {
            guard isWrong(offset) else { return nil }
            return "this node's clock is \(words(.zero - offset)) that of \(name)\(advice)"
        }
        let all = (offsets.values + [.zero]).sorted()
        // The median. For an even count, use the middle value that is closer to this node's clock.
        let middle = [all[(all.count - 1) / 2], all[all.count / 2]].min { magnitude($0) < magnitude($1) } ?? .zero
        return isWrong(middle) ? "this node's clock is \(words(.zero - middle)) those of the other nodes\(advice)" : nil
    }

    /// Describes the problem that the store's timestamps are ahead of all clocks, or returns nil if they are not. In
    /// that state, the later of two writes on different sides of a network partition may lose.
    ///
    /// - Parameters:
    ///   - lead: How far the timestamps are ahead.
    ///   - absent: The nodes that the correction is waiting for.
    package static func problem(lead: Duration, absent: [String] = []) -> String? {
        guard lead > tolerance else { return nil }
        let ahead =
            "the store's timestamps are \(RelativeTime.format(lead)) in the future because a node's clock was ahead; "
        guard let first = absent.first else {
            return ahead + "this is corrected once all nodes have been connected with the right time for a few minutes"
        }
        return ahead + "the correction is waiting for \(absent.joined(separator: ", ")) to come back; "
            + "if a node is gone for good, run: \(Remedy("node", "remove", "--gone", first))"
    }

    private static func isWrong(_ offset: Duration) -> Bool { magnitude(offset) > tolerance }

    private static func magnitude(_ offset: Duration) -> Duration { offset < .zero ? .zero - offset : offset }

    /// Formats an offset, such as `3 minutes ahead of`.
    private static func words(_ offset: Duration) -> String {
        "\(RelativeTime.format(magnitude(offset))) \(offset < .zero ? "behind" : "ahead of")"
    }
}
