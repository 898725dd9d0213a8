/// The definition of a Prometheus metric.
///
/// `make reference` builds `Docs/Reference/Metrics.md` from the extensions below. Each `MARK` starts a table.
struct Metric: Sendable {
    enum Kind: String, Sendable {
        case counter, gauge, histogram
    }

    let name: String
    let kind: Kind
    /// The names of the labels. A sample lists their values in the same order.
    let labels: [String]
    let help: String

    private init(_ name: String, _ kind: Kind, labels: [String] = [], help: String) {
        self.name = name
        self.kind = kind
        self.labels = labels
        self.help = help
    }
}

// MARK: Nodes

extension Metric {
    static let buildInfo = Metric(
        "stellar_build_info",
        .gauge,
        labels: ["version", "revision"],
        help: "Always 1. The labels give the daemon's version and commit."
    )
    static let startTime = Metric(
        "stellar_start_time_seconds",
        .gauge,
        help: "The daemon's start time, in Unix seconds."
    )
    static let nodeProblems = Metric(
        "stellar_node_problems",
        .gauge,
        help: "The number of problems that sctl cluster health reports for this node."
    )
    static let nodeCPUs = Metric("stellar_node_cpus", .gauge, help: "The number of CPU cores.")
    static let nodeMemory = Metric("stellar_node_memory_bytes", .gauge, help: "Total memory.")
    static let nodeMemoryUsed = Metric(
        "stellar_node_memory_used_bytes",
        .gauge,
        help: "Total memory minus available memory."
    )
    static let nodeDisk = Metric(
        "stellar_node_disk_bytes",
        .gauge,
        help: "The size of the data directory's file system."
    )
    static let nodeDiskFree = Metric(
        "stellar_node_disk_free_bytes",
        .gauge,
        help: "Free space on the data directory's file system."
    )
}

// MARK: Replicas

extension Metric {
    private static let replicaLabels = ["name", "image", "app", "service", "replica"]

    static let cpuUsage = Metric(
        "container_cpu_usage_seconds_total",
        .counter,
        labels: replicaLabels,
        help: "CPU time used."
    )
    static let memoryUsage = Metric(
        "container_memory_working_set_bytes",
        .gauge,
        labels: replicaLabels,
        help: "Memory in use, excluding inactive file pages."
    )
    static let memoryLimit = Metric(
        "container_spec_memory_limit_bytes",
        .gauge,
        labels: replicaLabels,
        help: "The memory limit, or 0 if there is none."
    )
    static let threads = Metric(
        "container_threads",
        .gauge,
        labels: replicaLabels,
        help: "The number of threads in all processes."
    )
    static let bytesReceived = Metric(
        "container_network_receive_bytes_total",
        .counter,
        labels: replicaLabels,
        help: "Bytes received from the network."
    )
    static let bytesSent = Metric(
        "container_network_transmit_bytes_total",
        .counter,
        labels: replicaLabels,
        help: "Bytes sent to the network."
    )
    static let restarts = Metric(
        "stellar_replica_restarts_total",
        .counter,
        labels: replicaLabels,
        help: "Restarts of the replica on this node."
    )
}

// MARK: HTTP requests

extension Metric {
    static let requests = Metric(
        "stellar_http_requests_total",
        .counter,
        labels: ["app", "code"],
        help: "Requests handled by this node's proxy, by status class, such as 2xx."
    )
    static let requestDuration = Metric(
        "stellar_http_request_duration_seconds",
        .histogram,
        labels: ["app"],
        help: "The time until the response was complete."
    )
}

// MARK: Cluster

extension Metric {
    static let memberUp = Metric(
        "stellar_member_up",
        .gauge,
        labels: ["member"],
        help: "1 if this node can reach the member, otherwise 0."
    )
    static let desiredReplicas = Metric(
        "stellar_service_replicas_desired",
        .gauge,
        labels: ["app", "service"],
        help: "The number of replicas that should be running."
    )
    static let readyReplicas = Metric(
        "stellar_service_replicas_ready",
        .gauge,
        labels: ["app", "service"],
        help: "The number of replicas that are running and healthy."
    )
    static let unknownReplicas = Metric(
        "stellar_service_replicas_unknown",
        .gauge,
        labels: ["app", "service"],
        help: "The number of replicas whose node is unreachable or cannot report their state."
    )
    static let outOfMemoryKills = Metric(
        "stellar_service_oom_kills_total",
        .counter,
        labels: ["app", "service"],
        help: "Processes that the kernel killed for lack of memory, including child processes."
    )
    static let lastJobSuccess = Metric(
        "stellar_job_last_success_timestamp_seconds",
        .gauge,
        labels: ["app", "service"],
        help: "The time of the job's last success, in Unix seconds, or 0."
    )
    static let volumeCopyTime = Metric(
        "stellar_volume_copy_timestamp_seconds",
        .gauge,
        labels: ["volume"],
        help: "The time of the volume's newest copy, in Unix seconds, or 0."
    )
    static let backupTime = Metric(
        "stellar_backup_last_success_timestamp_seconds",
        .gauge,
        help: "The time of the last complete backup, in Unix seconds, or 0."
    )
    static let certificateExpiry = Metric(
        "stellar_certificate_expiry_timestamp_seconds",
        .gauge,
        labels: ["host"],
        help: "The expiry time of the host name's certificate, in Unix seconds."
    )
    static let alert = Metric(
        "stellar_alert",
        .gauge,
        labels: ["kind", "subject", "severity"],
        help: "1 for each alert that sctl alerts list shows."
    )
}
