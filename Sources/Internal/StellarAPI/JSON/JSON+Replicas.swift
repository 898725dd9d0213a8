import StellarCore

extension ReplicaUsage: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "replica": replica, "node": node, "clock": "\(time)", "cpu": "\(cpu)", "memory": memory,
            "memory_limit": memoryLimit.unlessZero,
            "processes": processes, "received": received, "sent": sent, "restarts": restarts,
        ]
    }
}

extension ReplicaLogRecord: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "time": hasTime ? time : nil, "replica": replica, "node": node, "stream": error ? "stderr" : "stdout",
            "run": hasRun ? run : nil, "text": JSONNode(.string(String(decoding: text, as: UTF8.self))),
            "partial": partial ? true : nil, "type": eventType, "fields": eventType.isEmpty ? nil : eventFields,
            "run_number": ContainerID(replica)?.runNumber.map { UInt32($0) },
        ]
    }
}
