import StellarPlatform

/// Joins partial log records into whole lines.
package struct LogLineJoiner: Sendable {
    /// The number of bytes after which an unterminated line is returned anyway.
    private static let longestLine = 1 << 20

    /// One output stream of a replica.
    package struct Source: Sendable, Hashable {
        private let replica: String
        package let node: String
        private let isError: Bool

        package init(of record: ReplicaLogRecord) {
            replica = record.replica
            node = record.node
            isError = record.isStderr
        }
    }

    private var incomplete: [Source: ReplicaLogRecord] = [:]

    package init() {}

    /// Returns the lines that these records complete.
    package mutating func add(_ records: [ReplicaLogRecord]) -> [ReplicaLogRecord] {
        records.compactMap { record in
            var line = record
            let source = Source(of: record)
            // Appends in place, because a line can have a million parts.
            if var text = incomplete.removeValue(forKey: source)?.text {
                text.append(record.text)
                line.text = text
            }
            line.partial = false
            guard record.partial, line.text.count < Self.longestLine else { return line }
            incomplete[source] = line
            return nil
        }
    }

    /// Returns the unterminated lines.
    package mutating func finish() -> [ReplicaLogRecord] {
        exchange(&incomplete, with: [:]).values.sorted { $0.replica < $1.replica }
    }
}
