import StellarCore

/// Records that servers were given up. It is kept at the backup location, which is all that they still share with the cluster.
///
/// Anyone who can write a backup can forge a record. It therefore has no address or other text that could misdirect a user.
package struct Retirement: Sendable, Hashable, Codable {
    package enum Subject: Sendable, Hashable, Codable {
        /// The clusters that were replaced by the restored one with this ``BackupSettings/series``.
        case clusters(before: Int64)
        /// A node that was removed, by the fingerprint of its key. Its name may have been reused.
        case node(key: String)
        /// Two machines have made the backups of this series. It retires neither, but a new series ends it.
        case fork(series: Int64)
    }

    package var subject: Subject
    /// The sequence number from which the subject's backups no longer count.
    package var sequence: Int64
    /// In seconds since 1970.
    package var time: Int64

    package init(_ subject: Subject, sequence: Int64, time: Int64) {
        self.subject = subject
        self.sequence = sequence
        self.time = time
    }

    /// Parses a snapshot's tag. Returns nil for any other tag.
    package init?(tag: String) {
        func number(_ text: Substring) -> Int64? { Int64(text).flatMap { $0 >> 37 == 0 ? $0 : nil } }
        guard tag.hasPrefix("retired="), case let parts = tag.split(separator: ":", maxSplits: 4), parts.count == 4,
            let sequence = Int64(parts[2]), let time = number(parts[3])
        else { return nil }
        if parts[0] == "retired=clusters", let series = number(parts[1]) {
            self.init(.clusters(before: series), sequence: sequence, time: time)
        } else if parts[0] == "retired=fork", let series = number(parts[1]) {
            self.init(.fork(series: series), sequence: sequence, time: time)
        } else if parts[0] == "retired=node", parts[1].utf8.count <= 64,
            parts[1].allSatisfy({ $0.isASCII && $0.isHexDigit })
        {
            self.init(.node(key: String(parts[1])), sequence: sequence, time: time)
        } else {
            return nil
        }
    }

    package var tag: String {
        switch subject {
        case .clusters(let series): "retired=clusters:\(series):\(sequence):\(time)"
        case .fork(let series): "retired=fork:\(series):\(sequence):\(time)"
        case .node(let key): "retired=node:\(key):\(sequence):\(time)"
        }
    }

    /// Whether the record is about the node with this key, in the cluster with this series.
    package func applies(toSeries series: Int64, key: String?) -> Bool {
        switch subject {
        case .clusters(let successor): series < successor
        case .node(let removed): removed == key
        case .fork: false
        }
    }

    /// Says what happened to a node that the record applies to.
    package func summary(for node: String) -> String {
        switch subject {
        case .clusters, .fork:
            "\(node) was replaced at \(WallClock.rfc3339(time)) by a restored cluster, or by the server that it is a copy of"
        case .node: "\(node) was removed from its cluster at \(WallClock.rfc3339(time))"
        }
    }
}

/// A ``Retirement`` that a node has found about itself.
package struct FoundRetirement: Sendable, Hashable, Codable {
    package var record: Retirement
    /// The backup location. The record has no effect once the cluster uses another one.
    package var url: String

    package init(_ record: Retirement, at url: String) {
        self.record = record
        self.url = url
    }
}
