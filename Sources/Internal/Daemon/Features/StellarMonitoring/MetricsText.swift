package import StellarAPI
import StellarCore
package import StellarPlanning
import StellarState
import SwiftProtobuf

/// Metrics in the Prometheus text exposition format, version 0.0.4.
package struct MetricsText {
    /// A value, with the values of its labels in the order of ``Metric/labels``.
    typealias Sample = (labels: [String], value: Double)

    package private(set) var text = ""

    package init() {}

    private mutating func add(_ metric: Metric, _ samples: [Sample]) {
        text += "# HELP \(metric.name) \(metric.help)\n# TYPE \(metric.name) \(metric.kind.rawValue)\n"
        for sample in samples { addLine(metric.name, labelNames: metric.labels, sample) }
    }

    private mutating func addLine(_ name: String, labelNames: [String], _ sample: Sample) {
        let labels = zip(labelNames, sample.labels).map { label, value -> String in
            var escaped = String.UnicodeScalarView()
            for scalar in value.unicodeScalars {
                if scalar == "\\" || scalar == "\"" || scalar == "\n" { escaped.append("\\") }
                escaped.append(scalar == "\n" ? "n" : scalar)
            }
            return "\(label)=\"\(String(escaped))\""
        }
        let value = Int64(exactly: sample.value).map { "\($0)" } ?? "\(sample.value)"
        text += labels.isEmpty ? "\(name) \(value)\n" : "\(name){\(labels.joined(separator: ","))} \(value)\n"
    }

    // MARK: This node

    package mutating func add(host: HealthNodeHealth) {
        add(.buildInfo, [([StellarVersion.current, StellarVersion.revision], 1)])
        add(.startTime, [([], Double(host.startedAt.seconds))])
        add(.nodeProblems, [([], Double(host.problems.count))])
        add(.nodeCPUs, [([], Double(host.cpus))])
        add(.nodeMemory, [([], Double(host.memoryTotal))])
        add(.nodeMemoryUsed, [([], Double(host.memoryUsed))])
        add(.nodeDisk, [([], Double(host.diskTotal))])
        add(.nodeDiskFree, [([], Double(host.diskFree))])
    }

    /// Adds this node's containers, under cAdvisor's names.
    package mutating func add(containers: [ReplicaUsage], apps: [String: DesiredApp]) {
        let labeled = containers.compactMap { usage -> ([String], ReplicaUsage)? in
            guard let id = ContainerID(usage.replica) else { return nil }
            let image = apps[id.app]?.app.service(named: id.service)?.image ?? ""
            return ([usage.replica, image, id.app, id.service, "\(id.replica)"], usage)
        }
        func addEach(_ metric: Metric, _ value: KeyPath<ReplicaUsage, UInt64>, unit: Double = 1) {
            add(metric, labeled.map { ($0, Double($1[keyPath: value]) / unit) })
        }
        addEach(.cpuUsage, \.cpu, unit: 1e9)
        addEach(.memoryUsage, \.memory)
        addEach(.memoryLimit, \.memoryLimit)
        addEach(.threads, \.processes)
        addEach(.bytesReceived, \.received)
        addEach(.bytesSent, \.sent)
        add(.restarts, labeled.map { ($0, Double($1.restarts)) })
    }

    /// Adds the requests that this node's proxy has handled, by app.
    package mutating func add(requests: [String: RequestCounts]) {
        let apps = requests.sorted { $0.key < $1.key }
        let classes = apps.flatMap { app, counts in
            counts.classes.enumerated().map { Sample([app, "\($0 + 1)xx"], Double($1)) }
        }
        add(.requests, classes)
        let metric = Metric.requestDuration
        add(metric, [])
        for (app, counts) in apps {
            var total = 0.0
            for (bound, count) in zip(RequestCounts.bounds.map { "\($0)" } + ["+Inf"], counts.buckets) {
                total += Double(count)
                addLine(metric.name + "_bucket", labelNames: metric.labels + ["le"], ([app, bound], total))
            }
            addLine(metric.name + "_sum", labelNames: metric.labels, ([app], counts.seconds))
            addLine(metric.name + "_count", labelNames: metric.labels, ([app], total))
        }
    }

    // MARK: The cluster

    /// Adds the state of the whole cluster. Every node reports it, so queries must use `max by`, not `sum`.
    package mutating func add(cluster: ClusterSnapshot) {
        func labels(_ name: String) -> [String] { name.split(separator: ".").map { String($0) } }
        let members = cluster.nodes.map { Sample([$0.name], $0.isUp ? 1 : 0) }
        add(.memberUp, members)
        let desired = cluster.services.map { Sample(labels($0.name), Double($0.desiredCount)) }
        add(.desiredReplicas, desired)
        let ready = cluster.services.map { Sample(labels($0.name), Double($0.count(.ready))) }
        add(.readyReplicas, ready)
        let unknown = cluster.services.map { Sample(labels($0.name), Double($0.count(.unknown))) }
        add(.unknownReplicas, unknown)
        let kills = cluster.serviceNames.map { name -> Sample in
            let totals = cluster.outOfMemoryKills[name, default: []].map { Double($0.total) }
            return (labels(name), totals.reduce(0, +))
        }
        add(.outOfMemoryKills, kills)
        let successes = cluster.jobs.map { job in
            let run = job.runs.first { $0.state == JobRun.State.succeeded.rawValue }
            return Sample(labels(job.name), Double(run?.finishedAt.seconds ?? 0))
        }
        add(.lastJobSuccess, successes)
        let copies = cluster.volumes.filter { $0.report.condition != .deleted }.map {
            Sample(["\($0.report.volume)"], Double($0.report.copies.first?.status.updatedAt ?? 0))
        }
        add(.volumeCopyTime, copies)
        add(.backupTime, [Sample([], Double(cluster.backups?.lastSuccess ?? 0))])
        let expiries = cluster.certificates.sorted { $0.key < $1.key }.map { Sample([$0], Double($1.upperBound)) }
        add(.certificateExpiry, expiries)
        let alerts = cluster.alerts.map { Sample([$0.kind, $0.subject, $0.severity.rawValue], 1) }
        add(.alert, alerts)
    }
}
