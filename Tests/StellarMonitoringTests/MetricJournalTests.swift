import FoundationEssentials
import StellarAPI
import StellarSystem
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarMonitoring

@Suite struct MetricJournalTests {
    /// One run of a daemon. It never shuts down in an orderly way.
    private struct Run {
        let journal: MetricJournal
        var histories: [String: MetricHistory]

        init(in directory: String) async throws {
            journal = MetricJournal(path: "\(directory)/graphs")
            histories = try await journal.load()
        }

        /// The numbers of the samples in the hourly graph.
        var numbers: [Int64] { histories["shop"]?.records[0].points.map { $0.time / 15 } ?? [] }

        mutating func sample(_ numbers: Range<Int>) async throws {
            for number in numbers {
                var point = MonitorPoint()
                point.time = Int64(number) * 15
                point.memory = Double(number + 1)
                point.latencyBuckets = [1, 2]
                histories["shop", default: MetricHistory()].add(point)
                try await journal.save(["shop": point], of: histories)
            }
        }
    }

    @Test func aRestartRestoresEverySampleFromABoundedFile() async throws {
        try await TemporaryDirectory.with { directory in
            var run = try await Run(in: directory)
            try await run.sample(0..<MetricJournal.maximumAppends + 10)
            let next = try await Run(in: directory)
            #expect(next.histories["shop"]?.records == run.histories["shop"]?.records)
            let lines = try String(contentsOfFile: "\(directory)/graphs", encoding: .utf8).split(separator: "\n")
            #expect(lines.count == 10)
        }
    }

    @Test func damageLosesOnlyTheAffectedSamples() async throws {
        try await TemporaryDirectory.with { directory in
            var run = try await Run(in: directory)
            try await run.sample(0..<4)
            var lines = try String(contentsOfFile: "\(directory)/graphs", encoding: .utf8).split(separator: "\n")
            lines[2].replace("AAAA", with: "AABA")
            lines[4].removeLast(4)
            try Disk.replace("\(directory)/graphs", with: lines.joined(separator: "\n"))
            run = try await Run(in: directory)
            try await run.sample(4..<5)
            try await expectEqual(Run(in: directory).numbers, [0, 2, 4])
        }
    }

    @Test func samplesAreSavedOnceAFullDiskHasRoom() async throws {
        try await TemporaryDirectory.with { directory in
            var run = try await Run(in: directory)
            try await run.sample(0..<1)
            try FileManager.default.removeItem(atPath: "\(directory)/graphs")
            try FileManager.default.createSymbolicLink(atPath: "\(directory)/graphs", withDestinationPath: "/dev/full")
            await #expect(throws: (any Error).self) { try await run.sample(1..<2) }
            try await run.sample(2..<3)
            try await expectEqual(Run(in: directory).numbers, [0, 1, 2])
        }
    }

    @Test func aRemovedAppIsForgotten() async throws {
        try await TemporaryDirectory.with { directory in
            var run = try await Run(in: directory)
            try await run.sample(0..<2)
            try await run.journal.save([:], of: [:])
            try await expectEqual(Run(in: directory).numbers, [])
        }
    }

    @Test(arguments: [0, 1_800_000_000, 2_000_000_000] as [Int64]) func aWrongClockErasesNothing(wrongTime: Int64) {
        let start: Int64 = 1_800_000_000
        var history = MetricHistory()
        for time in [start, start + 300, wrongTime, start + 600] { history.add(.with { $0.time = time }) }
        for range in [MonitorHistoryRequest.Range.hour, .day] {
            let times = history.response(for: range, now: start + 610).points.map { $0.time - start }
            #expect(times == [0, 300, 600])
        }
    }
}
