import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ApplicationsHistory: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "history",
        abstract: "List an app's versions.",
        usage: "sctl [global options] applications history [<name>]",
        discussion: """
            Shows the last ten versions and what changed in each. Changing an app's settings or images adds a \
            version, and so does 'sctl rollback'. Scaling does not.

            COMMIT is the Git commit that was checked out, with -dirty if tracked files had uncommitted changes.

            A node that is low on disk space removes the images of old versions. You cannot roll back to a version \
            that is marked 'image missing'.

            Deploys that run at the same time on different nodes can get the same number. Use the ID to tell them \
            apart.

            EXAMPLES:
              sctl history shop
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func run(with client: ClusterClient) async throws {
        let name = ApplicationName.app(of: try await resolver(project).target(name, for: .app))
        let versions = try await client.history(of: name).map(\.source.message)
        render(versions) { Self.table(versions, now: Int64(time(nil))) }
    }

    /// Formats the revision table. `now` is in seconds since 1970.
    static func table(_ versions: [ApplicationVersion], now: Int64) -> String {
        var table = Table(["VERSION", "ID", "COMMIT", "AGE", "NODE", "COMMAND", "CHANGES"], minimumWidth: 0)
        for version in versions {
            let changes = version.changes.joined(separator: "; ").singleLine
            var marks = (version.current ? ["current"] : []) + (version.failure.isEmpty ? [] : ["failed"])
            if version.lost { marks.append("lost") }
            if version.imageMissing { marks.append("image missing") }
            let note = marks.isEmpty ? "" : " (\(marks.joined(separator: ", ")))"
            table.add(
                "\(version.number)\(note)",
                version.id,
                GitCommit(version.commit)?.abbreviated ?? "-",
                version.createdAt.ago(now: now),
                version.node,
                version.command.singleLine,
                changes
            )
        }
        return table.text
    }
}

struct ApplicationsRollback: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rollback",
        abstract: "Roll back an app to an earlier version.",
        usage: "sctl [global options] applications rollback [<name>] [<version>] [--progress <mode>]",
        discussion: """
            A rollback is a rolling update, like a deploy. Replicas get the exact images of that version, even if the \
            tags have changed since. The number of replicas stays the same.

            During a rolling update, a rollback without a version cancels the update and restores the previous settings.

            Data stays as it is, unless you add --with-data. That restores the backup made for the last deploy (see \
            'sctl deploy --backup'), and discards the writes since then.

            EXAMPLES:
              sctl rollback shop    # Roll back to the previous version
              sctl rollback shop 3  # Roll back to version 3
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var progress: ProgressOption
    @OptionGroup var waiting: WaitOption
    @OptionGroup var volumes: EmptyVolumesOption

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    @Argument(
        help: ArgumentHelp(
            "A version number, or at least four digits of an ID, from 'sctl history'. (default: the last fully "
                + "deployed version before the current one)",
            valueName: "version"
        )
    )
    var version: String?

    @Flag(help: "Also return the data and secrets to their state before the last deploy. Needs the admin role.")
    var withData = false
    @Flag(name: .shortAndLong, help: "With --with-data, do not ask.") var yes = false
    @Flag(help: "With --with-data, only show the plan.") var dryRun = false

    func validate() throws {
        guard withData || !dryRun else {
            throw ValidationError("--dry-run needs --with-data; to compare versions, see: sctl history")
        }
        guard !withData || version == nil else {
            throw ValidationError(
                "--with-data undoes only the last deploy; to go further back, use sctl backups restore --at"
            )
        }
    }

    func run(with client: ClusterClient) async throws {
        let resolver = try resolver(project)
        // In a project, `sctl rollback 3` names a version, unless an app has that name.
        var isVersion = false
        if let name = self.name, self.version == nil, !withData, UInt(name) != nil, resolver.project.app != nil {
            isVersion = try await resolver.deployedServices(name) == nil
        }
        let version = isVersion ? self.name : self.version
        let name = try await wholeApp(named: isVersion ? nil : self.name, with: resolver)
        guard !withData else {
            var request = BackupRestoreRequest()
            (request.name, request.beforeDeploy) = (name, true)
            try await restore(request, isConfirmed: yes, isDryRun: dryRun)
            if !dryRun { try await wait(waiting) }
            return
        }
        try await follow(progress.progress, verb: "Rolled back", printsResult: true) {
            try await client.rollBack(name, to: version, allowingEmptyVolumes: volumes.allowEmptyVolumes, progress: $0)
        }
        try await wait(waiting)
    }
}
