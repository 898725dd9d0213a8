import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform

extension LeadingOptions {
    /// Names a project after its real directory instead of a link to it, if the cluster has an app or a volume of that name.
    ///
    /// This costs nothing unless the working directory is reached through a link.
    func keepingDeployedName(on verb: some Verb) async -> LeadingOptions {
        guard let shell = environmentVariable("PWD"), shell != FileManager.default.currentDirectoryPath else {
            return self
        }
        var real: LeadingOptions = self
        real.namesByLink = false
        guard let name = real.baseApp, name != baseApp else { return self }
        func isOwn(_ app: String) -> Bool { "\(app)-".hasPrefix("\(name)-") }
        // The command itself reports a cluster that it cannot reach.
        let exists: Bool? = try? await verb.withCluster { client in
            if try await client.apps().knownItems.contains(where: { isOwn($0.name) }) { return true }
            return try await !client.volumeIDs(of: name).isEmpty
        }
        return exists == false ? self : real
    }

    /// The project's app, without an environment or a site.
    private var baseApp: String? {
        var options: ComposeProject.Options = projectOptions
        (options.environment, options.site) = (nil, nil)
        return ProjectOutline.load(in: ".", options: options).app
    }
}
