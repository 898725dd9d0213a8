// The JSON output of `sctl backups`.

extension BackupInfo: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "id": id, "time": time, "status": status.replacing(" ", with: "_"), "apps": apps, "size": size,
            "parts": parts,
            "missing": missing, "omitted": omitted, "scope": scope, "before_restore": beforeRestore,
        ]
    }

    package var status: String {
        if abandoned { return otherMachine ? "other machine" : "abandoned" }
        if !beforeRestore.isEmpty { return "before restore" }
        if complete { return "complete" }
        guard !scope.isEmpty, missing.isEmpty else { return "partial" }
        return apps.isEmpty ? "some volumes" : "one app"
    }
}

extension BackupListResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "items": backups, "state": state, "last_success": hasLastSuccess ? lastSuccess : nil, "location": url,
            "schedule": options.schedule, "warnings": warnings,
        ]
    }
}

extension BackupPart: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["kind": kind, "name": name, "size": size] }
}

extension BackupSetupResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["password": password, "warnings": warnings] }
}

extension BackupRestoreSummary: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "backup": backup, "time": time, "volumes": volumes, "stopping": stopping, "changes": changes,
            "warnings": warnings, "discards_writes": discardsWrites, "backs_up_first": backsUpFirst,
            "not_backed_up": notBackedUp, "deletes_first": deletesFirst, "offers_code": offersCode,
        ]
    }
}

extension BackupRestoreSummary.Volume: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["name": name, "node": node, "source": source, "size": size]
    }
}
