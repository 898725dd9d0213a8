import FoundationEssentials
import StellarAPI
import SwiftProtobuf
import Testing

@testable import StellarClient

@Suite struct LogPositionTests {
    @Test func aResumedLogOmitsTheLinesBeforeItsTail() {
        func response(_ lines: (String, Int64)...) -> ReplicaLogsResponse {
            .with { $0.records = lines.map { name, time in .with { ($0.replica, $0.time.seconds) = (name, time) } } }
        }
        var position = LogPosition()
        _ = position.advance(over: response(("a", 1), ("b", 3)), now: Date())
        _ = position.advance(over: .with { $0.live = true }, now: Date())
        _ = position.resume(.with { $0.last = 1 })
        let resumed = position.advance(over: response(("a", 1), ("c", 2), ("b", 3), ("c", 4)), now: Date())
        #expect(resumed.map(\.time.seconds) == [4])
    }

    @Test func aResumedLogKeepsAStartThatIsStillToCome() {
        var position = LogPosition()
        _ = position.advance(over: .with { $0.live = true }, now: Date(timeIntervalSince1970: 5))
        #expect(position.resume(.with { $0.since.seconds = 9 }).since.seconds == 9)
    }

    /// The first node leaves out the lines that do not match, and the second one does not.
    @Test func aResumedSearchHasEachMatchOnce() {
        func response(_ lines: String...) -> ReplicaLogsResponse {
            .with { $0.records = lines.map { line in .with { ($0.text, $0.time.seconds) = (Data(line.utf8), 1) } } }
        }
        var position = LogPosition(literals: LogLiterals(requiredBy: "a"))
        _ = position.advance(over: response("a1", "a2"), now: Date())
        _ = position.resume(ReplicaLogsRequest())
        let resumed = position.advance(over: response("b", "a1", "b", "a2", "a3"), now: Date())
        #expect(resumed == response("a3").records)
    }

    @Test(arguments: 0...5) func aResumedLogHasEachLineOnce(cut: Int) {
        let lines: [(String, Int64)] = [("a.b.0", 1), ("a.b.1", 2), ("a.b.0", 3), ("a.b.0", 3), ("a.b.1", 4)]
        let records = lines.map { name, time in ReplicaLogRecord.with { ($0.replica, $0.time.seconds) = (name, time) } }
        let now = Date(timeIntervalSince1970: 0)
        var position = LogPosition()
        var received = position.advance(
            over: .with { ($0.live, $0.records) = (true, Array(records[..<cut])) },
            now: now
        )
        let request = position.resume(.with { $0.last = 0 })
        received += position.advance(
            over: .with { $0.records = records.filter { $0.time.seconds >= request.since.seconds } },
            now: now
        )
        #expect(received == records && !request.hasLast)
    }
}
