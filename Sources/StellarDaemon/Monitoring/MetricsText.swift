import StellarAPI
import StellarCore
import StellarState
import SwiftProtobuf

/// Metrics in the Prometheus text exposition format, version 0.0.4.
struct MetricsText {
    typealias Labels = [(name: String, value: String)]
    typealias Sample = (labels: Labels, value: Double)

    private(set) var text = ""

    /// Adds a metric. As in Prometheus's naming rules, it is a counter if its name ends in `_total`, and otherwise a gauge.
    private mutating func add(_ name: String, help: String, _ samples: [Sample]) {
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(name.hasSuffix("_total") ? "counter" : "gauge")\n"
        for sample in samples { addLine(name, sample) }
    }

    private mutating func addLine(_ name: String, _ sample: Sample) {
        let labels = sample.labels.map { label in
            var escaped = String.UnicodeScalarView()
            for scalar in label.value.unicodeScalars {
                if scalar == "\\" || scalar == "\"" || scalar == "\n" { escaped.append("\\") }
                escaped.append(scalar == "\n" ? "n" : scalar)
            }
            return "\(label.name)=\"\(String(escaped))\""
        }
        let value = Int64(exactly: sample.value).map { "\($0)" } ?? "\(sample.value)"
        text += labels.isEmpty ? "\(name) \(value)\n" : "\(name){\(labels.joined(separator: ","))} \(value)\n"
    }

    // MARK: This node

    mutating func add(host: HealthNodeHealth) {
        let build: Labels = [("version", StellarVersion.current), ("revision", StellarVersion.revision)]
        add("stellar_build_info", help: "The daemon's version.", [(build, 1)])
        for (name, help, value) in [
            ("start_time_seconds", "When the daemon started.", Double(host.startedAt.seconds)),
            ("node_problems", "Problems that sctl cluster health reports for this node.", Double(host.problems.count)),
            ("node_cpus", "CPU cores.", Double(host.cpus)),
            ("node_memory_bytes", "Total memory.", Double(host.memoryTotal)),
            ("node_memory_used_bytes", "Memory that is not available.", Double(host.memoryUsed)),
            ("node_disk_bytes", "Size of the data directory's file system.", Double(host.diskTotal)),
            ("node_disk_free_bytes", "Free space on the data directory's file system.", Double(host.diskFree)),
        ] {
            add("stellar_" + name, help: help, [([], value)])
        }
    }

    /// Adds this node's containers, under cAdvisor's names.
    mutating func add(containers: [ReplicaUsage], apps: [String: DesiredApp]) {
        let labeled = containers.compactMap { usage -> (Labels, ReplicaUsage)? in
            guard let id = ContainerID(usage.replica) else { return nil }
            let image = apps[id.app]?.app.service(named: id.service)?.image ?? ""
            let labels: Labels = [
                ("name", usage.replica), ("image", image), ("app", id.app), ("service", id.service),
                ("replica", "\(id.replica)"),
            ]
            return (labels, usage)
        }
        func addEach(_ name: String, help: String, _ value: KeyPath<ReplicaUsage, UInt64>, unit: Double = 1) {
            add("container_" + name, help: help, labeled.map { ($0, Double($1[keyPath: value]) / unit) })
        }
        addEach("cpu_usage_seconds_total", help: "CPU time.", \.cpu, unit: 1e9)
        addEach("memory_working_set_bytes", help: "Memory, without inactive file pages.", \.memory)
        addEach("spec_memory_limit_bytes", help: "The memory limit, or 0.", \.memoryLimit)
        addEach("threads", help: "Threads of all processes.", \.processes)
        addEach("network_receive_bytes_total", help: "Bytes received.", \.received)
        addEach("network_transmit_bytes_total", help: "Bytes sent.", \.sent)
        let restarts = labeled.map { ($0, Double($1.restarts)) }
        add("stellar_replica_restarts_total", help: "Restarts of a replica on this node.", restarts)
    }

    /// Adds the requests that this node's proxy has answered, by app.
    mutating func add(requests: [String: RequestCounts]) {
        let apps = requests.sorted { $0.key < $1.key }
        let classes = apps.flatMap { app, counts in
            counts.classes.enumerated().map { Sample([("app", app), ("code", "\($0 + 1)xx")], Double($1)) }
        }
        add("stellar_http_requests_total", help: "Requests that this node's proxy has answered.", classes)
        let name = "stellar_http_request_duration_seconds"
        text += "# HELP \(name) Time until the response was complete.\n# TYPE \(name) histogram\n"
        for (app, counts) in apps {
            var total = 0.0
            for (bound, count) in zip(RequestCounts.bounds.map { "\($0)" } + ["+Inf"], counts.buckets) {
                total += Double(count)
                addLine(name + "_bucket", ([("app", app), ("le", bound)], total))
            }
            addLine(name + "_sum", ([("app", app)], counts.seconds))
            addLine(name + "_count", ([("app", app)], total))
        }
    }

    // MARK: The cluster

    /// Adds the state of the whole cluster. Every node reports it, so queries must use `max by`, not `sum`.
    mutating func add(cluster: ClusterSnapshot) {
        func labels(_ name: String) -> Labels {
            Array(zip(["app", "service"], name.split(separator: ".").map(String.init)))
        }
        let members = cluster.nodes.map { Sample([("member", $0.name)], $0.isUp ? 1 : 0) }
        add("stellar_member_up", help: "Whether this node reaches a member of the cluster.", members)
        let desired = cluster.services.map { Sample(labels($0.name), Double($0.replicas.count - $0.count(.completed))) }
        add("stellar_service_replicas_desired", help: "Replicas that should run.", desired)
        let ready = cluster.services.map { Sample(labels($0.name), Double($0.count(.ready))) }
        add("stellar_service_replicas_ready", help: "Replicas that are running and healthy.", ready)
        let successes = cluster.jobs.map { job in
            let run = job.runs.first { $0.state == JobRun.State.succeeded.rawValue }
            return Sample(labels(job.name), Double(run?.finishedAt.seconds ?? 0))
        }
        add("stellar_job_last_success_timestamp_seconds", help: "When a job last succeeded, or 0.", successes)
        let copies = cluster.volumes.filter { $0.report.condition != .deleted }.map {
            Sample([("volume", "\($0.report.volume)")], Double($0.report.copies.first?.status.updatedAt ?? 0))
        }
        add("stellar_volume_copy_timestamp_seconds", help: "The time of a volume's newest copy, or 0.", copies)
        let expiries = cluster.certificates.sorted { $0.key < $1.key }.map {
            Sample([("host", $0)], Double($1.upperBound))
        }
        add("stellar_certificate_expiry_timestamp_seconds", help: "When a host's certificate expires.", expiries)
        let alerts = cluster.alerts.map {
            Sample([("kind", $0.kind), ("subject", $0.subject), ("severity", $0.severity.rawValue)], 1)
        }
        add("stellar_alert", help: "A problem that sctl alerts list shows.", alerts)
    }
}
