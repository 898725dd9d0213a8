import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform

extension LeadingOptions {
    /// Names a project after its real directory instead of a link to it, if the cluster has the project under that name.
    ///
    /// This costs nothing unless the working directory is reached through a link.
    func keepingDeployedName(on verb: some Verb) async throws -> LeadingOptions {
        guard let shell = environmentVariable("PWD"), shell != FileManager.default.currentDirectoryPath else {
            return self
        }
        var real: LeadingOptions = self
        real.namesByLink = false
        guard let name = real.baseApp, let linked = baseApp, name != linked else { return self }
        return try await verb.withCluster { client in
            guard try await client.hasProject(name) else { return self }
            guard try await client.hasProject(linked) else { return real }
            throw Failure(
                "this directory is named \(name), and the link to it \(linked). The cluster has both projects, "
                    + "so choose one with -p NAME"
            )
        }
    }

    /// The project's app, without an environment or a site.
    private var baseApp: String? {
        var options: ComposeProject.Options = projectOptions
        (options.environment, options.site) = (nil, nil)
        return ProjectOutline.load(in: ".", options: options).app
    }
}
