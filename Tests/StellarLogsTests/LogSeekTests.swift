import FoundationEssentials
import Glibc
import SeededRandom
import StellarLogs
import StellarTestKit
import Testing

/// Compares the readers that seek with one that filters every record, and counts the bytes that they read.
@Suite struct LogSeekTests {
    private static func write(_ records: some Sequence<LogRecord>, to path: String, fileSize: Int) {
        var log = LogFile(path, maximumBytes: fileSize, maximumFiles: 100)
        for record in records {
            let header = LogRecord.header(LogTime.bytes(record.time), record.stream, isEnd: record.isEnd)
            log.append((record.time == 0 ? [] : header) + record.text + [10])
        }
    }

    /// Has equal times, steps of the clock in both directions, lines in several parts, and lines without a timestamp.
    private static func randomLog(_ random: inout SplitMix64) -> [LogRecord] {
        var time: Int64 = 1_000_000
        return (0..<600).map { number in
            let isStep = Int.random(in: 0..<80, using: &random) == 0
            time += Int64.random(in: isStep ? -300...200 : 0...2, using: &random)
            let length = Int.random(in: 0...(number % 5 == 0 ? LogSplitter.maximumText - 4 : 100), using: &random)
            let text = Array("\(number)".utf8) + [UInt8](repeating: 120, count: length)
            guard Int.random(in: 0..<200, using: &random) > 0 else {
                return LogRecord(time: 0, stream: .stdout, text: text)
            }
            let stream: LogRecord.Stream = Bool.random(using: &random) ? .stdout : .stderr
            return LogRecord(time: time, stream: stream, isEnd: Int.random(in: 0..<4, using: &random) > 0, text: text)
        }
    }

    private static func read(
        _ path: String,
        _ times: LogTimeRange = LogTimeRange(),
        last: Int? = nil,
        indexes: LogIndexCache
    ) -> [LogRecord] {
        var reader = LogReader(path, times: times, indexes: indexes)
        reader.stopAtCurrentEnd()
        if let last { reader.skip(toLast: last) }
        var all: [LogRecord] = []
        while case let records = reader.next(), !records.isEmpty { all += records }
        return all
    }

    /// The bytes that this thread reads during `body` (proc_pid_io(5)).
    private static func bytesRead(by body: () -> Void) throws -> Int {
        func total() throws -> Int {
            let descriptor = open("/proc/thread-self/io", O_RDONLY | O_CLOEXEC)
            defer { close(descriptor) }
            var bytes = [UInt8](repeating: 0, count: 256)
            try #require(Glibc.read(descriptor, &bytes, 256) > 0)
            let words = String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isWhitespace)
            return try #require(Int(words[1]))
        }
        let before = try total()
        body()
        return try total() - before
    }

    @Test(arguments: 0..<12 as Range<UInt64>) func seekingFindsWhatAFullReadFinds(seed: UInt64) async throws {
        try await TemporaryDirectory.with { directory in
            var random = SplitMix64(seed: seed)
            let (path, indexes) = ("\(directory)/log", LogIndexCache())
            let all = Self.randomLog(&random)
            // The log grows and rotates between the queries.
            for size in stride(from: 200, through: all.count, by: 200) {
                Self.write(all[(size - 200)..<size], to: path, fileSize: seed % 2 == 0 ? 300_000 : 10 << 20)
                for _ in 0..<12 {
                    let times = (0..<2).map { _ in all[Int.random(in: 0..<size, using: &random)].time }.sorted()
                    let since = Bool.random(using: &random) ? times[0] : 0
                    let until = Bool.random(using: &random) ? times[1] : Int64.max
                    let last = Bool.random(using: &random) ? [0, 1, 7, 90, 900].randomElement(using: &random) : nil
                    var expected = all[..<size].filter { $0.time == 0 || $0.time >= since && $0.time <= until }
                    let ends = expected.indices.filter { expected[$0].isEnd }
                    if let last, ends.count > last { expected.removeFirst(ends[ends.count - last - 1] + 1) }
                    let found = Self.read(path, LogTimeRange(since: since, until: until), last: last, indexes: indexes)
                    let isSame = found == expected
                    #expect(isSame, "\(since)...\(until), last \(last ?? -1): \(found.count), not \(expected.count)")
                }
            }
        }
    }

    /// 40 MB, so that an index takes several steps and has to merge its blocks.
    @Test(arguments: [15_000_000, 50_000_000]) func theCostFollowsTheResult(fileSize: Int) async throws {
        try await TemporaryDirectory.with { directory in
            let (path, indexes) = ("\(directory)/log", LogIndexCache())
            let text = [UInt8](repeating: 120, count: 2000)
            func records(_ times: ClosedRange<Int64>) -> [LogRecord] {
                times.map { LogRecord(time: $0, stream: .stdout, text: text) }
            }
            func expect(_ wanted: ClosedRange<Int64>, _ times: LogTimeRange, last: Int? = nil, within limit: Int) throws
            {
                var found: [Int64] = []
                let bytes = try Self.bytesRead {
                    found = Self.read(path, times, last: last, indexes: indexes).map(\.time)
                }
                #expect(found == Array(wanted) && bytes < limit, "\(bytes) bytes")
            }
            Self.write(records(1...20_000), to: path, fileSize: fileSize)
            try expect(19_991...20_000, LogTimeRange(), last: 10, within: 200_000)
            try expect(19_991...20_000, LogTimeRange(since: 100), last: 10, within: 200_000)
            try expect(18_501...20_000, LogTimeRange(), last: 1500, within: 6_500_000)
            // Only the first search by time reads everything.
            try expect(19_991...20_000, LogTimeRange(since: 19_991), within: 43_000_000)
            Self.write(records(20_001...20_100), to: path, fileSize: fileSize)
            try expect(20_091...20_100, LogTimeRange(since: 20_091), within: 1_500_000)
            try expect(9000...9010, LogTimeRange(since: 9000, until: 9010), within: 1_500_000)
            try expect(491...500, LogTimeRange(until: 500), last: 10, within: 1_500_000)
            try expect(20_091...20_100, LogTimeRange(since: 20_091), last: 1000, within: 1_500_000)
        }
    }

    @Test(arguments: [0, 10]) func aTruncatedFileIsIndexedAgain(keptLines: Int) async throws {
        try await TemporaryDirectory.with { directory in
            let (path, indexes) = ("\(directory)/log", LogIndexCache())
            let text = [UInt8](repeating: 120, count: 2000)
            func write(_ times: ClosedRange<Int64>) {
                let records = times.map { LogRecord(time: $0, stream: .stdout, text: Array("\($0)".utf8) + text) }
                Self.write(records, to: path, fileSize: 10 << 20)
            }
            write(1001...1300)
            #expect(Self.read(path, LogTimeRange(since: 2200), indexes: indexes).isEmpty)
            #expect(truncate(path, keptLines * (LogRecord.headerLength + 2005)) == 0)
            write(2001...2400)
            #expect(Self.read(path, LogTimeRange(since: 2200), indexes: indexes).map(\.time) == Array(2200...2400))
        }
    }

    @Test func longPlainLinesAndAnUnfinishedRecordDoNotMisleadASeek() async throws {
        try await TemporaryDirectory.with { directory in
            let (path, indexes) = ("\(directory)/log", LogIndexCache())
            let long = LogRecord(time: 0, stream: .stdout, text: [UInt8](repeating: 121, count: 200_000))
            let old = (1...100).map { LogRecord(time: $0, stream: .stdout, text: Array(long.text.prefix(2000))) }
            let new = LogRecord(time: 500, stream: .stdout, text: [122])
            Self.write(old + [long] + old + [new, new], to: path, fileSize: 10 << 20)
            let size = try Data(contentsOf: URL(filePath: path)).count
            #expect(truncate(path, size - 1) == 0)
            let recent = LogTimeRange(since: 500)
            for last in [nil, 2] {
                let found = Self.read(path, recent, last: last, indexes: indexes)
                #expect(found.reduce(0) { $0 + $1.text.count } == 200_001 && found.count(where: \.isEnd) == 2)
            }
            #expect(Self.read(path, recent, last: 1, indexes: indexes) == [new])
        }
    }
}
