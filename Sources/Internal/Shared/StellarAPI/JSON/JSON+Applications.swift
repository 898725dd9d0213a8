package import StellarCore
import SwiftProtobuf

// The JSON output for apps and their replicas.

extension ApplicationApp: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        let serving = servingReplicas
        return [
            "name": name, "state": state.rawValue, "status": statusSummary, "version": version.unlessZero,
            "services": serviceNames, "ready_replicas": Int64(serving.count(where: \.isReady)),
            "desired_replicas": Int64(serving.count), "urls": urls(at: nil), "last_seen": lastSeen,
            "replicas": replicas,
            "labels": LabelObject(labels), "site": site, "created_at": hasCreatedAt ? createdAt : nil,
            "definition": definitionInFileForm, "waiting_for_node": waitingForNode ? true : nil,
            "failure": hasFailure ? failure : nil, "image_updates": imageUpdates,
            "recent_errors": recentErrors.unlessZero, "recent_requests": recentRequests.unlessZero,
        ]
    }

    /// The app's spec as an app file.
    package var definitionInFileForm: JSONNode? {
        definition.decodedSpec.map(AppFile.node(of:))
    }
}

extension Site: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["name": name, "project": project, "deploy": deploy] }
}

/// The result of `sctl why`: the sentences, and the states that they explain.
package struct Explanation: JSONMessage {
    private let name: String
    private let app: ApplicationApp?
    private let lines: [String]

    /// `name` is an app, a service or a replica. `app` is nil if it has been deleted, or has yet to be created.
    package init(of name: String, in app: ApplicationApp?, lines: [String]) {
        self.name = name
        self.app = app
        self.lines = lines
    }

    package var members: KeyValuePairs<String, any JSONValue> {
        let selection = Selection(name)
        let replicas = (app?.replicas ?? []).filter { ContainerID($0.name).flatMap { selection?.contains($0) } == true }
        let failure = app.flatMap { $0.hasFailure ? $0.failure : nil }
        return ["name": name, "state": app?.state.rawValue, "failure": failure, "replicas": replicas, "lines": lines]
    }
}

/// Prints the API's list of `key=value` labels as a JSON object.
struct LabelObject: JSONValue {
    var labels: [String]

    init(_ labels: [String]) { self.labels = labels }

    package var json: JSONNode.Value {
        [String: String](
            labels.map { label in
                let parts = label.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                return (String(parts[0]), parts.count > 1 ? String(parts[1]) : "")
            },
            uniquingKeysWith: { $1 }
        ).json
    }

    package var isAbsent: Bool { false }
}

extension ApplicationResult: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "name": app, "outcome": outcome.text, "version": version, "urls": urls, "warnings": warnings,
            "failures": failures,
        ]
    }
}

extension ApplicationResult.Outcome {
    fileprivate var text: String {
        switch self {
        case .succeeded: "succeeded"
        case .rolledBack: "rolled_back"
        case .stopped: "stopped"
        case .superseded: "superseded"
        case .waitingForNode: "waiting_for_node"
        case .failed, .UNRECOGNIZED: "failed"
        }
    }
}

extension ApplicationResult.URL: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["service": service, "url": url, "status": status] }
}

extension ApplicationResult.Failure: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["name": name, "node": node, "reason": reason] }
}

extension ApplicationDeployFailure: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["outcome": outcome.text, "reason": reason] }
}

extension ApplicationVersion: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "id": id, "version": number, "created_at": createdAt, "node": node, "command": command,
            "changes": changes, "current": current, "failure": failure, "diff": diff.isEmpty ? nil : diff,
            "image_missing": imageMissing ? imageMissing : nil,
            "lost": lost ? lost : nil, "commit": commit.isEmpty ? nil : commit,
            "subject": subject.isEmpty ? nil : subject, "author": author.isEmpty ? nil : author,
        ]
    }
}

extension ApplicationFieldChange: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["name": name, "field": field, "old_value": oldValue, "new_value": newValue]
    }
}

/// A replica. The rest of its service's settings are in the app's `definition`.
extension RuntimeReplica: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        let spec = decodedSpec
        return [
            "name": name, "kind": isJob ? "job" : "replica", "image": image, "image_digest": imageDigest,
            "runtime": runtime, "snapshotter": snapshotter,
            "node": node, "labels": LabelObject(labels), "endpoints": endpoints, "ports": spec?.ports ?? [],
            "status": hasStatus ? status : nil,
        ]
    }
}

extension PublishedPort: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["port": description, "mode": mode?.rawValue ?? ""] }
}

extension RuntimeEndpoint: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["service": service, "protocol": `protocol`.text, "host": host, "port": port, "url": url(at: nil)]
    }
}

extension RuntimeProtocol {
    /// The protocol's name, as used in app files.
    package var text: String {
        switch self {
        case .tcp: "tcp"
        case .udp: "udp"
        case .http: "http"
        case .unknown, .UNRECOGNIZED: "unknown"
        }
    }
}

extension RuntimeReplicaStatus: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "state": displayState, "address": address, "pid": pid.unlessZero,
            "started_at": hasStartedAt ? startedAt : nil,
            "restarts": restarts, "reason": reason, "health": health, "health_reason": healthReason,
            "node_status": nodeStatus,
            "node_last_seen": hasNodeLastSeen ? nodeLastSeen : nil, "outdated": outdated,
            "moved_from": movedFrom, "moved_because": movedBecause, "moved_at": hasMovedAt ? movedAt : nil,
            "volume_problems": volumeProblems.nonEmpty,
        ]
    }
}
