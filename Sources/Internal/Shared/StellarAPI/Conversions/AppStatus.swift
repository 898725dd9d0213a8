package import StellarCore
package import SwiftProtobuf

extension ApplicationApp {
    package var state: AppState {
        if updating { return .updating }
        if replicas.isEmpty { return .stopped }
        return replicas.allSatisfy { $0.status.isReady || $0.status.replicaState == .stopped } ? .healthy : .unready
    }

    package var site: Site? {
        let pairs = labels.map { $0.split(separator: "=", maxSplits: 1).map(String.init) }.filter { $0.count == 2 }
        return Site(app: name, labels: Labels(Dictionary(pairs.map { ($0[0], $0[1]) }) { first, _ in first }))
    }

    /// The sorted names of the services that have replicas.
    package var serviceNames: [String] { Set(replicas.map { ContainerID($0.name)?.service ?? $0.name }).sorted() }

    /// The replicas that should be running, which leaves out jobs and replicas that have finished.
    package var servingReplicas: [RuntimeReplicaStatus] {
        replicas.filter { $0.hasStatus && $0.status.replicaState != .stopped && !$0.isJob }.map(\.status)
    }

    /// When all of the app's unavailable nodes were last known to be alive; nil if there are none, or that is unknown.
    package var lastSeen: Google_Protobuf_Timestamp? {
        replicas.map(\.status).filter { $0.isNodeUnavailable && $0.hasNodeLastSeen }.map(\.nodeLastSeen)
            .min { $0.seconds < $1.seconds }
    }

    /// The app's URLs, without duplicates. See ``RuntimeEndpoint/url(at:)``.
    package func urls(at proxy: ProxyStatusResponse?) -> [String] {
        var seen: Set<String> = []
        return replicas.flatMap(\.endpoints).compactMap { $0.url(at: proxy) }.filter { seen.insert($0).inserted }
    }

    /// The app's status in one line, such as `running` or `2 of 3 running, 1 unhealthy`. Empty if the daemon reports no
    /// replica status.
    package var statusSummary: String {
        // Every service was scaled to 0.
        if replicas.isEmpty { return "stopped" }
        let known = replicas.filter(\.hasStatus)
        guard !known.isEmpty else { return "" }
        let running = known.count { $0.status.replicaState == .running }
        let unavailable = Dictionary(grouping: known.filter(\.status.isUnknown), by: \.node).sorted {
            $0.key < $1.key
        }
        let waits = unavailable.map { node, slots -> String in
            let status = slots[0].status
            return "\(slots.count) on \(node) (\(status.isNodeUnavailable ? status.nodeStatus : "not reporting"))"
        }
        // Jobs that have finished or are between runs.
        let resting = known.filter { $0.status.replicaState == .stopped }.map(\.status.displayState)
        let failedJobs = known.count { $0.status.replicaState == .failed && $0.isJob }
        let others = replicas.count - resting.count - failedJobs
        // The first deploy is still pulling images.
        if known.allSatisfy({ $0.status.replicaState == .pulling }) { return "pulling" }
        let atRest = ["scheduled", "idle"].first(where: resting.contains) ?? (failedJobs > 0 ? "idle" : "completed")
        let failures = failedJobs == 0 ? [] : ["\(failedJobs) \(failedJobs == 1 ? "job" : "jobs") failed"]
        let ready = known.count { $0.status.isReady }
        let allRunning = ready == others ? "running" : "\(ready) of \(others) ready"
        let state = others == 0 ? atRest : running == others ? allRunning : "\(running) of \(others) running"
        // Replicas that are running but receive no traffic.
        let unready = [Health.starting, .unhealthy].compactMap { health -> String? in
            let count = known.count { $0.status.replicaState == .running && $0.status.replicaHealth == health }
            return count == 0 ? nil : "\(count) \(health.rawValue)"
        }
        let old = known.count { $0.status.outdated }
        let progress = deploySummary.map { [$0 + (old == 0 ? "" : " (\(old) old)")] } ?? []
        let isUnknown = others > 0 && known.count(where: \.status.isUnknown) >= others
        let details: [String] = unready + failures + waits + progress + errorSummary
        return ([isUnknown ? RuntimeReplicaStatus.unknownState : state] + details).joined(separator: ", ")
    }

    /// The share of recent requests that got a server error, from 0 to 1.
    package var errorRate: Double { min(Double(recentErrors) / Double(max(recentRequests, 1)), 1) }

    private var errorSummary: [String] {
        guard recentErrors > 0 else { return [] }
        return ["\(errorRate < 0.01 ? "<1" : "\(Int((errorRate * 100).rounded()))")% errors"]
    }

    /// The state of the latest deploy, if it is in progress or has stopped.
    private var deploySummary: String? {
        guard updating else { return failure.outcome == .stopped ? "deploy stopped" : nil }
        if waitingForNode { return "waiting for a node" }
        return failure.outcome == .rolledBack ? "rolling back" : "updating"
    }
}

extension RuntimeEndpoint {
    /// The endpoint's URL, such as `https://www.example.org/`, or nil if the proxy does not serve it.
    ///
    /// - Parameter proxy: Supplies the proxy's ports. If nil, they are 80 and 443.
    package func url(at proxy: ProxyStatusResponse?) -> String? {
        guard self.protocol == .http, !host.isEmpty else { return nil }
        let (scheme, usual, port) = tls ? ("https", 443, proxy?.httpsPort) : ("http", 80, proxy?.httpPort)
        let suffix = port.flatMap { $0 == usual ? nil : ":\($0)" } ?? ""
        return "\(scheme)://\(host)\(suffix)\(path)/"
    }
}
