import ArgumentParser
import StellarAPI
import StellarClient

struct ApplicationsRolloutGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollout",
        abstract: "Pause or resume a rolling update.",
        discussion: """
            'sctl deploy' starts a rolling update, which continues even if you interrupt sctl. 'sctl why' shows its \
            progress, and 'sctl rollback' cancels it. These commands exit with 7 if no update is in progress.
            """,
        subcommands: [ApplicationsRolloutPause.self, ApplicationsRolloutResume.self]
    )
}

struct ApplicationsRolloutPause: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "pause",
        abstract: "Pause a rolling update.",
        usage: "sctl [global options] applications rollout pause [<name>]",
        discussion: """
            No more replicas are replaced until you resume the update or roll it back.

            EXAMPLES:
              sctl apps rollout pause shop
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func run(with client: ClusterClient) async throws {
        let name = try await wholeApp(named: name, with: resolver(project))
        try await client.pauseRollout(of: name)
        try await reportApp(name)
        console.note("to continue: sctl apps rollout resume \(name)")
    }
}

struct ApplicationsRolloutResume: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "resume",
        abstract: "Resume a paused rolling update.",
        usage: "sctl [global options] applications rollout resume [<name>] [--progress <mode>]",
        discussion: """
            Waits until the update has finished.

            EXAMPLES:
              sctl apps rollout resume shop
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var progress: ProgressOption

    @Argument(help: ArgumentHelp("The app's name.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func run(with client: ClusterClient) async throws {
        let name = try await wholeApp(named: name, with: resolver(project))
        try await follow(progress.progress) { try await client.resumeRollout(of: name, progress: $0) }
        try await reportApp(name)
    }
}
