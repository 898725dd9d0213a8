import ArgumentParser
import StellarAPI
import StellarPlatform
import SwiftProtobuf

struct ApplicationsHistory: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "history",
        abstract: "List an app's versions.",
        usage: "sctl [global options] applications history <name>",
        discussion: "'sctl rollback' goes back to one of them."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("The app.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = ApplicationName.app(of: try ApplicationName.required(name))
        let versions = try await withClient { try await $0.application.history(name) }
        switch globals.output {
        case .table: console.writeOut(Self.table(versions, now: Int64(time(nil))))
        case .json: console.print(versions.jsonText)
        }
    }

    /// Formats the revision table. `now` is in seconds since 1970.
    static func table(_ versions: [ApplicationVersion], now: Int64) -> String {
        var table = Table(["VERSION", "ID", "AGE", "NODE", "COMMAND", "CHANGES"], minimumWidth: 0)
        for version in versions {
            let changes = version.changes.joined(separator: "; ").singleLine
            let marks = (version.current ? ["now"] : []) + (version.failure.isEmpty ? [] : ["failed"])
            let note = marks.isEmpty ? "" : " (\(marks.joined(separator: ", ")))"
            table.add(
                "\(version.number)\(note)",
                version.id,
                version.createdAt.ago(now: now),
                version.node,
                version.command.singleLine,
                changes
            )
        }
        return table.text
    }
}

struct ApplicationsRollback: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rollback",
        abstract: "Go back to an earlier version of an app.",
        usage: "sctl [global options] applications rollback <name> [<version>] [--progress <form>]",
        discussion: """
            This is a rolling update, like a deploy. Replicas get the exact images of that version, even if the tags have \
            moved since. The number of replicas does not change.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption
    @OptionGroup var waiting: WaitOption
    @OptionGroup var volumes: EmptyVolumesOption

    @Argument(help: ArgumentHelp("The app.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    @Argument(
        help: ArgumentHelp(
            "A number or an id from 'sctl history'. Default: the last version that was fully deployed.",
            valueName: "version"
        )
    )
    var version: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try await wholeApp(named: name)
        let request = ApplicationRollbackRequest.with {
            $0.name = name
            $0.version = version ?? ""
            $0.allowEmptyVolumes = volumes.allowEmptyVolumes
        }
        try await follow(progress.progress) { try await $0.application.rollbackStream(request, $1) }
        try await wait(waiting)
        try await reportApp(name)
    }
}
