import StellarCore
import StellarPlatform
import SwiftProtobuf

/// The name that `sctl ps` has for a container, and the number of the job run that the container belongs to.
private func replicaAndRun(of container: String) -> (name: String, run: UInt32?) {
    guard var id = ContainerID(container), let run = id.runNumber else { return (container, nil) }
    id.replica = 0
    return (id.description, UInt32(run))
}

extension ReplicaUsage: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        let (name, run) = replicaAndRun(of: replica)
        return [
            "name": name, "run": run, "node": node, "time": hasMeasuredAt ? measuredAt : nil,
            "clock_seconds": Double(time) / 1e9, "cpu_seconds": Double(cpu) / 1e9, "memory": memory,
            "memory_limit": memoryLimit.unlessZero, "processes": processes, "received": received, "sent": sent,
            "restarts": restarts,
        ]
    }
}

extension ReplicaLogRecord: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        let (name, number) = replicaAndRun(of: replica)
        let line = String(decoding: text, as: UTF8.self)
        return [
            "time": hasTime ? time : nil, "name": name, "run": number, "node": node,
            "stream": isStderr ? "stderr" : "stdout", "started_at": hasStartedAt ? startedAt : nil,
            "text": JSONNode(.string(line)),
            "base64": line.utf8.elementsEqual(text) ? nil : text.base64EncodedString(),
            "partial": partial ? true : nil, "type": eventType, "fields": eventType.isEmpty ? nil : typedFields,
        ]
    }

    /// The API sends every field of an event as a string.
    private var typedFields: JSONNode {
        .dictionary(
            eventFields.sorted { $0.key < $1.key }.map { name, value in
                (name, JSONNode((name == "run" ? UInt32(value)?.json : nil) ?? value.json))
            }
        )
    }
}
