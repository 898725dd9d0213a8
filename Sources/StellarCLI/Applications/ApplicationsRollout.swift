import ArgumentParser
import StellarAPI

struct ApplicationsRolloutGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollout",
        abstract: "Show, pause, resume or undo the rollout of an app.",
        discussion: "A rollout begins with 'sctl deploy', and goes on when that is interrupted.",
        subcommands: [
            ApplicationsRolloutStatus.self, ApplicationsRolloutPause.self, ApplicationsRolloutResume.self,
            ApplicationsRolloutUndo.self,
        ]
    )
}

struct ApplicationsRolloutStatus: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "status",
        abstract: "Show how far the rollout of an app is.",
        usage: "sctl [global options] applications rollout status <name>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("The app.", valueName: "name"), completion: NameCompletion.apps)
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
            return (lines + ["no rollout of \(app.name) is under way"]).joined(separator: "\n") + "\n"
        }
        lines.append(app.rollout.reason.isEmpty ? app.rollout.state : "\(app.rollout.state): \(app.rollout.reason)")
        return lines.map(\.singleLine).joined(separator: "\n") + "\n\n" + table.text
    }
}

struct ApplicationsRolloutPause: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "pause",
        abstract: "Change no further replicas for now.",
        usage: "sctl [global options] applications rollout pause <name>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("The app.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try await wholeApp(named: name)
        try await withClient { try await $0.application.rollout(name, .pause) { console.noteWaiting($0) } }
        try await reportApp(name)
        console.note("to go on: sctl apps rollout resume \(name)")
    }
}

struct ApplicationsRolloutResume: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "resume",
        abstract: "Go on with a rollout that is paused; returns when it is over.",
        usage: "sctl [global options] applications rollout resume <name> [--progress <form>]"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption

    @Argument(help: ArgumentHelp("The app.", valueName: "name"), completion: NameCompletion.apps)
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
        abstract: "Go back to the version from before the rollout; returns when all replicas have it.",
        usage: "sctl [global options] applications rollout undo <name> [--progress <form>]"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption

    @Argument(help: ArgumentHelp("The app.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try await wholeApp(named: name)
        try await follow(progress.progress) { try await $0.application.rollout(name, .undo, progress: $1) }
        try await reportApp(name)
    }
}
