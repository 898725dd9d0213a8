import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

/// The options that a refused restore can advise. Every command that restores must have them.
struct ReplacementOptions: ParsableArguments {
    @Flag(help: "Restore the data without backing up the current state first.") var noBackup: Bool = false
    @Flag(help: "If the disk has no room for both, verify the backup and delete the current data before the download.")
    var discardCurrent: Bool = false

    func options(from source: RestoreOptions.Source) -> RestoreOptions {
        RestoreOptions(source: source, backsUpFirst: !noBackup, mayDeleteFirst: discardCurrent)
    }
}

extension Verb {
    /// Shows the plan of a restore, asks for confirmation, and carries it out.
    func restore(
        _ name: String,
        _ options: RestoreOptions,
        with client: ClusterClient,
        isConfirmed: Bool,
        isDryRun: Bool
    ) async throws {
        let prepared = try await client.prepareRestore(of: name, options: options)
        let plan = prepared.plan
        let text = plan.text(restoring: name, options)
        if isDryRun { render(plan.document) { text + "\n" } } else { console.note(text) }
        for warning in plan.warnings { console.warn(warning) }
        guard !isDryRun else { return }
        if plan.offersCode, !isConfirmed, console.isInteractive,
            console.confirm("Go back to the version that matches the data, instead of keeping the current one?")
        {
            var withCode = options
            withCode.includesCode = true
            if options.source != .beforeLastRestore { withCode.source = .at(plan.backup) }
            return try await restore(name, withCode, with: client, isConfirmed: false, isDryRun: false)
        }
        let isHarmless = options.newName != nil || options.isImagesOnly
        guard isHarmless || isConfirmed || console.isInteractive && console.confirm("Continue?") else {
            throw Failure("nothing was restored; to carry out this plan, add --yes", status: .conflict)
        }
        Interruption.explainDuringRestore()
        let undoBackup: String?
        do {
            undoBackup = try await console.showingBackup { try await prepared.run(progress: $0) }
        } catch let error as StellarError where error.code == .unavailable {
            let why = Remedy("why", name.prefix { $0 != "." })
            console.note("To see whether the restore has left services stopped, and what to do: \(why)")
            throw error
        }
        let name = options.newName ?? name
        let subject = options.isImagesOnly ? "the images of \(name)" : name
        let details: KeyValuePairs<String, any JSONValue> = [
            "backup": plan.backup, "undo_backup": undoBackup, "warnings": plan.warnings,
        ]
        render(Outcome(name: name, action: "restored").adding(details)) {
            "Restored \(subject) from backup \(plan.backup) of \(plan.timeText).".singleLine + "\n"
        }
        guard let undoBackup else { return }
        let command = Remedy("backups", "restore", name.prefix { $0 != "." }, "--at", undoBackup)
        console.note("To go back to the state before this restore: \(command)".singleLine)
    }
}

extension RestorePlan {
    fileprivate var timeText: String { Google_Protobuf_Timestamp(date: time).text }

    fileprivate func text(restoring name: String, _ options: RestoreOptions) -> String {
        let app = name.prefix { $0 != "." }
        let copy = options.newName.map { " as \($0)" } ?? ""
        let subject = options.isImagesOnly ? "the images of \(app)" : name
        var lines = [
            options.source == .beforeLastRestore
                ? "This undoes a restore of \(app), with backup \(backup) of \(timeText)."
                : "This restores \(subject)\(copy) from backup \(backup) of \(timeText)."
        ]
        var table = Table(["VOLUME", "NODE", "FROM", "SIZE"], minimumWidth: 0)
        for volume in volumes {
            let source = volume.origin == .empty ? "nothing (starts empty)" : volume.source
            table.add(volume.name, volume.node, source, volume.sizeBytes.map { HumanSize.format($0) } ?? "-")
        }
        if !volumes.isEmpty { lines += [""] + table.text.split(separator: "\n").map(String.init) + [""] }
        if !stoppingServices.isEmpty { lines.append("Stops meanwhile: \(stoppingServices.joined(separator: ", "))") }
        lines += changes
        if offersCode { lines.append("To run the version that matches the data instead, add --with-code.") }
        if discardsWrites { lines.append("All writes to the restored volumes since \(timeText) are discarded.") }
        if backsUpFirst { lines.append("The current state is backed up first, and kept for 30 days.") }
        lines += notBackedUp.map { "Not backed up, so an undo cannot bring it back: \($0)." }
        return lines.map(\.singleLine).joined(separator: "\n")
    }
}
