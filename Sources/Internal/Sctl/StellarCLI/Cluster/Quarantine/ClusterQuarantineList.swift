import ArgumentParser
import StellarAPI
import StellarPlatform
import SwiftProtobuf

struct ClusterQuarantineList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the quarantined writes on all nodes.",
        usage: "sctl [global options] cluster quarantine list",
        discussion: "WRITE shows the size of the value, or 'delete'."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let response = try await withClient { try await $0.cluster.quarantine() }
        let missing = response.nodes.filter { !$0.error.isEmpty }.map { ClusterMissingNode($0.node, reason: $0.error) }
        try render(gathered: Gathered(response.writes, missing: missing)) {
            Self.table(response.writes, now: Int64(time(nil)))
        }
    }

    /// Formats the table of quarantined writes. `now` is in seconds since 1970.
    static func table(_ writes: [ClusterQuarantined], now: Int64) -> String {
        var table = Table("KEY", "BUCKET", "WRITE", "WRITTEN", "NODES", "ID", "REASON")
        for write in writes {
            let isLater = write.written.seconds > now
            table.add(
                write.key,
                write.bucket,
                write.deletes ? "delete" : "\(write.size) bytes",
                isLater ? write.written.ahead(now: now) : write.written.ago(now: now),
                write.nodes.joined(separator: ", "),
                write.id,
                write.reason
            )
        }
        return table.text
    }
}
