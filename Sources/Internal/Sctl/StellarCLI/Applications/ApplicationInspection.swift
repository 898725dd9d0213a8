import StellarAPI
import StellarCore
import SwiftProtobuf

/// Formats the output of `apps inspect`.
///
/// Each service's block starts in the format of the original Go implementation, followed by our additions, such as
/// URLs, settings and replicas.
struct ApplicationInspection {
    let app: ApplicationApp
    private let proxy: ProxyStatusResponse?
    /// Whether to print the values of environment variables.
    private let showsValues: Bool

    /// `proxy` supplies the ports for endpoint URLs. If it is nil, the default ports are assumed.
    init(_ app: ApplicationApp, proxy: ProxyStatusResponse? = nil, showsValues: Bool = false) {
        (self.app, self.proxy) = (app, proxy)
        self.showsValues = showsValues
    }

    var text: String {
        var lines = ["Name: \(app.name)"]
        if app.hasFailure {
            lines.append("\(app.failure.outcome == .stopped ? "Deploy stopped" : "Rolled back"): \(app.failure.reason)")
        }
        if app.updating { lines.append("Rollout: \(app.waitingForNode ? "waiting for a node" : "in progress")") }
        lines += ["", "Services:"]
        for block in services {
            lines += block.lines
            lines.append("")
        }
        // Print app labels last, so that scripts written for the original Stellar's output keep working.
        if !app.labels.isEmpty { lines += ["Labels:"] + app.labels.map { "  \($0.withoutRemedies)" } + [""] }
        return lines.map(\.singleLine).joined(separator: "\n") + "\n"
    }

    /// The app's containers grouped by service, sorted by service name and then by replica number.
    private var services: [ServiceBlock] {
        let groups = Dictionary(grouping: app.replicas) { ReplicaName($0.name).service }
        return groups.sorted { $0.key < $1.key }.map { name, replicas in
            let sorted = replicas.sorted { ReplicaName($0.name) < ReplicaName($1.name) }
            return ServiceBlock(name: name, replicas: sorted, proxy: proxy, showsValues: showsValues)
        }
    }
}

/// A container ID split into service name and replica number, for sorting. An ID without a number counts as replica 0.
struct ReplicaName: Comparable {
    let service: String
    let number: UInt32

    init(_ id: String) {
        if let dot = id.lastIndex(of: "."), let number = UInt32(id[id.index(after: dot)...]), dot != id.startIndex {
            service = String(id[..<dot])
            self.number = number
        } else {
            service = id
            number = 0
        }
    }

    static func < (left: ReplicaName, right: ReplicaName) -> Bool {
        (left.service, left.number) < (right.service, right.number)
    }
}

private struct ServiceBlock {
    let name: String
    /// The service's replicas; never empty. The spec is taken from the first one.
    let replicas: [RuntimeReplica]
    let proxy: ProxyStatusResponse?
    let showsValues: Bool

    var lines: [String] {
        guard let first = replicas.first else { return [] }
        var lines = [
            "  Name: \(name)",
            "  Image: \(first.image)",
            "  Runtime: \(first.runtime)",
            "  Snapshotter: \(first.snapshotter)",
        ]
        if !first.labels.isEmpty {
            lines.append("  Labels:")
            lines += LabelOrder.sorted(first.labels).map { "    \($0.withoutRemedies)" }
        }
        if !first.endpoints.isEmpty {
            lines.append("  Endpoints:")
            for endpoint in first.endpoints { lines += Self.lines(endpoint) }
        }
        let service = first.decodedSpec
        let places =
            first.endpoints.compactMap { $0.url(at: proxy) }
            + (service?.ports ?? []).map { port in port.mode.map { "port \(port) (\($0.rawValue))" } ?? "port \(port)" }
        if !places.isEmpty { lines += ["  Reached at:"] + places.map { "    - \($0)" } }
        if !first.imageDigest.isEmpty { lines.append("  Digest: \(first.imageDigest)") }
        return lines + (service.map(settings) ?? []) + replicaLines
    }

    /// Formats a service's mounts, volumes, environment and limits, omitting empty sections.
    private func settings(_ service: Service) -> [String] {
        func block(_ title: String, _ lines: [String]) -> [String] {
            lines.isEmpty ? [] : ["  \(title):"] + lines.map { "    - \($0.withoutRemedies)" }
        }
        let mounts = service.mounts.map { mount in
            let options = mount.options.isEmpty ? "" : " (\(mount.options.joined(separator: ", ")))"
            return "\(mount.source.isEmpty ? mount.type : mount.source) at \(mount.destination)\(options)"
        }
        let volumes = service.volumes.map { volume in
            let scope = volume.isOfImage ? " (from the image)" : volume.scope == .replica ? " (one per replica)" : ""
            return "\(volume.name) at \(volume.destination)\(volume.readOnly ? " (read-only)" : "")\(scope)"
        }
        var limits: [String] = []
        if let millis = service.resources.cpuMillis { limits.append("\(millis)m CPU") }
        if let memory = service.resources.memory { limits.append("\(HumanSize.format(memory)) of memory") }
        if let pids = service.resources.pids { limits.append("\(pids) processes") }
        if let millis = service.reservations.cpuMillis { limits.append("reserves \(millis)m CPU") }
        if let memory = service.reservations.memory { limits.append("reserves \(HumanSize.format(memory)) of memory") }
        return block("Mounts", mounts) + block("Volumes", volumes)
            + block("Files", service.files.map { $0.destination + ($0.readOnly ? " (read-only)" : "") })
            + block("Secrets", service.secrets.map { "\($0.name) at \($0.destination)" })
            + block("Environment", (showsValues ? service : service.withoutValues).process.env)
            + block("Limits", limits)
    }

    private static func lines(_ endpoint: RuntimeEndpoint) -> [String] {
        [
            "    - Service: \(endpoint.service)",
            "      Protocol: \(endpoint.protocol.text.uppercased())",
            "      Host: \(endpoint.host)",
            "      Port: \(endpoint.port)",
        ]
    }

    /// The node, address and status of each replica, and its image if the replicas differ in that.
    private var replicaLines: [String] {
        guard replicas.contains(where: \.hasStatus) else { return [] }
        let hasSeveralImages: Bool = Set(replicas.map { [$0.image, $0.imageDigest] }).count > 1
        var lines = ["  Replicas:"]
        for replica in replicas {
            lines.append("    - Name: \(replica.name)")
            if !replica.node.isEmpty { lines.append("      Node: \(replica.node)\(Self.absence(replica.status))") }
            if !replica.status.address.isEmpty { lines.append("      Address: \(replica.status.address)") }
            if replica.hasStatus { lines.append("      Status: \(Self.status(replica.status))") }
            if !replica.status.health.isEmpty { lines.append("      Health: \(Self.health(replica.status))") }
            if !replica.status.movedFrom.isEmpty {
                lines.append("      Moved from: \(replica.status.movedFrom) (\(replica.status.movedBecause))")
            }
            if replica.status.outdated { lines.append("      Version: old") }
            if hasSeveralImages {
                lines.append("      Image: \(replica.image)")
                if !replica.imageDigest.isEmpty { lines.append("      Digest: \(replica.imageDigest)") }
            }
            if replica.status.restarts > 0 { lines.append("      Restarts: \(replica.status.restarts)") }
        }
        return lines
    }

    private static func health(_ status: RuntimeReplicaStatus) -> String {
        status.healthReason.isEmpty ? status.health : "\(status.health) (\(status.healthReason))"
    }

    private static func absence(_ status: RuntimeReplicaStatus) -> String {
        status.isNodeUnavailable ? " (\(status.nodeStatus))" : ""
    }

    private static func status(_ status: RuntimeReplicaStatus) -> String {
        let state = status.state.isEmpty ? "unknown" : status.displayState
        return status.reason.isEmpty ? state : "\(state) (\(status.reason))"
    }
}

/// Sorts labels as the original Stellar's README shows them: three well-known labels first, then the rest
/// alphabetically.
private enum LabelOrder {
    private static let first = ["containerd.io/restart.status", "stellar.io/application", "stellar.io/network"]

    static func sorted(_ labels: [String]) -> [String] {
        let ranked = labels.map { label in
            (rank: first.firstIndex(of: String(label.prefix { $0 != "=" })) ?? first.count, label: label)
        }
        return ranked.sorted { ($0.rank, $0.label) < ($1.rank, $1.label) }.map(\.label)
    }
}
