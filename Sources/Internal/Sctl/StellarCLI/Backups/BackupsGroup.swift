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
