import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform
import StellarTransfer

// Keeps the environments of a project apart, from each other and from other projects.
extension ComposeProject {
    private var environment: ProjectEnvironment? { document.compose?.selection.environment }
    private var environments: [ProjectEnvironment] { document.compose?.environments ?? [] }
    private var site: String? { document.compose?.site }

    /// The real paths of `.env` and the other environments' variables, unless Git tracks them. They must stay on this machine.
    /// Blocking.
    var foreignEnvFiles: [String] {
        guard let environment, let directory = directory.realPath else { return [] }
        let names = [".env"] + environments.filter { $0 != environment }.map { ".env.\($0)" }
        let used = document.inputs.compactMap { $0.file?.realPath }
        return names.map { "\(directory)/\($0)" }.filter {
            document.reader.kind(of: $0) == .file && !used.contains($0) && !isTrackedByGit($0)
        }
    }

    /// The file that a service's build would need in place of `.env`; nil if Docker would not give it one either. Blocking.
    func envFile(forBuildOf service: Service) -> BuildEnvFile? {
        guard let environment, let build = service.build, !LexicalPath.isRemote(build.context),
            let top = directory.realPath,
            let context = LexicalPath.absolute(build.context, in: directory).realPath, top.isPath(atOrBelow: context),
            let source = try? document.reader.resolve("\(top)/.env.\(environment)"),
            document.reader.kind(of: source) == .file, !isTrackedByGit("\(top)/.env")
        else { return nil }
        let dockerfile: String = LexicalPath.absolute(build.dockerfile ?? "Dockerfile", in: context)
        let ignored: IgnoreFile = IgnoreFile(firstOf: ["\(dockerfile).dockerignore", "\(context)/.dockerignore"])
        let path: String = "\(top)/.env".path(inside: context)
        return ignored.surelyExcludes(path) ? nil : BuildEnvFile(source: source, path: path, ignored: ignored)
    }

    /// The paths of all site files, if this is a site or an environment. Its images are for other sites too. Blocking.
    var siteFiles: [String] {
        guard site != nil || environment != nil else { return [] }
        let top = directory.realPath ?? directory
        return (document.compose?.sites?.allPaths() ?? []).map { top + $0.dropFirst(directory.count) }
    }

    /// Throws if a read-only mount would upload one of the ``foreignEnvFiles``, or another site's file that Git does not
    /// track. A writable one asks about untracked files.
    func checkMounts(excluding files: [String], siteFiles: [String]) throws {
        let own = site.flatMap { document.compose?.sites?.path(of: $0).realPath }
        for source in Set(document.contentMounts.map(\.volume.source)).sorted() {
            let path = try localPath(of: source).path
            let foreign =
                files.first { $0.isPath(below: path) }
                ?? siteFiles.first { $0 != own && $0.isPath(below: path) && !isTrackedByGit($0) }
            guard let file = foreign?.pathParts.last else { continue }
            throw ComposeError(
                "the mount \(source) would upload \(file), which is not for \(app.name). Mount a subdirectory, or build the files into the image"
            )
        }
    }

    /// The question before an app is created, which catches a typo or the wrong cluster.
    var creationRisk: DeployRisk? {
        if site == nil, document.compose?.sites?.names().isEmpty == false {
            let message = "\(app.name) would be a new app that belongs to no site. To deploy the sites, add --sites"
            return DeployRisk(kind: .newApp, subject: app.name, message: message)
        }
        let others = environments.map(\.name).joined(separator: ", ")
        guard environment != nil || !others.isEmpty else { return nil }
        let message =
            environment.map { "\(app.name) would be a new app on this cluster, for the environment \($0)" }
            ?? "\(app.name) would be a new app with your development settings. To use an environment (\(others)), add --environment NAME"
        return DeployRisk(kind: .newApp, subject: app.name, message: message)
    }

    /// Throws if the files were not chosen for the app, as after loading a project without asking the cluster.
    ///
    /// - Parameter isSameProject: Whether Git shows that the app comes from this repository.
    func checkFiles(against deployed: App?, isSameProject: Bool) throws {
        let remembered = deployed.flatMap(FileSelection.init)
        if let remembered, let selection = document.compose?.selection, remembered != selection,
            !document.knowsRememberedFiles
        {
            throw StellarError(
                .failedPrecondition,
                "\(app.name) was deployed with \(remembered). Load its project with ClusterClient.project(in:options:)"
            )
        }
        if let override = document.compose?.impliedOverride, remembered?.files != document.compose?.selection.files {
            throw StellarError(
                .failedPrecondition,
                "\(override.name) is usually for development, and \(app.name) does not use it. Name the files to deploy"
            )
        }
        guard let deployed, document.compose != nil else { return }
        if let site = deployed.site, site.name != self.site {
            throw StellarError(
                .alreadyExists,
                "the app \(app.name) is the site \(site.name) of \(site.project), so this deploy would replace it. "
                    + "To deploy that site, leave out -p, and add --site \(site.name)"
            )
        }
        // A restored copy of this project remembers the original's environment, but can become another one.
        if let original = deployed.originalName, let base = document.compose?.baseName,
            "\(original)-".hasPrefix("\(Name.app(forProject: base))-")
        {
            return
        }
        let (old, new) = (remembered?.environment ?? .production, environment ?? .production)
        // An app of the same repository can become an environment or a site.
        guard
            old != new && remembered?.environment != nil
                || (old != new || deployed.site?.name != site) && !isSameProject
        else { return }
        let owner =
            remembered?.environment.map { "is the environment \($0) of a project" } ?? "belongs to another project"
        throw StellarError(
            .alreadyExists,
            "the app \(app.name) \(owner), so this deploy would replace it. Give this project another name with -p NAME"
        )
    }

    /// Throws if the app would write to a host directory in which another environment of the project keeps data.
    func checkHostDirectories(with client: ClusterClient) async throws {
        guard let base = document.compose?.baseName, app.services.contains(where: { !$0.dataFolders.isEmpty }) else {
            return
        }
        let plain = Name.app(forProject: base)
        for status in try await client.apps().knownItems
        where status.name != app.name && "\(status.name)-".hasPrefix("\(plain)-") && status.site?.name == site {
            let name = status.name
            guard let other = try await client.existingApp(name)?.definition.decodedSpec, other.isPart(ofProject: base)
            else { continue }
            for own in app.services {
                let neighbors = other.services.filter { own.node == nil || $0.node == nil || own.node == $0.node }
                let taken = neighbors.flatMap(\.dataFolders)
                let shared = own.dataFolders.filter { path in
                    taken.contains { $0.isPath(atOrBelow: path) || path.isPath(below: $0) }
                }
                guard let path = shared.min() else { continue }
                throw StellarError(
                    .failedPrecondition,
                    "\(app.name).\(own.name) would write to \(path), where \(name) keeps its data. Use a named volume, or give each "
                        + "environment its own path"
                )
            }
        }
    }
}

extension ClusterClient {
    /// Whether the cluster has a project's app, its volumes, or one of its environments or sites.
    package func hasProject(_ base: String) async throws -> Bool {
        let names: [String] = try await apps().knownItems.map(\.name)
        if names.contains(base) { return true }
        for name in names where name.hasPrefix("\(base)-") {
            if try await existingApp(name)?.definition.decodedSpec?.isPart(ofProject: base) == true { return true }
        }
        do {
            return try await !volumeIDs(of: base).isEmpty
        } catch let error as StellarError where [.notFound, .permissionDenied].contains(error.code) {
            return false
        }
    }
}

extension App {
    /// Whether this is the project's own app, or one of its environments or sites.
    fileprivate func isPart(ofProject base: String) -> Bool {
        Name.app(forProject: FileSelection(of: self)?.environment?.project(for: base) ?? base) == site?.project ?? name
    }
}
