import ArgumentParser
import StellarAPI
import StellarClient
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
        usage: "sctl [global options] backups setup [<url>] [options]",
        discussion: """
            Tests the location from every node, and prints what you need to restore the cluster. Unless you supply a \
            password, one is generated. S3 credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Run the \
            command again to change the location or its credentials. Options that you leave out keep their values.

            EXAMPLES:
              sctl backups setup s3:https://s3.example.com/bucket/prod
              sctl backups setup /mnt/nas/stellar
              sctl backups setup --schedule @hourly --keep hourly=24
              sctl backups setup --host-path node-1:/srv/media
              sctl backups setup off
            """
    )

    @Argument(help: "An S3 or SFTP location, a directory that all nodes share, or 'off'.") var url: String?
    @OptionGroup var preferences: BackupPreferenceOptions
    @OptionGroup var options: BackupStorageOptions
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let isOff = url == "off"
        var request = try preferences.request()
        let hasOptions = request != BackupSetupRequest()
        guard url != nil || hasOptions else {
            throw Failure("specify a location, or an option to change (see: \(Remedy("backups", "setup", "--help")))")
        }
        guard !isOff || !hasOptions else { throw Failure("'off' takes no options") }
        if let url {
            request.storage = isOff ? .with { $0.url = url } : try options.storage(at: url, needsPassword: false)
            if !isOff { console.note("Testing the location") }
        } else if options.hasFiles {
            throw Failure("to change the credentials, also specify the location")
        }
        let storage = request.storage
        let response = try await withClient(limit: nil) { [request] in try await $0.backups.setup(request) }
        guard !isOff else { return report("", "disabled", "Nightly backups are off. The existing ones were kept.") }
        for warning in response.warnings { console.warn(warning) }
        guard url != nil else { return render(response) { response.options.summary + "\n" } }
        let isDirectory = storage.url.hasPrefix("/")
        if isDirectory { console.note("Unless this directory is on another machine, it is lost with the server.") }
        let files = [("--sftp-key", options.sftpKey), ("--s3-ca", options.certificateAuthority)]
        let flags = files.compactMap { flag, path in path.map { " \(flag) \($0.singleLine.shellWord)" } }.joined()
        let credentials = options.sftpKey.map { "SSH key: \($0.singleLine)" } ?? "Your credentials for the storage"
        render(response) {
            """
            \(response.options.summary)
            To make a backup now: sctl backups run

            Keep these outside the cluster and this machine. Without them, nobody can restore a backup.

              Location: \(storage.url.singleLine)
              Password: \(storage.password.isEmpty ? response.password.singleLine : "the one that you supplied")
            \(isDirectory ? "" : "  \(credentials)\n")
            To rebuild the cluster: sctl cluster init USER@HOST --restore \(storage.url.singleLine.shellWord)\(flags)

            """
        }
    }
}

struct BackupsRun: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "run",
        abstract: "Make a backup now.",
        usage: "sctl [global options] backups run [<app>]",
        discussion: """
            Exits with 0 only if every part succeeded. A partial backup exits with 11, and the data that it has \
            can still be restored. Ctrl-C cancels the backup.
            """
    )

    @Argument(help: "Back up only this app.") var app: String?
    @OptionGroup var project: ProjectOption
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let app = try await resolver(project).filter(app, for: .app).map(ApplicationName.app(of:))
        do {
            let backup = try await console.showingBackup { show in
                try await withCluster { try await $0.backUp(app, progress: show) }
            }
            render(backup.document) {
                "Backup \(backup.id.singleLine) is complete (\(HumanSize.format(backup.sizeBytes))).\n"
            }
        } catch let error as PartialBackupError {
            render(error.backup.document) { "" }
            throw Failure(error.description.singleLine, status: .partial)
        }
    }
}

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
        try await console.showingBackup { show in try await withCluster { try await $0.verifyBackups(progress: show) } }
        report("", "verified", "All stored data is intact.")
    }
}
