import StellarCore

/// The result of a script: its events, and where and when each replica ran.
struct Timeline: Sendable {
    struct Event: Sendable {
        var time: Duration
        /// The node that reported the event, or nil for a step of the script.
        var node: String?
        var text: String
    }

    struct Process: Sendable, Hashable {
        var node: String
        var id: ContainerID
        var image: String

        var service: String { "\(id.app).\(id.service)" }
    }

    /// Availability statistics for a service, counted from when its first replica ran.
    struct Summary: Sendable, Hashable {
        var fewest = Int.max
        var last = 0
        /// The total time during which no replica was running.
        var down = Duration.zero
        /// The total time during which the same replica was running on more than one node.
        var twice = Duration.zero
    }

    let nodes: [String]
    let duration: Duration
    private(set) var events: [Event] = []
    private(set) var runs: [Process: [Range<Duration>]] = [:]
    /// The summary of each service, keyed by `app.service`.
    private(set) var summaries: [String: Summary] = [:]
    private var observed: (running: Set<Process>, time: Duration) = ([], .zero)

    init(nodes: [String], duration: Duration) { (self.nodes, self.duration) = (nodes, duration) }

    mutating func add(_ text: String, at time: Duration, on node: String? = nil) {
        events.append(Event(time: time, node: node, text: text))
    }

    /// Records a sample of all processes that are running at `time`.
    mutating func observe(_ running: Set<Process>, at time: Duration) {
        for process in running {
            let start = observed.running.contains(process) ? runs[process]?.popLast()?.lowerBound : nil
            runs[process, default: []].append((start ?? time)..<time)
        }
        let services = Dictionary(grouping: running, by: \.service)
        for name in Set(summaries.keys).union(services.keys) {
            var summary = summaries[name] ?? Summary()
            let ids = services[name]?.map(\.id) ?? []
            (summary.fewest, summary.last) = (min(summary.fewest, ids.count), ids.count)
            if ids.isEmpty { summary.down += time - observed.time }
            if Set(ids).count < ids.count { summary.twice += time - observed.time }
            summaries[name] = summary
        }
        observed = (running, time)
    }
}

extension Timeline {
    /// The timeline as two text tables: the events, and a summary of each service.
    var text: String {
        let events = events.map { [Self.seconds($0.time), $0.node ?? ">>>", $0.text] }
        let services = summaries.sorted { $0.key < $1.key }.map { name, summary in
            [name, "\(summary.fewest)", "\(summary.last)", Self.seconds(summary.down), Self.seconds(summary.twice)]
        }
        return Self.table([["TIME", "NODE", "EVENT"]] + events) + "\n\n"
            + Self.table([["SERVICE", "MIN REPLICAS", "FINAL REPLICAS", "DOWNTIME", "DUPLICATED"]] + services)
    }

    static func seconds(_ time: Duration) -> String {
        let tenths = Int((time / .milliseconds(100)).rounded())
        return "\(tenths / 10).\(tenths % 10)s"
    }

    private static func table(_ rows: [[String]]) -> String {
        let widths = rows[0].indices.map { column in rows.map(\.[column].count).max() ?? 0 }
        return rows.map { row in
            zip(row.dropLast(), widths).map { $0 + String(repeating: " ", count: $1 + 2 - $0.count) }.joined()
                + (row.last ?? "")
        }.joined(separator: "\n")
    }
}
