import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore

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

    @OptionGroup private var site: SiteOption

    /// Finds the project, and says whether `-p` or `--environment` named it. A broken project is an error only if an option selected it.
    static func load(
        named name: String?,
        options: ComposeProject.Options? = nil
    ) throws -> (project: ProjectOutline, isNamed: Bool) {
        var options = try options ?? LeadingOptions.current.optionsOfOneApp()
        options.name = name ?? options.name
        // An unset shell variable must not select this directory's project.
        guard options.name != "" else { throw ValidationError("the project name is empty") }
        let project = ProjectOutline.load(in: ".", options: options)
        let isNamed = options.name != nil || options.environment != nil || options.site != nil
        if let problem = project.problem, isNamed || !options.files.isEmpty || !options.chosenEnvFiles.isEmpty {
            throw Failure(problem.diagnostics)
        }
        guard project.app != nil || options.environment == nil && options.site == nil else {
            let flag = options.site == nil ? "--environment" : "--site"
            throw Failure("\(flag) needs a project. Run the command in its directory, or add -p NAME")
        }
        return (project, isNamed)
    }
}

/// The options of the commands that cover the project in its directory, and the whole cluster elsewhere.
struct ProjectScope: ParsableArguments {
    @OptionGroup var project: ProjectOption
    @OptionGroup private var sites: SitesOption

    @Flag(name: [.long, .customShort("A")], help: "Cover the whole cluster, even in a project's directory.")
    var allApps = false

    func validate() throws {
        if allApps, project.projectName != nil { throw ValidationError("use either -p or --all-apps, not both") }
        if allApps, LeadingOptions.current.sites != nil {
            throw ValidationError("use either sites or --all-apps, not both")
        }
    }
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
    /// Reads a listing. Every command that lists the parts of apps selects them through this method.
    ///
    /// Without names, a listing covers the project, or the whole cluster if there is none or with `--all-apps`. A name must
    /// exist, but the project need not be deployed, as in Compose.
    ///
    /// - Parameters:
    ///   - resolve: Returns the full name for an argument.
    ///   - read: Gets the full names, or none for the whole cluster. It throws `notFound` if one does not exist.
    /// - Returns: nil if the project is not deployed.
    @discardableResult
    func list<Result>(
        _ names: [String],
        in scope: ProjectScope,
        resolve: (NameResolver, String) async throws -> String = { try await $0.target($1, for: .read) },
        read: ([String]) async throws -> Result
    ) async throws -> Result? {
        guard !scope.allApps else { return try await read(names) }
        if let targets = try await targetsAtSites(names, of: scope.project, resolve: resolve) {
            return try await read(targets)
        }
        let resolver = try resolver(scope.project)
        guard names.isEmpty, let app = resolver.project.app else {
            if names.isEmpty { resolver.noteProblem() }
            var fullNames: [String] = []
            for name in names { fullNames.append(try await resolve(resolver, name)) }
            return try await read(fullNames)
        }
        do {
            return try await read([app])
        } catch  where Failure(error, endpoint: nil).status == .notFound {
            guard try await resolver.deployedServices(app) == nil else { throw error }
            let hasSites = resolver.project.sites?.names().isEmpty == false
            let advice = hasSites ? "its sites, add --sites" : "the whole cluster, add --all-apps"
            console.note("\(app) is not deployed. To cover \(advice).")
            return nil
        }
    }

    /// Returns the resolver for the project that the options, the environment and the current directory select.
    func resolver(_ option: ProjectOption?) throws -> NameResolver {
        let (project, isNamed) = try ProjectOption.load(named: option?.projectName)
        return try resolver(for: project, isNamed: isNamed)
    }

    func resolver(for project: ProjectOutline, isNamed: Bool) throws -> NameResolver {
        NameResolver(project: project, isNamed: isNamed, cluster: try globals.endpoint().clusterName) { name in
            do {
                guard let app = try await withCluster(nil, { try await $0.existingApp(name) }) else { return nil }
                return app.definition.decodedSpec?.services.map(\.name)
                    ?? app.replicas.compactMap { ContainerID($0.name)?.service }
            } catch let error as StellarError
                where [.permissionDenied, .failedPrecondition].contains(error.code) && error.connectionFailure == nil
            {
                // The login is limited to other apps, or the node was removed and serves only its logs and data.
                return nil
            }
        }
    }
}
