import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct BackupsGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backups",
        abstract: "Back up the whole cluster off-site, and restore it.",
        subcommands: [BackupsSetup.self, BackupsRun.self, BackupsList.self, BackupsRestore.self, BackupsVerify.self],
        aliases: ["backup"]
    )
}

struct BackupsSetup: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "setup",
        abstract: "Turn on nightly encrypted backups.",
        usage: "sctl [global options] backups setup <url> [--password-file <file>]",
        discussion: """
            Tests the location from every node, and prints what you need to restore the cluster. Unless you supply a \
            password, one is generated. S3 credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Run the \
            command again to change the location or its credentials.

            EXAMPLES:
              sctl backups setup s3:https://s3.example.com/bucket/prod
              sctl backups setup /mnt/nas/stellar
              sctl backups setup off
            """
    )

    @Argument(help: "An S3 or SFTP location, a directory that all nodes share, or 'off'.") var url: String
    @OptionGroup var options: BackupStorageOptions
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let isOff = url == "off"
        let storage = isOff ? .with { $0.url = url } : try options.storage(at: url, needsPassword: false)
        if !isOff { console.note("Testing the location") }
        let response = try await withClient(limit: nil) { try await $0.backups.setup(.with { $0.storage = storage }) }
        guard !isOff else { return report("", "disabled", "Nightly backups are off. The existing ones were kept.") }
        for warning in response.warnings { console.warn(warning) }
        let isDirectory = storage.url.hasPrefix("/")
        if isDirectory { console.note("Unless this directory is on another machine, it is lost with the server.") }
        let files = [("--sftp-key", options.sftpKey), ("--s3-ca", options.certificateAuthority)]
        let flags = files.compactMap { flag, path in path.map { " \(flag) \($0.singleLine)" } }.joined()
        let credentials = options.sftpKey.map { "SSH key: \($0.singleLine)" } ?? "Your credentials for the storage"
        render(response) {
            """
            Backups run every night at 03:00 UTC. To make one now: sctl backups run

            Keep these outside the cluster and this machine. Without them, nobody can restore a backup.

              Location: \(storage.url.singleLine)
              Password: \(storage.password.isEmpty ? response.password.singleLine : "the one that you supplied")
            \(isDirectory ? "" : "  \(credentials)\n")
            To rebuild the cluster: sctl cluster init USER@HOST --restore \(storage.url.singleLine)\(flags)

            """
        }
    }
}

struct BackupsRun: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "run",
        abstract: "Make a backup now.",
        usage: "sctl [global options] backups run",
        discussion: """
            Exits with 0 only if every part succeeded. Otherwise the backup is partial, and the apps that it has in \
            full can still be restored. Ctrl-C cancels the backup.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let backup = try await followBackup { try await $0.run(.init(), $1) }
        render(backup) { "Backup \(backup.id.singleLine) is complete (\(HumanSize.format(backup.size))).\n" }
    }
}

struct BackupsList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the backups, and what they do not cover.",
        usage: "sctl [global options] backups list",
        discussion:
            "APPS shows the apps that can be restored from a backup. SIZE is before compression and deduplication."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let response = try await withClient(limit: nil) { try await $0.backups.list() }
        var table = Table(["ID", "TIME", "AGE", "STATUS", "SIZE", "APPS"], minimumWidth: 0)
        for backup in response.backups {
            table.add(
                backup.id,
                backup.time.text,
                backup.time.age(now: Int64(time(nil))),
                backup.abandoned ? "abandoned" : backup.complete ? "complete" : "partial",
                HumanSize.format(backup.size),
                backup.apps.joined(separator: ", ")
            )
        }
        console.note("Location: \(response.url)".singleLine)
        render(response.backups) {
            response.backups.isEmpty ? "No backups yet. Make one with: sctl backups run\n" : table.text
        }
        for warning in response.warnings { console.warn(warning) }
    }
}

struct BackupsRestore: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "restore",
        abstract: "Restore an app or a volume from a backup.",
        usage: "sctl [global options] backups restore <name> [--at <backup>] [--as <name>] [options]",
        discussion: """
            Shows a plan, and asks first. The app keeps running while its data is downloaded, and restarts with that \
            data. Stopped services stay stopped. The command exits with 0 only if the app then works.

            A copy under another name has no host names, published ports or schedules. To restore a \
            whole cluster, see 'sctl cluster init'.

            EXAMPLES:
              sctl backups restore shop
              sctl backups restore shop.data --at 2027-01-31
              sctl backups restore shop --as shop-copy
              sctl backups restore shop --undo
            """
    )

    @Argument(help: "The app, or the volume as APP.VOLUME.") var name: String
    @Option(
        help: ArgumentHelp(
            "A backup's ID, or a date or time in UTC for the last backup up to then. (default: the latest)",
            valueName: "backup"
        )
    )
    var at: String?
    @Option(name: .customLong("as"), help: ArgumentHelp("Restore a copy under this name.", valueName: "name"))
    var newName: String?
    @Flag(help: "Return the app's data, settings and secrets to their state before its last restore.") var undo = false
    @Flag(help: "If the disk has no room for both, verify the backup and delete the current data. This has no undo.")
    var discardCurrent = false
    @Flag(help: "Only show the plan.") var dryRun = false
    @Flag(name: .shortAndLong, help: "Replace the current data without asking.") var yes = false
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func validate() throws {
        if at == "" || newName == "" { throw ValidationError("--at and --as cannot be empty") }
    }

    func run() async throws {
        var request = BackupRestoreRequest.with { ($0.name, $0.at, $0.newName) = (name, at ?? "", newName ?? "") }
        (request.undo, request.discardCurrent) = (undo, discardCurrent)
        try await restore(request, isConfirmed: yes, isDryRun: dryRun)
    }
}

struct BackupsVerify: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "verify",
        abstract: "Check that the stored backups are intact.",
        usage: "sctl [global options] backups verify",
        discussion:
            "Downloads all stored data, and checks its checksums. Every night, the cluster does this for a thirtieth of the data."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        _ = try await followBackup { try await $0.verify(.init(), $1) }
        report("", "verified", "All stored data is intact.")
    }
}
