import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

/// The peer table of `sctl cluster health --verbose`.
enum ClusterPeers {
    /// Formats the peer table. `now` is in seconds since 1970.
    static func table(_ peers: [ClusterPeer], now: Int64) -> String {
        var table = Table("PEER", "DECLARED", "NODE", "STATUS", "LAST TRY", "NEXT TRY", "LAST ERROR")
        for peer in peers {
            table.add(
                peer.address,
                peer.declared ? "yes" : "no",
                peer.node,
                peer.status,
                peer.hasLastTry ? peer.lastTry.ago(now: now) : "",
                peer.hasNextTry ? peer.nextTry.ahead(now: now) : "",
                peer.lastError
            )
        }
        return table.text
    }
}

extension Google_Protobuf_Timestamp {
    /// Formats a past time, such as `2 minutes ago` or `now`. The `now` parameter is in seconds since 1970.
    func ago(now: Int64) -> String {
        let text = RelativeTime.format(span(to: now))
        return text == "now" ? text : "\(text) ago"
    }

    /// Like ``ago(now:)``, but at least `1 second ago`, so that an unreachable node is never shown as seen `now`.
    func lastSeen(now: Int64) -> String { ago(now: max(now, seconds &+ 1)) }

    /// Formats the time elapsed since this timestamp, such as `2 minutes`. Returns `?` if it is in the future.
    func age(now: Int64) -> String {
        isFuture(at: now) ? "?" : RelativeTime.format(.seconds(max(now &- seconds, 1)))
    }

    /// Whether the timestamp is further in the future than normal clock skew can explain.
    func isFuture(at now: Int64) -> Bool {
        let (span, overflow) = now.subtractingReportingOverflow(seconds)
        return overflow || span < -Self.clockTolerance
    }

    /// The clock skew between nodes that counts as normal, in seconds.
    private static let clockTolerance: Int64 = 60

    /// Formats a future time, such as `in 2 minutes` or `now`.
    func ahead(now: Int64) -> String {
        let text = RelativeTime.format(.zero - span(to: now))
        return text == "now" ? text : "in \(text)"
    }

    func span(to now: Int64) -> Duration {
        let (span, overflow) = now.subtractingReportingOverflow(seconds)
        return .seconds(overflow ? 0 : span)
    }
}
