import FoundationEssentials
import StellarAPI
import StellarCore
import StellarLogs
import StellarPlanning
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarHost
@testable import StellarState

/// Tests merging the logs of several replicas.
@Suite struct ReplicaLogTests {
    private static func write(_ numbers: some Sequence<Int>, to path: String) {
        var log = LogFile(path, maximumBytes: 20_000, maximumFiles: 20)
        for number in numbers {
            let time = LogTime.bytes(Int64(number) * 1_000_000)
            log.append(LogRecord.header(time, .stdout, isEnd: true) + Array("\(number)\n".utf8))
        }
    }

    private func read(_ sources: [ReplicaLog]) async throws -> [Int] {
        var numbers: [Int] = []
        try await LogMerge(sources: sources).run { records in
            #expect(records.count <= 200)
            numbers += records.map { Int(String(decoding: $0.text, as: UTF8.self)) ?? -1 }
        }
        return numbers
    }

    @Test func logsAreMergedChronologically() async throws {
        try await TemporaryDirectory.with { directory in
            let paths = (0..<3).map { "\(directory)/\($0)" }
            for (index, path) in paths.enumerated() {
                Self.write(stride(from: index + 1, through: 3000, by: 3), to: path)
            }
            func logs(_ span: ReplicaLog.Span) -> [ReplicaLog] {
                paths.enumerated().map { ReplicaLog("shop.web.\($0)", on: "a", at: $1, span) }
            }
            let all = try await read(logs(.init()))
            #expect(all == Array(1...3000))
            let some = try await read(logs(.init(since: 100_000_000, until: 200_000_000)))
            #expect(some == Array(100...200))
            let last = try await read(logs(.init(last: 10)))
            #expect(last == Array(2971...3000))
        }
    }

    /// A long tail is not buffered in memory.
    @Test(arguments: [1, 999, 1000, 1001, 4999, 5000, 6000]) func tailReturnsLastLines(count: Int) async throws {
        try await TemporaryDirectory.with { directory in
            Self.write(1...5000, to: "\(directory)/log")
            let log = ReplicaLog("shop.web.0", on: "a", at: "\(directory)/log", .init(last: count))
            let last = try await read([log])
            #expect(last == Array(max(5001 - count, 1)...5000))
            Self.write(5001...5002, to: "\(directory)/log")
            try await expectEmpty(read([log]))
            log.goOn()
            let new = try await read([log])
            #expect(new == [5001, 5002])
        }
    }

    @Test(arguments: [nil, 10, 2000]) func aReaderFollowsALogThatMoves(last: Int?) async throws {
        try await TemporaryDirectory.with { directory in
            let files = HostFiles(dataDirectory: directory)
            let slot = Slot(id: ContainerID(app: "shop", service: "web", replica: 0), service: .sample("web"))
            let path = try await files.prepare(slot, address: nil).log
            Self.write(1...3000, to: path)
            let log = files.log("shop.web.0", on: "a", .init(last: last))
            try await files.remove("shop.web.0")
            let earlier = try await read([log])
            #expect(earlier == Array((1...3000).suffix(last ?? 3000)))

            log.goOn()
            _ = try await files.prepare(slot, address: nil)
            Self.write(3001...6000, to: path)
            try await files.remove("shop.web.0")
            let later = try await read([log])
            #expect(later == Array(3001...6000))
        }
    }

    @Test func eventsAreFilteredBySelection() async throws {
        try await TemporaryDirectory.with { directory in
            let (path, events) = ("\(directory)/events.log", EventLog("\(directory)/events.log"))
            events.add(.command, of: "shop", "create")
            events.add(.command, of: "shop.web.0", "runs\nat 1.2.3.4")
            events.add(.command, of: "shop.db.0", "runs")
            events.add(.command, of: "blog", "delete")
            func subjects(_ names: [String]) async throws -> [String] {
                let selections = names.isEmpty ? [] : try ReplicaSearch.selections(names)
                let log = ReplicaLog(events: path, about: selections, on: "a", .init())
                return try await log.next().map { "\($0.replica): \(String(decoding: $0.text, as: UTF8.self))" }
            }
            let all = try await subjects([])
            #expect(all.count == 4)
            try await expectEqual(subjects(["shop.web"]), ["shop: create", "shop.web.0: runs / at 1.2.3.4"])
            try await expectEqual(subjects(["blog"]), ["blog: delete"])

            events.add(.jobFinished, of: "cron.dump", "a\u{1F}node_down", fields: ["run": "1\u{1F}a=b", "state": ""])
            let job = try await ReplicaLog(events: path, about: ReplicaSearch.selections(["cron"]), on: "a", .init())
                .next()
            #expect(job.map(\.eventType) == ["job_finished"] && job.first?.eventFields == ["run": "1a=b"])
        }
    }

    @Test(arguments: [3, 1500]) func tailAppliesAfterFiltering(count: Int) async throws {
        try await TemporaryDirectory.with { directory in
            Self.write(1...5000, to: "\(directory)/log")
            let log = ReplicaLog(
                "shop.web.0",
                on: "a",
                at: "\(directory)/log",
                .init(until: 2_000_000_000, last: count)
            )
            let last = try await read([log])
            #expect(last == Array((2001 - count)...2000))
            let events = EventLog("\(directory)/events")
            for number in 1...10 { events.add(.command, of: number < 3 ? "shop" : "blog", "\(number)") }
            let shop = try ReplicaSearch.selections(["shop"])
            try await expectEqual(
                read([ReplicaLog(events: "\(directory)/events", about: shop, on: "a", .init(last: count))]),
                [1, 2]
            )
        }
    }

    @Test func aSearchReturnsTheLinesThatMayMatch() async throws {
        try await TemporaryDirectory.with { directory in
            let lines = [
                "stdout F first", "stdout F other", "stderr F first error", "stdout F a needle", "stdout P nee",
                "stderr F other", "stdout F dle", "stdout F other", "stderr F needles",
            ]
            let text = lines.map { "2026-12-23T14:29:36.000000000Z \($0)\n" }.joined()
            try TemporaryDirectory.write(text.utf8, to: "\(directory)/log")
            let span = ReplicaLog.Span(literals: LogLiterals(requiredBy: "needle"))
            let records = try await ReplicaLog("shop.web.0", on: "a", at: "\(directory)/log", span).next()
            let texts = records.map { String(decoding: $0.text, as: UTF8.self) }
            #expect(texts == ["first", "first error", "a needle", "nee", "dle", "needles"])
        }
    }

    @Test func aLongSearchKeepsResponding() async throws {
        try await TemporaryDirectory.with { directory in
            let line = [UInt8](repeating: 120, count: 10_000) + [10]
            var bytes: [UInt8] = []
            for _ in 0..<1000 { bytes += line }
            try TemporaryDirectory.write(bytes, to: "\(directory)/log")
            let span = ReplicaLog.Span(literals: LogLiterals(requiredBy: "a text that is in no line"))
            var sizes: [Int] = []
            try await LogMerge(sources: [ReplicaLog("shop.web.0", on: "a", at: "\(directory)/log", span)]).run {
                sizes.append($0.count)
            }
            #expect(sizes == [0, 1])
        }
    }

    @Test func longLastLineIsReturnedCompletelyInParts() async throws {
        try await TemporaryDirectory.with { directory in
            var (splitter, bytes) = (LogSplitter(.stdout), [UInt8]())
            let length = LogReader.maximumLastBytes * 3 / 2
            splitter.add(
                Array("first\n\(String(repeating: "x", count: length))\n".utf8)[...],
                at: LogTime.bytes(1),
                to: &bytes
            )
            try TemporaryDirectory.write(bytes, to: "\(directory)/log")
            let log = ReplicaLog("shop.web.0", on: "a", at: "\(directory)/log", .init(last: 1))
            var sizes: [Int] = []
            while case let records = try await log.next(), !records.isEmpty {
                sizes.append(records.reduce(0) { $0 + $1.text.count })
            }
            #expect(sizes.reduce(0, +) == length && sizes.allSatisfy { $0 < LogReader.maximumLastBytes })
        }
    }
}
