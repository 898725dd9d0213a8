import StellarCore

/// The files of variables that define a project's sites: `sites/NAME.env`, or `sites/ENVIRONMENT/NAME.env`.
package struct SiteFiles: Sendable {
    /// The variable that has the site's name.
    static let variable = "SITE"
    private static let ending = ".env"

    private let project: String
    /// The directory with the environment's sites, relative to the project.
    private let directory: String
    private let files: any ProjectFiles

    /// Reads nothing yet, because most projects have no sites.
    init(in project: String, environment: ProjectEnvironment?, files: any ProjectFiles) {
        self.project = project
        directory = "sites" + (environment.flatMap { $0 == .production ? nil : "/\($0)" } ?? "")
        self.files = files
    }

    /// Lists the names of the environment's sites, sorted. Blocking.
    package func names() -> [String] {
        siteFiles(in: LexicalPath.absolute(directory, in: project)).map { String($0.dropLast(Self.ending.count)) }
            .sorted()
    }

    /// Lists the absolute paths of the site files of all environments. Blocking.
    package func allPaths() -> [String] {
        let top = LexicalPath.absolute("sites", in: project)
        let environments = files.names(in: top).compactMap { try? ProjectEnvironment($0) }.map { "\(top)/\($0)" }
        return ([top] + environments.sorted()).flatMap { directory in
            siteFiles(in: directory).map { "\(directory)/\($0)" }
        }
    }

    private func siteFiles(in directory: String) -> [String] {
        files.names(in: directory).filter { $0.hasSuffix(Self.ending) && !$0.hasPrefix(".") }.sorted()
    }

    package func path(of site: String) -> String {
        "\(LexicalPath.absolute(directory, in: project))/\(site)\(Self.ending)"
    }

    /// Returns the named sites, or with no names, all of them. Throws if one has no file, or if there are none.
    package func select(_ chosen: [String]) throws(ComposeError) -> [String] {
        let all = names()
        if let name = Set(chosen).subtracting(all).min() {
            throw ComposeError(
                "this project has no site \(quoted(name)): \(directory)/\(name)\(Self.ending) does not exist"
            )
        }
        guard !all.isEmpty else {
            throw ComposeError("this project has no sites. For each one, create a file \(directory)/NAME\(Self.ending)")
        }
        return all.filter { chosen.isEmpty || chosen.contains($0) }
    }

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
    /// A service that names its nodes keeps them, and the deploy checks ``nodesNamed(outside:)``. A pinned service gets the
    /// label too, so that it stays at the site if the removal of its node unpins it.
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
            // A node needs only the name or the labels, so a first label would allow all of the site's nodes.
            guard preference.nodeIDs.isEmpty || !preference.labels.isEmpty else { continue }
            preference.labels[Site.nodeLabel] = site
            services[index].placementPreference = preference
        }
    }

    /// The nodes that the services name, other than those of the site. Labels do not limit such a node.
    package func nodesNamed(outside siteNodes: [String]) -> [(service: String, node: String)] {
        services.flatMap { service in
            let named = (service.node.map { [$0] } ?? []) + (service.placementPreference?.nodeIDs ?? [])
            return named.filter { !siteNodes.contains($0) }.map { (service.name, $0) }
        }
    }
}
