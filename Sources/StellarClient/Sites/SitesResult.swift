import StellarAPI
import StellarCore

/// A step of a deploy or a rollback of sites. Events of different sites can arrive at the same time.
public enum SiteEvent: Sendable, Hashable {
    /// The change starts at a site.
    case started(site: String)
    /// A step at one site.
    case progress(site: String, DeployEvent)
    /// The change has ended at a site.
    case finished(SiteResult)
}

/// The result of a deploy or a rollback at one site.
public struct SiteResult: ClusterResult {
    /// The outcome at one site. The cases that it shares with ``DeployError/Outcome`` have the same meaning.
    public enum Outcome: String, Sendable, Codable {
        /// The site runs the new version.
        case succeeded
        /// The command had nothing to change.
        case unchanged
        /// The change is saved. The site applies it when it is back, and rolls back if it fails.
        case waitingForNode = "waiting_for_node"
        /// The site did not get the change. Repeat the command.
        case skipped
        /// The site's app still exists, but its file is gone. It was left alone.
        case orphaned
        /// The change failed, and the previous version was restored.
        case rolledBack = "rolled_back"
        /// The change failed, and was not rolled back.
        case stopped
        /// A newer command replaced this one.
        case superseded
        /// The change was refused or failed, or the connection was lost.
        case failed

        /// Whether this outcome stops a deploy.
        public var isFailure: Bool { [.rolledBack, .stopped, .superseded, .failed].contains(self) }
    }

    /// The site's name.
    public var site: String { document["site"].text }
    /// The name of the site's app.
    public var app: String { document["name"].text }
    /// The outcome at this site.
    public var outcome: Outcome { document["outcome"].word() ?? .failed }
    /// Why the site has not succeeded, for the user.
    public var reason: String? { document["reason"].string }
    /// The addresses at which the proxy serves the site's app.
    public var urls: [String] { document["urls"].elements.map { $0["url"].text } }
    /// Problems that did not make the change fail.
    public var warnings: [String] { document["warnings"].strings }

    init(_ site: Site, _ outcome: Outcome, reason: String? = nil, result: DeployResult? = nil) {
        self.init(
            json: JSONNode(object: [
                "site": site.name, "name": site.app, "outcome": outcome.rawValue, "reason": reason,
                "version": result.map { Int64($0.version) }, "urls": result?.document["urls"].elements ?? [],
                "warnings": result?.warnings ?? [],
            ])
        )
    }

    /// Runs a change of a site's app, and reports it.
    ///
    /// - Parameters:
    ///   - version: The app's version before the change.
    ///   - isOffline: Whether a refusal is due to the site's link, as when its node is too old to catch up.
    init(
        changing site: Site,
        from version: Int?,
        isOffline: Bool = false,
        progress: @escaping ClusterClient.SiteProgress,
        with change: (@escaping ClusterClient.ProgressHandler) async throws -> DeployResult
    ) async {
        await progress(.started(site: site.name))
        do {
            let result = try await change { await progress(.progress(site: site.name, $0)) }
            self.init(site, result.version == version ? .unchanged : .succeeded, result: result)
        } catch let error as DeployError {
            let outcome = Outcome(rawValue: error.outcome.rawValue) ?? .failed
            self.init(site, outcome, reason: error.description, result: error.result)
        } catch {
            self.init(site, isOffline ? .skipped : .failed, reason: StellarError(of: error).message)
        }
        await progress(.finished(self))
    }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("site", "outcome") }
}

/// The result of a deploy or a rollback across the selected sites.
public struct SitesResult: ClusterResult {
    /// The state of the whole command.
    public enum Outcome: String, Sendable, Codable {
        /// Every site is done.
        case succeeded
        /// No site has failed, but one is offline.
        case waitingForNode = "waiting_for_node"
        /// At least one site has failed.
        case failed
    }

    /// The state of the whole command.
    public var outcome: Outcome { document["outcome"].word() ?? .failed }
    /// The ID of the deploy that was made or undone. See `Site.deploy`.
    public var deploy: String { document["deploy"].text }
    /// The sites, sorted by name.
    public var sites: [SiteResult] { document["sites"].results() }

    init(deploy: String, sites: [SiteResult]) {
        let outcomes = sites.map(\.outcome)
        let outcome: Outcome =
            outcomes.contains(where: \.isFailure)
            ? .failed : outcomes.contains(.waitingForNode) || outcomes.contains(.skipped) ? .waitingForNode : .succeeded
        let rows = sites.sorted { $0.site < $1.site }.map(\.document)
        self.init(json: JSONNode(object: ["deploy": deploy, "outcome": outcome.rawValue, "sites": rows]))
    }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("deploy", "sites") }
}
