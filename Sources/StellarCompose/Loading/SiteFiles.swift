import StellarCore

/// The files of variables that define a project's sites: `sites/NAME.env`, or `sites/ENVIRONMENT/NAME.env`.
package struct SiteFiles: Sendable {
    /// The variable that has the site's name.
    static let variable = "SITE"
    private static let ending = ".env"

    /// The absolute path of the directory with the environment's sites.
    private let directory: String
    /// The names of the environment's sites, sorted.
    package let names: [String]
    /// The absolute paths of the site files of all environments.
    package let allPaths: [String]

    init(in project: String, environment: ProjectEnvironment?, files: any ProjectFiles) {
        func sites(in directory: String) -> [String] {
            files.names(in: directory).filter { $0.hasSuffix(Self.ending) && !$0.hasPrefix(".") }.sorted()
        }
        let top = LexicalPath.absolute("sites", in: project)
        directory = top + (environment.flatMap { $0 == .production ? nil : "/\($0)" } ?? "")
        names = sites(in: directory).map { String($0.dropLast(Self.ending.count)) }.sorted()
        let environments = files.names(in: top).compactMap { try? ProjectEnvironment($0) }.map { "\(top)/\($0)" }
        allPaths = ([top] + environments.sorted()).flatMap { directory in
            sites(in: directory).map { "\(directory)/\($0)" }
        }
    }

    package func path(of site: String) -> String { "\(directory)/\(site)\(Self.ending)" }

    /// Says why a site cannot have this name; nil if it can.
    static func problem(withName site: String, project: String, environments: [ProjectEnvironment]) -> String? {
        guard !site.isEmpty, Name.suggestion(for: site) == site else {
            return "invalid site name \(quoted(site)): use lowercase letters, digits and hyphens"
        }
        let app = "\(Name.app(forProject: project))-\(site)"
        guard Name.app(forProject: "\(project)-\(site)") == app else {
            return "the app's name, \(app), is too long; shorten the name of the site or of the project"
        }
        return environments.first { $0 != .production && "\(site)-".hasPrefix("\($0)-") }.map {
            "the site \(site) would get the name of an app of the environment \($0); rename the site"
        }
    }
}

extension App {
    /// Labels the app with its site, and limits its services to the site's nodes.
    ///
    /// A service that names its nodes keeps them. Only the cluster knows whether they are at the site.
    mutating func confine(to site: String) throws(ComposeError) {
        labels[Site.appLabel] = site
        for (index, service) in services.enumerated() {
            var preference = service.placementPreference ?? PlacementPreference()
            let problem: String? =
                if service.runsOnce {
                    "\"availability: once\" would stop it whenever its site is offline. Remove that setting"
                } else if service.ports.contains(where: { $0.mode == .mesh }) {
                    "a port with \"mode: ingress\" would open at every site. Remove that setting"
                } else if preference.labels[Site.nodeLabel] ?? site != site {
                    "its placement constraint names another site. Remove that constraint"
                } else {
                    nil
                }
            if let problem { throw ComposeError("\(service.name) cannot run at sites: \(problem)") }
            guard service.node == nil, preference.nodeIDs.isEmpty || !preference.labels.isEmpty else { continue }
            preference.labels[Site.nodeLabel] = site
            services[index].placementPreference = preference
        }
    }
}
