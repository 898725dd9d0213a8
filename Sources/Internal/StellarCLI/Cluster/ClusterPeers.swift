import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ClusterPeers: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "peers",
        abstract: "List known peer addresses and their connection errors.",
        usage: "sctl [global options] cluster peers",
        discussion: """
            DECLARED is 'yes' for peers from the daemon's configuration, and 'no' for peers that it remembers from \
            earlier connections.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let peers = try await withClient { try await $0.cluster.peers() }.sorted { left, right in
            left.declared == right.declared ? left.address < right.address : left.declared
        }
        switch globals.output {
        case .table: console.writeOut(Self.table(peers, now: Int64(time(nil))))
        case .json: console.print(peers.jsonText)
        }
    }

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
