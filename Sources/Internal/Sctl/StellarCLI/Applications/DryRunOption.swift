import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform

/// The `--dry-run` flag, shared by the commands that change apps.
struct DryRunOption: ParsableArguments {
    @Flag(name: .long, help: "Show what would change, and change nothing.")
    var dryRun = false
}

/// Formats the output of `--dry-run`.
enum PlanTable {
    /// The changed fields, the steps, the ports, and the downtime if the command affects running replicas.
    static func text(_ plan: DeployPlan) -> String {
        var changes = ""
        for (index, change) in plan.changes.enumerated() {
            if index == 0 || plan.changes[index - 1].name != change.name { changes += "\(change.name.singleLine):\n" }
            let values = [change.oldValue, change.newValue].map { $0 ?? "(not set)" }
            var summary = "\(values[0]) → \(values[1])"
            if change.isFile {
                summary = change.oldValue == nil ? "added" : change.newValue == nil ? "removed" : "changed"
            }
            changes += "  \("\(change.field): \(summary)".singleLine.withoutRemedies)\n"
        }
        var downtime = plan.risks.filter { $0.kind == .downtime }.map {
            "Downtime for \($0.subject): \($0.message).".singleLine + "\n"
        }.joined()
        if downtime.isEmpty,
            !changes.isEmpty || plan.steps.contains(where: { [.replace, .remove].contains($0.action) })
        {
            downtime = "No downtime is expected.\n"
        }
        let ports = plan.risks.filter { [.publicPort, .closedPort].contains($0.kind) }.map {
            $0.message.singleLine + "\n"
        }
        return [changes, text(plan.steps), ports.joined(), downtime].filter { !$0.isEmpty }.joined(separator: "\n")
    }

    static func text(_ steps: [DeployPlan.Step]) -> String {
        var table = Table("REPLICA", "NODE", "ACTION", "NOTE")
        for step in steps.sorted(by: { ReplicaName($0.name) < ReplicaName($1.name) }) {
            table.add(step.name, step.node ?? "-", step.action.rawValue, step.note ?? "")
        }
        return table.text
    }
}
