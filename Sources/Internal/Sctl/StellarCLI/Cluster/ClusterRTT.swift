import StellarAPI
import StellarCore
import SwiftProtobuf

/// The round-trip matrix of `sctl cluster health --verbose`.
enum ClusterRTT {
    /// Formats the round-trip times as a matrix, with a row and a column for each node.
    static func table(_ rows: [ClusterRoundTripRow]) -> String {
        let names = Set(rows.map(\.node) + rows.flatMap { $0.roundTrips.map(\.node) }).sorted()
        var table = Table(["FROM \\ TO"] + names, minimumWidth: 0)
        for row in rows {
            var cells = [row.node]
            for name in names {
                let measured = row.roundTrips.first { $0.node == name }
                cells.append(name == row.node ? "-" : measured.map { Self.text($0) } ?? "")
            }
            table.add(cells)
        }
        return table.text
    }

    /// Formats a round-trip time with microsecond precision, such as `412µs` or `1.234ms`.
    private static func text(_ measured: ClusterRoundTrip) -> String {
        let microseconds = Int64(measured.roundTrip.nanos / 1000)
        let (seconds, overflow) = measured.roundTrip.seconds.multipliedReportingOverflow(by: 1_000_000)
        return GoDuration.format(.microseconds(overflow ? 0 : seconds &+ microseconds))
    }
}
