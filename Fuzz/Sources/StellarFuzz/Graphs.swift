import StellarAPI
import SwiftProtobuf

@testable import StellarMonitoring

/// Fuzzes the file of the dashboard's graphs. Also uses the input as a record with a valid checksum.
@Sendable func fuzzGraphs(_ input: [UInt8]) {
    let line = try? MetricJournal.line(MonitorHistoryResponse(serializedBytes: input), of: "shop")
    for var history in MetricJournal.decode(Array((line ?? "").utf8) + input).values {
        history.add(MonitorPoint())
        let points = history.response(for: .day, now: 3600).points
        require(MetricHistory.sum(points).count <= 288, "a history has a limit")
    }
}
