// The JSON output of `sctl jobs`.

extension JobsJob: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "name": name, "trigger": trigger, "schedule": schedule, "timezone": timezone, "node": node,
            "stopped": stopped, "next_run": hasNextRun ? nextRun : nil, "warning": warning, "runs": runs,
        ]
    }
}

extension JobsRun: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "job": job, "run": number, "node": node, "trigger": trigger, "state": state, "attempts": attempts,
            "started_at": startedAt, "finished_at": hasFinishedAt ? finishedAt : nil, "reason": reason,
        ]
    }
}
