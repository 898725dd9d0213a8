import StellarPlatform

/// Holds back the past matches of a search, and returns only the last ones. A node cannot count them, because it does not know
/// which of its lines match.
package struct LogTail: Sendable {
    /// The approximate memory that a record needs in addition to its text.
    private static let recordBytes: Int = 256

    private let count: Int
    private let maximumBytes: Int
    private var kept: ArraySlice<ReplicaLogRecord> = []
    private var bytes: Int = 0
    private var isPast: Bool = true
    /// False if `maximumBytes` has removed one of the last lines.
    package private(set) var isComplete: Bool = true

    package init(count: Int, maximumBytes: Int = .max) {
        self.count = count
        self.maximumBytes = maximumBytes
    }

    /// Returns the lines to show now.
    ///
    /// - Parameter endsPast: Whether these are the last past lines. Later lines are returned at once.
    package mutating func add(_ lines: [ReplicaLogRecord], endsPast: Bool) -> [ReplicaLogRecord] {
        guard isPast else { return lines }
        for line in lines {
            kept.append(line)
            bytes += line.text.count + Self.recordBytes
            while kept.count > count || bytes > maximumBytes {
                bytes -= kept[kept.startIndex].text.count + Self.recordBytes
                // A slice keeps its removed elements until it grows.
                kept[kept.startIndex].text = Data()
                kept.removeFirst()
                isComplete = false
            }
            if kept.count == count { isComplete = true }
        }
        guard endsPast else { return [] }
        isPast = false
        return Array(exchange(&kept, with: []))
    }
}
