extension ReplicaUsage: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "replica": replica, "node": node, "time": "\(time)", "cpu": "\(cpu)", "memory": memory,
            "memory_limit": memoryLimit.unlessZero,
            "processes": processes, "received": received, "sent": sent, "restarts": restarts,
        ]
    }
}
