import ArgumentParser
import FoundationEssentials
import StellarAPI
import StellarCore
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarCLI
@testable import StellarClient

@Suite("Lines of logs and events, and the replicas")
struct LogVerbTests {
    private func record(
        _ replica: String,
        _ text: String,
        partial: Bool = false,
        error: Bool = false
    ) -> ReplicaLogRecord {
        .with { record in
            (record.replica, record.node, record.partial, record.isStderr) = (replica, "ctr-00", partial, error)
            record.text = .init(text.utf8)
            record.time.seconds = 1_798_000_000
        }
    }

    private func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

    @Test("Lines are prefixed with their replica, and partial lines are joined")
    func lines() {
        var printer = LogPrinter()
        var joiner = LogLineJoiner()
        let first = joiner.add([
            record("shop.web.0", "one "), record("shop.web.10", "two"),
            record("shop.web.0", "a question", partial: true),
            record("shop.web.0", "an error", error: true),
        ])
        #expect(text(printer.lines(first)) == "shop.web.0 | one \nshop.web.10 | two\nshop.web.0  | an error\n")
        #expect(text(printer.lines(joiner.add([record("shop.web.0", "? yes")]))) == "shop.web.0  | a question? yes\n")
    }

    @Test func aJobRunIsNamedByItsNumber() {
        var printer = LogPrinter()
        #expect(text(printer.lines([record("shop.migrate.1000001", "done")])) == "shop.migrate #1 | done\n")
    }

    @Test("Terminal output keeps colours but not cursor movement")
    func terminal() {
        let line = record("a.b.0", "\u{1B}[31mred\u{1B}[0m\u{1B}[2J\u{07}\tend")
        var coloured = LogPrinter(showsNames: false, isColoured: true, isRaw: false)
        #expect(text(coloured.lines([line])) == "\u{1B}[31mred\u{1B}[0m\u{FFFD}[2J\u{FFFD}\tend\n")
        var plain = LogPrinter(showsNames: false, isRaw: false)
        #expect(text(plain.lines([line])) == "red\u{FFFD}[2J\u{FFFD}\tend\n")
        var raw = LogPrinter(showsNames: false)
        #expect(raw.lines([line]) == Array(line.text) + [10])
    }

    @Test("As JSON, each line is an object")
    func json() {
        var printer = LogPrinter(isJSON: true)
        let line = #"{"time":"2026-12-23T04:26:40Z","name":"x","node":"ctr-00","stream":"stderr","text":"\"q\""}"#
        #expect(text(printer.lines([record("x", "\"q\"", error: true)])) == line + "\n")
    }

    @Test("An event from the future says whose clock was ahead")
    func future() {
        let event = record("shop.web.0", "runs")
        #expect(!Events.line(event, now: 1_798_000_000 - 59).contains("clock"))
        #expect(Events.line(event, now: 1_700_000_000).hasSuffix("runs  (the clock of ctr-00 was ahead)\n"))
    }

    @Test("Times can be given in several formats")
    func moments() throws {
        try expectEqual(LogMoment.parse("2026-12-23T04:26:40Z", "--since").seconds, 1_798_000_000)
        try expectEqual(LogMoment.parse("2026-12-23 04:26Z", "--since").seconds, 1_797_999_960)
        let (now, ago) = (try LogMoment.parse("0s", "--since").seconds, try LogMoment.parse("10m", "--since").seconds)
        #expect((599...601).contains(now - ago))
        for wrong in ["", "yesterday", "25:00", "2026-13-01", "2026-12-23T", "14"] {
            #expect(throws: (any Error).self) { try LogMoment.parse(wrong, "--since") }
        }
    }

    @Test("A replica on an unavailable node has an unknown state")
    func replicas() {
        let up = RuntimeReplica.with { service in
            (service.name, service.node, service.image) = ("a.b.0", "ctr-00", "img")
            (service.status.state, service.status.address, service.status.nodeStatus) = (
                "running", "172.16.0.2", "alive"
            )
            (service.status.startedAt.seconds, service.status.restarts) = (100, 2)
        }
        var away = up
        (away.name, away.status.nodeStatus) = ("a.b.1", "dead")
        let rows = Ps.table([up, away], now: 160).split(separator: "\n").map {
            $0.split(separator: " ").map(String.init)
        }
        #expect(rows[1] == ["a.b.0", "ctr-00", "running", "1", "minute", "2", "172.16.0.2", "img:latest"])
        #expect(rows[2] == ["a.b.1", "ctr-00", "(dead)", "unknown", "2", "172.16.0.2", "img:latest"])
    }

    @Test func showsUnterminatedLastLine() {
        var printer = LogPrinter(showsNames: false)
        var joiner = LogLineJoiner()
        #expect(joiner.add([record("shop.web.0", "password: ", partial: true)]).isEmpty)
        #expect(text(printer.lines(joiner.finish())) == "password: \n")
    }

    @Test func anExactTimestampSelectsItsLine() throws {
        let time = "2026-12-23T04:26:40.123456789Z"
        let query = try LogOptions.parse(["--since", time, "--until", time]).query([])
        let bounds = [query.since, query.until].compactMap { $0 }.map { Google_Protobuf_Timestamp(date: $0).nanos }
        #expect(bounds[0] <= 123_456_789 && bounds[1] >= 123_456_789)
    }

    @Test func aLineKeepsItsBytesAndItsRun() throws {
        var message = record("shop.migrate.1000007", "")
        message.text = Data([0x61, 0xFF])
        let line = try JSONDecoder().decode(LogLine.self, from: JSONEncoder().encode(LogLine(json: message)))
        #expect(line == LogLine(json: message) && line.bytes == [0x61, 0xFF] && line.text == "a\u{FFFD}")
        #expect(line.replica.description == "shop.migrate.0" && line.run == 7)
    }

    @Test func sinceAcceptsPrintedTimestamps() throws {
        let exact = try LogMoment.parse("1970-01-02T00:00:00.250Z", "--since")
        #expect(exact.seconds == 86_400 && exact.nanos == 250_000_000)
        try expectEqual(LogMoment.parse("1970-01-02T01:00:00+01:00", "--since").seconds, 86_400)
    }
}
