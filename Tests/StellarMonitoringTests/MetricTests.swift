import StellarAPI
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarDaemon
@testable import StellarMonitoring
@testable import StellarProxy

@Suite struct MetricTests {
    @Test func aRequestCannotForgeItsOwnLogEntry() throws {
        let line =
            #"{"request":{"method":"GET","host":"Shop.test:443","uri":"/,\"duration\":9,\"status\":500,"},"duration":0.25,"size":5,"status":404,"resp_headers":{}}"#
        let summary = try #require(AccessLog.summary(of: Array(line.utf8)[...]))
        #expect(summary == ("Shop.test:443", #"/,\"#, 404, 0.25))
        #expect(AccessLog.summary(of: Array(line.utf8).dropLast(35)) == nil)
    }

    @Test func aSampleIsCountedButNotShown() throws {
        let line = Array(
            #"{"sample":"info","ts":1.5,"request":{"method":"GET","host":"a.test"},"duration":0.25,"size":5,"status":200}"#
                .utf8
        )
        try expectValue(#require(AccessLog.summary(of: line[...]))) { $0 == ("a.test", "", 200, 0.25) }
        #expect(AccessLog.entry(from: line[...]) == nil)
    }

    /// `e` is an entry and `s` a sample. Capitals are errors.
    @Test(arguments: [
        ("eseeseees", 6), ("esse", 2), ("essse", 62), ("esssse", 82), ("sEsEsEs", 83), ("sSsSe", 1), ("SeSeS", 62),
    ])
    func samplesCountOnlyWhileEntriesAreDropped(log: String, requests: Int) {
        var weights = RequestWeights()
        let lines = log.map {
            #"{"\#($0.lowercased() == "s" ? "sample" : "level")":"\#($0.isUppercase ? "error" : "info")"}"#
        }
        #expect(lines.map { weights.weight(of: Array($0.utf8)[...]) }.reduce(0, +) == requests)
    }

    @Test func latenciesOfSeveralNodesGiveOneQuantile() throws {
        let points = [(count: 90, seconds: 0.004), (count: 10, seconds: 0.7)].map { node in
            var counts = RequestCounts()
            for _ in 0..<node.count { counts.add(status: 200, seconds: node.seconds) }
            counts.add(status: 101, seconds: 3600)
            return MonitorPoint.with {
                $0.requests = 2
                $0.latencyBuckets = counts.buckets
            }
        }
        let sum = try #require(MetricHistory.sum(points).first)
        #expect(sum.requests == 4 && (0.0025...0.005).contains(sum.latencyP50) && sum.latencyP95 == 0.75)
    }

    @Test func theHistoryIsBoundedAndAveraged() {
        var history = MetricHistory()
        let end: Int64 = 2 * 86_400
        for time in stride(from: 0, to: end, by: 15) {
            history.add(
                .with {
                    $0.time = time
                    $0.requests = time % 300 == 0 ? 20 : 0
                }
            )
        }
        let (hour, day) = (history.response(for: .hour, now: end - 1), history.response(for: .day, now: end - 1))
        #expect(hour.points.count == 240 && day.points.count == 288)
        #expect(day.points.allSatisfy { abs($0.requests - 1) < 1e-9 })
    }

    @Test func labelsAreEscaped() {
        var cluster = ClusterSnapshot.three()
        cluster.nodes[0].name = "a\"\n\\"
        var metrics = MetricsText()
        metrics.add(cluster: cluster)
        #expect(metrics.text.contains(#"stellar_member_up{member="a\"\n\\"} 1"#))
    }
}
