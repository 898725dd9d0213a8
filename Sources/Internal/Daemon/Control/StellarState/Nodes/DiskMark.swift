import StellarCore
import StellarPlanning

/// A point in the history of a node's disk. The node gives its marks to its peers, and puts them in its backups.
///
/// A mark is on the disk before it goes anywhere else. So a node that meets a mark of its own key that its disk lacks knows
/// that another machine has that key, or that its disk was reverted to a snapshot. A power cut or a new address changes nothing.
package struct DiskMark: Sendable, Hashable, CustomStringConvertible {
    /// 16 random hexadecimal digits. A run begins at each start of the daemon and at each backup.
    package var run: String
    /// Increases with each mark.
    package var count: UInt64

    package init(run: String, count: UInt64) {
        self.run = run
        self.count = count
    }

    /// Parses ``description``.
    package init?(_ text: some StringProtocol) {
        guard case let parts = text.split(separator: "-", maxSplits: 2), parts.count == 2, parts[0].utf8.count == 16,
            parts[0].allSatisfy({ $0.isASCII && $0.isHexDigit }), let count = UInt64(parts[1])
        else { return nil }
        self.init(run: String(parts[0]), count: count)
    }

    package var description: String { "\(run)-\(count)" }
}

/// The marks that one disk has made.
package struct DiskMarks: Sendable, Hashable {
    /// Enough for years of daily backups.
    private static let limit = 2000

    /// The last mark of each run, oldest first.
    private var runs: [DiskMark]

    /// Parses ``text``, and skips what is damaged.
    package init(text: String = "") { runs = text.split(separator: "\n").compactMap(DiskMark.init) }

    package var text: String { runs.map { "\($0)\n" }.joined() }
    package var latest: DiskMark? { runs.last }

    /// Adds a mark.
    ///
    /// - Parameter run: the id of a new run; nil continues the last one.
    package mutating func advance(beginning run: String? = nil) {
        let count = (latest?.count ?? 0) &+ 1
        guard let run = run ?? runs.popLast()?.run else { return }
        runs = (runs + [DiskMark(run: run, count: count)]).suffix(Self.limit)
    }

    /// Whether this disk made the mark. One that is older than all that it remembers counts as its own.
    package func contains(_ mark: DiskMark) -> Bool {
        runs.contains { $0.run == mark.run && $0.count >= mark.count }
            || runs.count == Self.limit && mark.count < runs[0].count
    }
}

/// The last mark of one run, as the store has it.
package struct PublishedMark: StoredValue {
    /// The fingerprint of the node's key. A reinstalled server has the same name, but another history.
    package var key: String
    package var count: UInt64

    package init(key: String, count: UInt64) {
        self.key = key
        self.count = count
    }
}

extension StoreBackend {
    /// Explains that a node's disk was copied or reverted; nil if nothing shows that.
    ///
    /// A node deletes the marks that it has passed, so a second one belongs to another history.
    package func forkProblem(of node: String) -> String? {
        guard entries(in: Tables.diskMarks, under: node).count > 1 || contains(node, in: Tables.forkedBackups) else {
            return nil
        }
        return "another machine has run with a copy of the disk of \(node), or that disk was reverted to a snapshot. "
            + "Shut down any copy, and check the data: \(Remedy("volumes", "list", "--all-apps")) and "
            + "\(Remedy("backups", "list")) may show newer data. Then run on the real \(node): "
            + "\(Remedy("node", "uncordon", node, "--reinstate"))"
    }
}
