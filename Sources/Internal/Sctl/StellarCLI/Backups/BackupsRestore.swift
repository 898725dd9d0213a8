import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct BackupsRestore: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "restore",
        abstract: "Restore an app or a volume from a backup.",
        usage: "sctl [global options] backups restore <name> [--at <backup>] [--as <name>] [options]",
        discussion: """
            Shows a plan, and asks first. The app keeps running while the backup is downloaded and its current state \
            is backed up. It then restarts with the restored data. Stopped services stay stopped. The command exits with 0 only if the services that use the data then work.

            A copy under another name has no host names, published ports or schedules. To restore a \
            whole cluster, see 'sctl cluster init'.

            EXAMPLES:
              sctl backups restore shop
              sctl backups restore shop.data --at 2027-01-31
              sctl backups restore shop --as shop-copy
              sctl backups restore shop --undo
              sctl backups restore shop --from /mnt/nas/former --password-file former.txt
            """
    )

    @Argument(help: "The app, or the volume as APP.VOLUME.") var name: String
    @OptionGroup var project: ProjectOption
    @Option(
        help: ArgumentHelp(
            "A backup's ID, or a date or time in UTC for the last backup up to then. (default: the latest)",
            valueName: "backup"
        )
    )
    var at: String?
    @Option(name: .customLong("as"), help: ArgumentHelp("Restore a copy under this name.", valueName: "name"))
    var newName: String?
    @Flag(help: "Go back to the state before the app's last restore. Repeat it to go back further.") var undo = false
    @Option(help: ArgumentHelp("Read the backup from another location, without writing to it.", valueName: "url"))
    var from: String?
    @OptionGroup var storage: BackupStorageOptions
    @OptionGroup var replacement: ReplacementOptions
    @Flag(help: "With a volume, also go back to the version and secrets that match its data.") var withCode = false
    @Flag(help: "Restore only the app's pushed images, and leave it running.") var images = false
    @Flag(help: "Only show the plan.") var dryRun = false
    @Flag(name: .shortAndLong, help: "Replace the current data without asking.") var yes = false
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func validate() throws {
        if at == "" || newName == "" { throw ValidationError("--at and --as cannot be empty") }
        if undo, at != nil { throw ValidationError("--undo cannot be combined with --at") }
        if from == nil, storage.hasFiles { throw ValidationError("a password or credentials need --from") }
    }

    func run() async throws {
        let name = try await resolver(project).backupEntry(name, for: .change)
        var options: RestoreOptions = replacement.options(
            from: undo ? .beforeLastRestore : at.map { .at($0) } ?? .latest
        )
        options.newName = newName
        options.includesCode = withCode
        options.isImagesOnly = images
        if let from {
            let other: BackupStorage = try storage.storage(at: from, needsPassword: true)
            options.location = .init(url: other.url, password: other.password, credentials: other.credentials)
        }
        try await withOneConnection { [options] in
            try await restore(name, options, with: $0, isConfirmed: yes, isDryRun: dryRun)
        }
    }
}
