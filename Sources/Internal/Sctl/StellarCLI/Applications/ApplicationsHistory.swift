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

            COMMIT is the Git commit that was checked out, with its subject and author. It has -dirty if tracked files had \
            uncommitted changes.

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
    @OptionGroup var values: ValuesOption

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func run(with client: ClusterClient) async throws {
        let versions = try await client.listVersions(
            of: resolver(project).target(name, for: .app),
            showingValues: values.showValues
        )
        try Console.verbatim { try render(gathered: versions) { Self.table(versions.items, now: Int64(time(nil))) } }
    }

    /// Formats the revision table. `now` is in seconds since 1970.
    static func table(_ versions: [ApplicationVersion], now: Int64) -> String {
        var table = Table(["VERSION", "ID", "AGE", "NODE", "COMMAND", "COMMIT", "CHANGES"], minimumWidth: 0)
        for version in versions {
            let changes = version.changes.joined(separator: "; ").singleLine
            var marks = (version.current ? ["current"] : []) + (version.failure.isEmpty ? [] : ["failed"])
            if version.lost { marks.append("lost") }
            if version.imageMissing { marks.append("image missing") }
            let note = marks.isEmpty ? "" : " (\(marks.joined(separator: ", ")))"
            var commit = GitCommit(version.commit)
            commit?.subject = version.subject.count > 50 ? "\(version.subject.prefix(49))…" : version.subject
            commit?.author = version.author
            table.add(
                "\(version.number)\(note)",
                version.id,
                version.createdAt.ago(now: now),
                version.node,
                version.command.singleLine,
                commit?.summary.singleLine ?? "-",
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
        usage: "sctl [global options] applications rollback [<name>] [<version>] [options]",
        discussion: """
            A rollback is a rolling update, like a deploy. Replicas get the exact images of that version, even if the \
            tags have changed since. The number of replicas stays the same.

            Without a version, the app returns to the latest earlier version that worked, and a second rollback goes \
            further back. During a deploy, a rollback without a version cancels the deploy.

            A rollback runs only the migrations that the data lacks, and undoes none. So you are asked first if a newer \
            version may have migrated the data. --with-data restores the backup made for the last deploy (see \
            'sctl deploy --backup'), and discards the writes since then.

            EXAMPLES:
              sctl rollback shop    # Roll back to the previous version
              sctl rollback shop 3  # Roll back to version 3
              sctl rollback --sites 20270105-153012  # Undo this deploy where it runs
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var values: ValuesOption
    @OptionGroup var sites: SitesOption
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption
    @OptionGroup var allow: AllowOption

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    @Argument(
        help: ArgumentHelp(
            "A version number, or at least four digits of an ID, from 'sctl history'. (default: the latest "
                + "earlier version that worked)",
            valueName: "version"
        )
    )
    var version: String?

    @Flag(help: "Also return the data and secrets to their state before the last deploy. Needs the admin role.")
    var withData = false
    @OptionGroup var replacement: ReplacementOptions
    @Flag(name: .shortAndLong, help: "Do not ask before running on data that may be migrated, or before --with-data.")
    var yes = false

    func validate() throws {
        guard withData || !replacement.noBackup && !replacement.discardCurrent else {
            throw ValidationError("--no-backup and --discard-current need --with-data")
        }
        guard !withData || version == nil else {
            throw ValidationError(
                "--with-data undoes only the last deploy; to go further back, use \(Remedy("backups", "restore", "--at"))"
            )
        }
    }

    func run(with client: ClusterClient) async throws {
        if let sites = LeadingOptions.current.sites, !withData || sites.count != 1 {
            return try await rollBack(sites: sites, with: client)
        }
        let resolver = try resolver(project)
        // In a project, `sctl rollback 3` names a version, unless an app has that name.
        var isVersion = false
        if let name = self.name, self.version == nil, !withData, UInt(name) != nil, resolver.project.app != nil {
            isVersion = try await resolver.deployedServices(name) == nil
        }
        let version = isVersion ? self.name : self.version
        let name = try await wholeApp(named: isVersion ? nil : self.name, with: resolver)
        guard !withData else {
            return try await restore(
                name,
                replacement.options(from: .beforeLastDeploy),
                with: client,
                isConfirmed: yes,
                isDryRun: dry.dryRun
            )
        }
        let allowsEmptyVolumes = allow.contains(.emptyVolumes)
        let plan = try await client.plan(
            rollingBack: name,
            to: version,
            allowingEmptyVolumes: allowsEmptyVolumes,
            showingValues: values.showValues
        )
        if let risk = plan.migrationRisk { console.warn(risk) }
        guard !dry.dryRun else { return show(plan) }
        let asks = plan.migrationRisk != nil && !yes
        if asks { try await confirmMigratedData(of: name, mayRestore: version == nil) }
        try await follow(progress.progress, verb: "Rolled back", printsResult: true) {
            try await client.rollBack(
                name,
                to: version,
                allowingEmptyVolumes: allowsEmptyVolumes,
                allowingMigratedData: yes || asks,
                progress: $0
            )
        }
    }

    /// Asks whether the old version may run on migrated data, and suggests `--with-data` if the cluster can plan that.
    private func confirmMigratedData(of app: String, mayRestore: Bool) async throws {
        let options = RestoreOptions(source: .beforeLastDeploy)
        if mayRestore, (try? await withCluster { try await $0.prepareRestore(of: app, options: options) }) != nil {
            console.warn(
                "to restore the data from before the last deploy too: \(Remedy("rollback", app, "--with-data"))"
            )
        }
        try confirmMigratedData()
    }

    func confirmMigratedData() throws {
        guard console.isInteractive else {
            throw Failure("nothing was rolled back; if the old version can read the data, add --yes", status: .conflict)
        }
        guard console.confirm("The old version may not be able to read the data. Roll back anyway?") else {
            throw Failure("nothing was rolled back", status: .conflict)
        }
    }
}
