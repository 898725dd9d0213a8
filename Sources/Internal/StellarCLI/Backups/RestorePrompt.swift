import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

extension Verb {
    /// Shows the plan of a restore or an undo, asks for confirmation, and carries it out.
    func restore(_ request: BackupRestoreRequest, isConfirmed: Bool, isDryRun: Bool) async throws {
        var plan = BackupRestoreSummary()
        _ = try await followBackup { backups, _ in
            try await backups.planRestore(request) { if $0.hasPlan { plan = $0.plan } }
        }
        let text = plan.text(for: request)
        if isDryRun { render(plan) { text + "\n" } } else { console.note(text) }
        for warning in plan.warnings { console.warn(warning) }
        guard !isDryRun else { return }
        guard !request.newName.isEmpty || isConfirmed || console.isInteractive && console.confirm("Continue?") else {
            throw Failure("nothing was restored; to carry out this plan, add --yes", status: .conflict)
        }
        // Do what the user has seen, even if another backup has finished or the disk has filled up meanwhile.
        var confirmed = request
        confirmed.at = plan.backup
        confirmed.beforeDeploy = false
        confirmed.discardCurrent = request.discardCurrent && !plan.irreversible.isEmpty
        Interruption.explainDuringRestore()
        _ = try await followBackup { backups, show in
            do { try await backups.restore(confirmed, show) } catch let error as RPCError
                where error.code == .unavailable
            {
                let app = request.name.prefix { $0 != "." }
                console.note(
                    "To see whether the restore has left services stopped, and what to do: \(Remedy("why", app))"
                )
                throw error
            }
        }
        let name = request.newName.nonEmpty ?? request.name
        let undone = "Undid the restore of \(name.prefix { $0 != "." })."
        let result = request.undo ? undone : "Restored \(name) from backup \(plan.backup) of \(plan.time.text)."
        report(name, "restored", result.singleLine)
    }
}

extension BackupRestoreSummary {
    fileprivate func text(for request: BackupRestoreRequest) -> String {
        let app = request.name.prefix { $0 != "." }
        let copy = request.newName.isEmpty ? "" : " as \(request.newName)"
        var lines = [
            request.undo
                ? "This undoes the restore of \(app) that began at \(time.text)."
                : "This restores \(request.name)\(copy) from backup \(backup) of \(time.text)."
        ]
        var table = Table(["VOLUME", "NODE", "FROM", "SIZE"], minimumWidth: 0)
        for volume in volumes {
            let source = volume.source == "empty" ? "nothing (starts empty)" : volume.source
            table.add(volume.name, volume.node, source, volume.size > 0 ? HumanSize.format(volume.size) : "-")
        }
        if !volumes.isEmpty { lines += [""] + table.text.split(separator: "\n").map(String.init) + [""] }
        if !stopping.isEmpty { lines.append("Stops meanwhile: \(stopping.joined(separator: ", "))") }
        lines += changes
        if discardsWrites {
            let trash = irreversible.isEmpty ? " The current data goes to the trash." : ""
            lines.append("All writes to these volumes since \(time.text) are discarded.\(trash)")
        }
        if !irreversible.isEmpty {
            lines.append("This cannot be undone: \(irreversible).")
        } else if let node = undoNeedsNodes.first {
            lines.append("This cannot be undone until \(node) is back, which has the current data.")
        } else if request.undo {
            lines.append(
                "An undo cannot be undone. To keep the current state, first run: \(Remedy("backups", "run", app))"
            )
        } else if request.newName.isEmpty {
            lines.append(
                "To undo it (within 24 hours, before the next restore, and while the disk has room): \(Remedy("backups", "restore", app, "--undo"))"
            )
        }
        return lines.map(\.singleLine).joined(separator: "\n")
    }
}
