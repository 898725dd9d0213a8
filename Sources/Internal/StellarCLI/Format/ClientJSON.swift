package import StellarAPI
package import StellarClient

// The JSON output for the results of StellarClient.

extension DeployPlan: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "empty": isEmpty, "steps": steps, "changes": changes, "risks": risks, "warnings": warnings,
            "builds": builds, "migration_risk": migrationRisk,
        ]
    }
}

extension DeployPlan.Step: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["slot": name, "node": node ?? "", "action": action.rawValue, "note": note ?? ""]
    }
}

extension DeployPlan.Change: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["name": name, "field": field, "old_value": oldValue ?? "", "new_value": newValue ?? ""]
    }
}

extension DeployRisk: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["kind": kind.rawValue, "name": subject, "message": message]
    }
}

extension PushResult: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["name": name, "digest": digest, "size": totalBytes, "transferred": sentBytes, "nodes": nodes]
    }
}
