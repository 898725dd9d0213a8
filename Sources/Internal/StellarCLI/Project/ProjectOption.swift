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
}

extension Verb {
    /// Returns the resolver for the project that the options, the environment and the current directory select.
    func resolver(_ option: ProjectOption?) throws -> NameResolver {
        let leading = LeadingOptions.current
        let name = option?.projectName ?? leading.name
        // An unset shell variable must not select this directory's project.
        guard name != "" else { throw ValidationError("the project name is empty") }
        let project = ProjectOutline.load(
            in: ".",
            options: ComposeProject.Options(files: leading.files, name: name, envFiles: leading.envFiles)
        )
        if let problem = project.problem, name != nil || !leading.files.isEmpty || !leading.envFiles.isEmpty {
            throw Failure(problem.singleLine, status: .badAppFile)
        }
        return NameResolver(project: project, isNamed: name != nil, cluster: try globals.endpoint().clusterName) {
            name in
            do {
                guard let app = try await withCluster(nil, { try await $0.existingApp(name) }) else { return nil }
                return app.definition.decodedSpec?.services.map(\.name)
                    ?? app.services.compactMap { ContainerID($0.name)?.service }
            } catch let error as RPCError where error.code == .permissionDenied {
                // The login is limited to other apps.
                return nil
            }
        }
    }
}
