import ArgumentParser
import StellarClient
import StellarCompose
import StellarCore

/// Declares `--site` for the help. ``LeadingOptions`` has its value.
struct SiteOption: ParsableArguments {
    @Option(help: ArgumentHelp("Act on this site's app, such as berlin.", valueName: "name"))
    private var site: String?
}

/// Declares `--sites` for the help, in the same way.
struct SitesOption: ParsableArguments {
    @Flag(help: "Cover all of the project's sites. To choose some, use --site NAME,NAME.")
    private var sites = false
}

extension ProjectOption {
    /// Finds the project whose sites are selected.
    func withoutSite() throws -> (outline: ProjectOutline, name: String) {
        var options = LeadingOptions.current.projectOptions
        options.site = nil
        let outline = try Self.load(named: projectName, options: options).project
        guard let name = outline.app else {
            throw Failure("sites need a project. Run the command in its directory, or add -p NAME")
        }
        return (outline, name)
    }
}

extension Verb {
    /// Resolves names at each site that `--sites` or `--site` selects. No names stand for the sites' apps.
    ///
    /// - Returns: nil if the command has neither option.
    func targetsAtSites(
        _ names: [String],
        of project: ProjectOption,
        resolve: (NameResolver, String) async throws -> String = { try await $0.target($1, for: .read) }
    ) async throws -> [String]? {
        guard let sites = LeadingOptions.current.sites else { return nil }
        var (outline, name) = try project.withoutSite()
        var targets: [String] = []
        for app in try await withCluster(nil, { try await $0.select(sites, of: name) }).map(\.name) {
            outline.app = app
            let resolver = try resolver(for: outline, isNamed: true)
            if names.isEmpty { targets.append(app) }
            for name in names { targets.append(try await resolve(resolver, name)) }
        }
        return targets
    }
}
