import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarRPC

/// The `-p` option of the commands that act on a deployed app.
struct ProjectOption: ParsableArguments {
    @Option(
        name: [.long, .customShort("p")],
        help: ArgumentHelp("The app that short names belong to. (default: this directory's project)", valueName: "app"),
        completion: NameCompletion.apps
    )
    var projectName: String?

    /// Declared for the help. ``LeadingOptions`` has the value.
    @Option(help: ArgumentHelp("Act on this environment's app, such as staging.", valueName: "name"))
    private var environment: String?

    /// Finds the project, and says whether `-p` or `--environment` named it. A broken project is an error only if an option selected it.
    static func load(
        named name: String?,
        options: ComposeProject.Options = LeadingOptions.current.projectOptions
    ) throws -> (project: ProjectOutline, isNamed: Bool) {
        var options = options
        options.name = name ?? options.name
        // An unset shell variable must not select this directory's project.
        guard options.name != "" else { throw ValidationError("the project name is empty") }
        let project = ProjectOutline.load(in: ".", options: options)
        let isNamed = options.name != nil || options.environment != nil
        if let problem = project.problem, isNamed || !options.files.isEmpty || !options.chosenEnvFiles.isEmpty {
            throw Failure(problem.singleLine, status: .badAppFile)
        }
        guard project.app != nil || options.environment == nil else {
            throw Failure("--environment needs a project. Run the command in its directory, or add -p NAME")
        }
        return (project, isNamed)
    }
}

/// The options of the commands that cover the project in its directory, and the whole cluster elsewhere.
struct ProjectScope: ParsableArguments {
    @OptionGroup var project: ProjectOption

    @Flag(name: [.long, .customShort("A")], help: "Cover the whole cluster, even in a project's directory.")
    var allApps = false
}

/// Compose's way to select a replica.
struct ReplicaIndexOption: ParsableArguments {
    @Option(help: ArgumentHelp("Select a replica, counting from 1 as Compose does: 1 is SERVICE.0.", valueName: "n"))
    var index: UInt16?

    /// Returns the selected replica of `APP.SERVICE`, or `name` itself if there is no index. To Compose, 0 is no index.
    func applied(to name: String) throws -> String {
        guard let index, index > 0 else { return name }
        guard let selection = Selection(name), selection.service != nil, selection.replica == nil else {
            throw ValidationError("--index needs the name of a service")
        }
        return "\(name).\(index - 1)"
    }
}

extension Verb {
    /// Resolves the names of a listing. An empty result stands for the whole cluster.
    func listed(_ names: [String], in scope: ProjectScope) async throws -> [String] {
        guard !scope.allApps else { return names }
        let resolver = try resolver(scope.project)
        guard names.isEmpty, resolver.project.app == nil else { return try await resolver.targets(names, for: .read) }
        resolver.noteProblem()
        return []
    }

    /// Returns the resolver for the project that the options, the environment and the current directory select.
    func resolver(_ option: ProjectOption?) throws -> NameResolver {
        let (project, isNamed) = try ProjectOption.load(named: option?.projectName)
        return NameResolver(project: project, isNamed: isNamed, cluster: try globals.endpoint().clusterName) { name in
            do {
                guard let app = try await withCluster(nil, { try await $0.existingApp(name) }) else { return nil }
                return app.definition.decodedSpec?.services.map(\.name)
                    ?? app.services.compactMap { ContainerID($0.name)?.service }
            } catch let error as RPCError where [.permissionDenied, .failedPrecondition].contains(error.code) {
                // The login is limited to other apps, or the node was removed and serves only its logs and data.
                return nil
            }
        }
    }
}
