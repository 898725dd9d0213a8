import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

extension Verb {
    /// Shows the plan of a restore, asks for confirmation, and carries it out.
    func restore(_ request: BackupRestoreRequest, isConfirmed: Bool, isDryRun: Bool) async throws {
        var plan = BackupRestoreSummary()
        _ = try await followBackup { backups, _ in
            try await backups.planRestore(request) { if $0.hasPlan { plan = $0.plan } }
        }
        let text = plan.text(for: request)
        if isDryRun { render(plan) { text + "\n" } } else { console.note(text) }
        for warning in plan.warnings { console.warn(warning) }
        guard !isDryRun else { return }
        if plan.offersCode, !isConfirmed, console.isInteractive,
            console.confirm("Go back to the version that matches the data, instead of keeping the current one?")
        {
            var withCode = request
            (withCode.withCode, withCode.at) = (true, plan.backup)
            return try await restore(withCode, isConfirmed: false, isDryRun: false)
        }
        let isHarmless = !request.newName.isEmpty || request.images
        guard isHarmless || isConfirmed || console.isInteractive && console.confirm("Continue?") else {
            throw Failure("nothing was restored; to carry out this plan, add --yes", status: .conflict)
        }
        // Do what the user has seen, even if another backup has finished or the disk has filled up meanwhile.
        var confirmed = request
        confirmed.at = plan.backup
        confirmed.beforeDeploy = false
        confirmed.discardCurrent = plan.deletesFirst
        confirmed.noBackup = request.noBackup || !plan.backsUpFirst && !plan.notBackedUp.isEmpty
        var undoBackup: String?
        Interruption.explainDuringRestore()
        _ = try await followBackup { backups, show in
            do {
                try await backups.restore(confirmed) { event in
                    undoBackup = event.undoBackup.nonEmpty ?? undoBackup
                    show(event)
                }
            } catch let error as RPCError where error.code == .unavailable {
                let app = request.name.prefix { $0 != "." }
                console.note(
                    "To see whether the restore has left services stopped, and what to do: \(Remedy("why", app))"
                )
                throw error
            }
        }
        let name = request.newName.nonEmpty ?? request.name
        let subject = request.images ? "the images of \(name)" : name
        report(name, "restored", "Restored \(subject) from backup \(plan.backup) of \(plan.time.text).".singleLine)
        guard let undoBackup else { return }
        let command = Remedy("backups", "restore", name.prefix { $0 != "." }, "--at", undoBackup)
        console.note("To go back to the state before this restore: \(command)".singleLine)
    }
}

extension BackupRestoreSummary {
    fileprivate func text(for request: BackupRestoreRequest) -> String {
        let app = request.name.prefix { $0 != "." }
        let copy = request.newName.isEmpty ? "" : " as \(request.newName)"
        let subject = request.images ? "the images of \(app)" : request.name
        var lines = [
            request.undo
                ? "This undoes a restore of \(app), with backup \(backup) of \(time.text)."
                : "This restores \(subject)\(copy) from backup \(backup) of \(time.text)."
        ]
        var table = Table(["VOLUME", "NODE", "FROM", "SIZE"], minimumWidth: 0)
        for volume in volumes {
            let source = volume.source == "empty" ? "nothing (starts empty)" : volume.source
            table.add(volume.name, volume.node, source, volume.size > 0 ? HumanSize.format(volume.size) : "-")
        }
        if !volumes.isEmpty { lines += [""] + table.text.split(separator: "\n").map(String.init) + [""] }
        if !stopping.isEmpty { lines.append("Stops meanwhile: \(stopping.joined(separator: ", "))") }
        lines += changes
        if offersCode { lines.append("To run the version that matches the data instead, add --with-code.") }
        if discardsWrites { lines.append("All writes to the restored volumes since \(time.text) are discarded.") }
        if backsUpFirst { lines.append("The current state is backed up first, and kept for 30 days.") }
        lines += notBackedUp.map { "Not backed up, so an undo cannot bring it back: \($0)." }
        return lines.map(\.singleLine).joined(separator: "\n")
    }
}
