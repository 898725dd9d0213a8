package import StellarAPI
import SwiftProtobuf

/// One app's resource use and requests on this node, for the dashboard's graphs. It takes at most about 100 kB.
package struct MetricHistory: Sendable {
    /// The time between two samples, in seconds.
    static let sampleInterval: Int64 = 15

    /// Points of one resolution.
    private struct Series {
        /// In seconds.
        let step: Int64
        let length: Int64
        /// In the order of their arrival. They are limited by number instead of age, so that a wrong clock erases nothing.
        var points: [MonitorPoint] = []
        /// The number of samples that the last point is the average of.
        var samples = 0.0

        var capacity: Int { Int(length / step) }

        mutating func add(_ sample: MonitorPoint) {
            var point = sample
            point.time = sample.time / step * step
            if let last = points.last, last.time == point.time {
                samples += 1
                points[points.count - 1] = last.combined(with: point) { $0 + ($1 - $0) / samples }
            } else {
                points.removeAll { $0.time == point.time }
                if points.count == capacity { points.removeFirst() }
                points.append(point)
                samples = 1
            }
        }
    }

    private var hour = Series(step: sampleInterval, length: 3600)
    private var day = Series(step: 300, length: 24 * 3600)

    /// Whether the app has had neither a container nor a request on this node for a day.
    var isIdle: Bool { day.points.reversed().allSatisfy { $0.memory == 0 && $0.requests == 0 } }

    package mutating func add(_ sample: MonitorPoint) {
        hour.add(sample)
        day.add(sample)
    }

    /// The whole history, as input for ``restore(_:)``.
    var records: [MonitorHistoryResponse] {
        [hour, day].map { series in
            .with {
                $0.step = UInt32(series.step)
                $0.points = series.points
            }
        }
    }

    /// Replaces the series that has the record's step. A record without a step has samples to add.
    mutating func restore(_ record: MonitorHistoryResponse) {
        switch Int64(record.step) {
        case 0:
            for sample in record.points { add(sample) }
        case hour.step:
            hour.points = record.points.suffix(hour.capacity)
            hour.samples = 1
        case day.step:
            day.points = record.points.suffix(day.capacity)
            let last = day.points.last?.time
            let step = day.step
            day.samples = Double(hour.points.count { $0.time / step * step == last })
        default: break
        }
    }

    /// - Parameter now: Seconds since 1970.
    package func response(for range: MonitorHistoryRequest.Range, now: Int64) -> MonitorHistoryResponse {
        let series = range == .day ? day : hour
        return .with {
            $0.step = UInt32(series.step)
            // The other nodes may not have taken the newest sample yet, which would show as a dip in the sum.
            $0.points = series.points.filter { $0.time > now - series.length && $0.time < now - 2 }
                .sorted { $0.time < $1.time }
        }
    }

    /// Adds up the points of several nodes, and estimates their latencies.
    package static func sum(_ points: [MonitorPoint]) -> [MonitorPoint] {
        let sums = Dictionary(points.map { ($0.time, $0) }) { $0.combined(with: $1, by: +) }
        return sums.values.sorted { $0.time < $1.time }.map { sum in
            var point = sum
            guard !sum.latencyBuckets.isEmpty else { return point }
            point.latencyP50 = RequestCounts.quantile(0.5, of: sum.latencyBuckets)
            point.latencyP95 = RequestCounts.quantile(0.95, of: sum.latencyBuckets)
            return point
        }
    }
}

extension MonitorPoint {
    fileprivate func combined(with other: MonitorPoint, by combine: (Double, Double) -> Double) -> MonitorPoint {
        var point = self
        point.cpu = combine(cpu, other.cpu)
        point.memory = combine(memory, other.memory)
        point.requests = combine(requests, other.requests)
        point.errors = combine(errors, other.errors)
        point.latencyBuckets = RequestCounts.sum(latencyBuckets, other.latencyBuckets)
        return point
    }
}
