import StellarAPI
public import StellarCompose
public import StellarCore
import StellarPlatform
import SwiftProtobuf

extension ClusterClient {
    /// Receives the progress of a change to several sites.
    public typealias SiteProgress = @Sendable (SiteEvent) async -> Void

    /// Loads a project once for each `sites/NAME.env`, has the cluster check every site, and asks the questions once.
    ///
    /// This changes nothing. Each site's app uses the files that it was last deployed from, unless `files` choose others.
    ///
    /// - Parameters:
    ///   - names: The sites to deploy, or none for all.
    ///   - directory: The directory that `docker compose` would run in.
    ///   - files: The project's files, name and environment.
    ///   - options: The choices for every site. ``DeployOptions/expectedVersion`` must be nil.
    ///   - progress: Receives the summary and the warnings.
    /// - Throws: `ComposeError` or `StellarError`, with the problems of all sites.
    public func prepareSites(
        _ names: [String] = [],
        in directory: String = ".",
        files: ComposeProject.Options = .init(),
        options: DeployOptions = DeployOptions(),
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> SitesDeployment {
        guard options.expectedVersion == nil else {
            throw StellarError(
                .invalidArgument,
                "each site has its own versions, so a deploy of sites cannot expect one"
            )
        }
        var deployment = try await SitesDeployment(loading: names, in: directory, files: files, client: self)
        try await deployment.prepare(options: options, progress: progress)
        return deployment
    }

    /// Returns the apps of a project's sites, sorted by name.
    ///
    /// - Parameter project: See `Site.project`.
    public func sites(of project: String) async throws -> [AppStatus] {
        try await apps().knownItems.filter { $0.site?.project == project }
    }

    /// Returns what ``rollBack(deploy:of:sites:allowingMigratedData:progress:)`` would do at each site that can go back.
    ///
    /// Get the sites from ``sites(of:)``.
    public func plan(rollingBackDeploy deploy: String, at sites: [Site]) async -> [(site: Site, plan: DeployPlan)] {
        await plan(rollingBackDeploy: deploy, at: sites, showingValues: false)
    }

    /// - Parameter showingValues: See ``DeployOptions/showsValues``.
    package func plan(
        rollingBackDeploy deploy: String,
        at sites: [Site],
        showingValues: Bool
    ) async -> [(site: Site, plan: DeployPlan)] {
        let running = sites.filter { $0.deploy == deploy }
        return await running.mapConcurrently { site in
            let request: ApplicationPlanRequest = .with {
                ($0.rollback.name, $0.rollback.deploy) = (site.app, deploy)
                $0.showValues = showingValues
            }
            return (try? await query { try await $0.application.plan(request) }).map { (site, DeployPlan($0)) }
        }.compactMap(\.self)
    }

    /// Undoes one deploy at the sites that run it or wait for it. The others stay as they are, so this can be repeated.
    ///
    /// Secrets keep their values, unless those are all that the deploy changed.
    ///
    /// - Parameters:
    ///   - deploy: See ``SitesResult/deploy``.
    ///   - project: See `Site.project`.
    ///   - names: The sites to look at, or none for all.
    ///   - allowingMigratedData: Whether to go back in spite of a ``DeployPlan/migrationRisk``.
    ///   - progress: Receives the progress.
    /// - Returns: The outcome at each site. A site that fails does not stop the others.
    /// - Throws: `StellarError` with the code `notFound` if a site does not exist.
    public func rollBack(
        deploy: String,
        of project: String,
        sites names: [String] = [],
        allowingMigratedData: Bool = false,
        progress: @escaping SiteProgress = { _ in }
    ) async throws -> SitesResult {
        // List the sites again, because somebody may have deployed since the plan.
        let sites = try await select(names, of: project).compactMap(\.site)
        let results = await sites.mapConcurrently { site in
            guard site.deploy == deploy else {
                return SiteResult(site, .unchanged, reason: site.deploy.map { "it has the deploy \($0)" })
            }
            let request: ApplicationRollbackRequest = .with {
                ($0.name, $0.deploy, $0.allowMigratedData) = (site.app, deploy, allowingMigratedData)
            }
            return await SiteResult(changing: site, from: nil, progress: progress) { report in
                try await follow(report) { try await $0.application.rollback(request, $1) }
            }
        }
        try Task.checkCancellation()
        return SitesResult(deploy: deploy, sites: results)
    }

    /// The apps of the named sites, or with no names, of all. There is at least one.
    package func select(_ names: [String], of project: String) async throws -> [AppStatus] {
        let all = try await sites(of: project)
        let missing = Set(names).subtracting(all.compactMap(\.site?.name)).min()
        guard missing == nil, !all.isEmpty else {
            let problem = missing.map { "has no site \(quoted($0))" } ?? "is not deployed at any site"
            throw StellarError(.notFound, "\(project) \(problem) (see: \(Remedy("ls")))")
        }
        return all.filter { names.isEmpty || names.contains($0.site?.name ?? "") }
    }
}
