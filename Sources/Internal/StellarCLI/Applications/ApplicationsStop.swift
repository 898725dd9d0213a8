import ArgumentParser
import StellarAPI
import StellarClient

struct ApplicationsStop: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "stop",
        abstract: "Stop an app or a service.",
        usage: "sctl [global options] applications stop [<name> ...]",
        discussion: """
            The app stays in 'sctl ls'. Use 'sctl start' to start it again with the same number of replicas. \
            Global services keep running.

            EXAMPLES:
              sctl stop shop     # Stop all services of an app
              sctl stop shop.db  # Stop one service
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var progress: ProgressOption

    @Argument(
        help: ArgumentHelp("The app or service: APP or APP.SERVICE.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var names: [String] = []

    @Flag(name: .shortAndLong, help: "Do not ask before stopping this directory's whole project.")
    var yes = false

    func run(with client: ClusterClient) async throws {
        let resolver = try resolver(project)
        let targets = try await resolver.targets(names, for: .destroy)
        if names.isEmpty, !resolver.isNamed { try resolver.confirm("Stop", targets, yes: yes) }
        for name in try await inStartOrder(targets).reversed() {
            try await follow(progress.progress) { try await client.stop(name, progress: $0) }
        }
        try await reportApps(targets)
    }
}

struct ApplicationsStart: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "start",
        abstract: "Start a stopped app or service.",
        usage: "sctl [global options] applications start [<name> ...]",
        discussion: """
            Starts as many replicas as there were before 'sctl stop', and waits until they are ready.

            EXAMPLES:
              sctl start shop     # Start all services of an app
              sctl start shop.db  # Start one service
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var progress: ProgressOption

    @Argument(
        help: ArgumentHelp("The app or service: APP or APP.SERVICE.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var names: [String] = []

    func run(with client: ClusterClient) async throws {
        // As strict as stop, so that `sctl start APP` never starts only the service of that name.
        let targets = try await resolver(project).targets(names, for: .destroy)
        for name in try await inStartOrder(targets) {
            try await follow(progress.progress) { try await client.start(name, progress: $0) }
        }
        try await reportApps(targets)
    }
}
