import ArgumentParser
import StellarAPI

struct ApplicationsRolloutGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollout",
        abstract: "Show, pause, resume or undo a rolling update.",
        discussion: """
            'sctl deploy' starts a rolling update, which continues even if you interrupt sctl. The pause, resume and \
            undo commands exit with 7 if no update is in progress.
            """,
        subcommands: [
            ApplicationsRolloutStatus.self, ApplicationsRolloutPause.self, ApplicationsRolloutResume.self,
            ApplicationsRolloutUndo.self,
        ]
    )
}

struct ApplicationsRolloutStatus: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "status",
        abstract: "Show the progress of a rolling update.",
        usage: "sctl [global options] applications rollout status <name>",
        discussion: """
            Lists each replica, and whether it runs the old or the new version.

            EXAMPLES:
              sctl apps rollout status shop
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try ApplicationName.required(name)
        let app = try await app(selectedBy: name)
        switch globals.output {
        case .table: console.writeOut(Self.text(app))
        case .json: console.print(app.jsonText(indent: 1))
        }
    }

    static func text(_ app: ApplicationApp) -> String {
        var table = Table("REPLICA", "NODE", "VERSION", "STATUS", "HEALTH")
        for replica in app.services.sorted(by: { ReplicaName($0.name) < ReplicaName($1.name) }) {
            let status = replica.status
            table.add(replica.name, replica.node, status.former ? "old" : "new", status.displayState, status.health)
        }
        var lines: [String] = []
        if !app.rollbackReason.isEmpty { lines.append("rolled back: \(app.rollbackReason)") }
        guard app.hasRollout else {
            return (lines + ["\(app.name) has no rolling update in progress"]).joined(separator: "\n") + "\n"
        }
        lines.append(app.rollout.reason.isEmpty ? app.rollout.state : "\(app.rollout.state): \(app.rollout.reason)")
        return lines.map(\.singleLine).joined(separator: "\n") + "\n\n" + table.text
    }
}

struct ApplicationsRolloutPause: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "pause",
        abstract: "Pause a rolling update.",
        usage: "sctl [global options] applications rollout pause <name>",
        discussion: """
            No more replicas are replaced until you resume or undo the update.

            EXAMPLES:
              sctl apps rollout pause shop
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try await wholeApp(named: name)
        try await withClient { try await $0.application.rollout(name, .pause) { console.noteWaiting($0) } }
        try await reportApp(name)
        console.note("to continue: sctl apps rollout resume \(name)")
    }
}

struct ApplicationsRolloutResume: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "resume",
        abstract: "Resume a paused rolling update.",
        usage: "sctl [global options] applications rollout resume <name> [--progress <mode>]",
        discussion: """
            Waits until the update has finished.

            EXAMPLES:
              sctl apps rollout resume shop
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try await wholeApp(named: name)
        try await follow(progress.progress) { try await $0.application.rollout(name, .resume, progress: $1) }
        try await reportApp(name)
    }
}

struct ApplicationsRolloutUndo: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "undo",
        abstract: "Cancel a rolling update and roll back.",
        usage: "sctl [global options] applications rollout undo <name> [--progress <mode>]",
        discussion: """
            Waits until all replicas run the previous version again. To undo an update that has already finished, use \
            'sctl rollback'.

            EXAMPLES:
              sctl apps rollout undo shop
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try await wholeApp(named: name)
        try await follow(progress.progress) { try await $0.application.rollout(name, .undo, progress: $1) }
        try await reportApp(name)
    }
}
