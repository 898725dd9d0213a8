import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore

struct ApplicationsStop: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "stop",
        abstract: "Stop an app or a service.",
        usage: "sctl [global options] applications stop [<name> ...]",
        discussion: """
            The containers keep their files, and the app stays in 'sctl ls'. Use 'sctl start' to start it again. \
            Global services keep running. 'sctl down' also removes the containers, including those of global services.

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

    /// Set by `sctl down`, which keeps the app so that the next deploy has the same checks as any other.
    @Flag(help: .hidden("Also remove the containers, as 'sctl down' does."))
    var down = false

    func run(with client: ClusterClient) async throws {
        let resolver = try resolver(project)
        let targets = try await resolver.targets(names, for: .destroy)
        if names.isEmpty, !resolver.isNamed { try resolver.confirm("Stop", targets, yes: yes) }
        var removals = Removals(by: self, showing: progress.progress)
        for name in try await inStartOrder(targets).reversed() {
            if down {
                try await takeDown(name, mustExist: names.contains(name), with: client, &removals)
            } else {
                try await removals.run { try await client.stop(name, progress: $0) }
            }
        }
        if !down { try await reportApps(targets) }
        try removals.finish()
    }

    /// Removes all containers of an app or a service.
    private func takeDown(
        _ name: String,
        mustExist: Bool,
        with client: ClusterClient,
        _ removals: inout Removals
    ) async throws {
        guard let selection = Selection(name), selection.replica == nil else {
            throw ValidationError("\(quoted(name)) is not the name of an app or a service")
        }
        let app = try await client.existingApp(selection.app)
        let spec = app?.definition.decodedSpec
        guard app == nil || spec != nil else {
            throw Failure("cannot read the settings of \(name); use: \(Remedy("stop", name))")
        }
        let services = (spec?.services ?? []).filter { selection.service ?? $0.name == $0.name }
        guard !services.isEmpty else {
            if mustExist { throw Failure("\(name) not found (see: \(Remedy("ps")))", status: .notFound) }
            return console.note("\(name) is not deployed")
        }
        if services.contains(where: { !$0.isGlobal }) {
            try await removals.run { try await client.takeDown(name, progress: $0) }
        }
        for service in services where service.isGlobal {
            try await removals.run {
                try await client.delete("\(selection.app).\(service.name)", progress: $0)
            }
        }
        report(name, "stopped")
        // A plain `sctl up` would address the directory's default project, which may be production.
        let start = services.contains(where: \.isGlobal) ? "deploy it again" : "\(Remedy("start", name))"
        console.note("\(name) is down, and its data is kept. To start it: \(start)")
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
            do {
                try await follow(progress.progress) { try await client.start(name, progress: $0) }
            } catch let error as StellarError where error.code == .failedPrecondition {
                guard try await isRunning(name, client) else { throw error }
                console.note("\(name) is already running")
            }
        }
        try await reportApps(targets)
    }

    /// Whether every selected service has replicas, and all of those run.
    private func isRunning(_ name: String, _ client: ClusterClient) async throws -> Bool {
        guard let selection = Selection(name),
            let app = try await client.existingApp(selection.app)?.definition.decodedSpec,
            !app.services.contains(where: {
                selection.service ?? $0.name == $0.name && $0.replicas == 0 && !$0.isGlobal
            })
        else { return false }
        let replicas: [AppStatus.Replica] = try await client.status(of: selection.app).replicas
        return replicas.allSatisfy { !selection.contains($0.id) || $0.isJob || $0.state == .running }
    }
}
