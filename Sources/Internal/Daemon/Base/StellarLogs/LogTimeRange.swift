/// The times of the records to read, in nanoseconds since 1970. Records without a timestamp are in every range.
package struct LogTimeRange: Sendable, Hashable {
    private let since: Int64
    private let until: Int64

    package init(since: Int64 = 0, until: Int64 = .max) {
        self.since = since
        self.until = until
    }

    func contains(_ time: Int64) -> Bool { overlaps(earliest: time, latest: time) }

    func overlaps(earliest: Int64, latest: Int64) -> Bool { earliest == 0 || latest >= since && earliest <= until }
}
