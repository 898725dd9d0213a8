import SwiftProtobuf

// The JSON output of `sctl alerts` and of the gateway's monitoring resources.

extension MonitorAlertsResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["alerts": alerts, "receivers": receivers] }
}

extension MonitorAlert: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["kind": kind, "subject": subject, "severity": severity, "summary": summary, "hint": hint, "app": app]
    }
}

extension MonitorReceiver: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["name": name, "format": format, "error": error] }
}

extension MonitorRisk: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["node": node, "subject": subject, "effect": effect, "detail": detail]
    }
}

extension MonitorHistoryResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["step_seconds": step, "points": points, "missing_nodes": missing]
    }
}

extension MonitorPoint: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "time": Google_Protobuf_Timestamp(seconds: time), "cpu": cpu, "memory": memory, "requests": requests,
            "errors": errors,
            "latency_p50_seconds": latencyBuckets.isEmpty ? nil : latencyP50,
            "latency_p95_seconds": latencyBuckets.isEmpty ? nil : latencyP95,
        ]
    }
}
