import StellarCore

/// Finds, reads and merges the files of a compose project.
package struct ComposeLoader {
    /// The default files, in order of preference.
    package static let defaultNames = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"]
    private static let overrideNames = [
        "compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml",
    ]

    /// The values of `-f`. If empty, the loader looks for the default files.
    package var paths: [String] = []
    package var projectName: String?
    /// The value of `--project-directory`.
    package var projectDirectory: String?
    /// The working directory as the shell names it, which may be through a symbolic link.
    package var shellDirectory: String?
    package var profiles: [String] = []
    /// The services whose profiles are enabled too.
    package var services: [String] = []
    package var envFiles: [String] = []
    package var projectEnvironment: ProjectEnvironment?
    package var site: String?
    /// The files that the app was deployed from. They take the place of the default ones.
    package var remembered: FileSelection?

    private let workingDirectory: String
    private let environment: [String: String]
    private let files: any ProjectFiles

    package init(workingDirectory: String, environment: [String: String], files: any ProjectFiles) {
        self.workingDirectory = workingDirectory
        self.environment = environment
        self.files = files
    }

    /// Loads the project. Problems are in its ``ComposeModel/diagnostics``; if a file is unusable, the root is null.
    package func load() -> ComposeModel {
        let context = makeContext()
        var project = load(context: context)
        context.reportUnsetVariables()
        project.sources = context.sources
        project.diagnostics = context.diagnostics
        for (index, diagnostic) in project.diagnostics.enumerated() where diagnostic.isAboutUnsetVariable {
            guard site == nil, project.sites?.names().isEmpty == false else { break }
            project.diagnostics[index].message +=
                ". To use the variables of the project's sites, add --sites or --site NAME"
        }
        return project
    }

    private func makeContext() -> LoadContext {
        LoadContext(files: files, workingDirectory: workingDirectory, environment: projectEnvironment)
    }

    /// Reads only the project's names, and ignores the errors that cannot affect the name of its app.
    package func outline() -> ProjectOutline {
        var context = makeContext()
        let found = locate(context: context)
        let parsed = found.paths.compactMap { context.parse($0, for: nil) }
        let variables = nameVariables(of: found)
        if (projectName ?? variables["COMPOSE_PROJECT_NAME"])?.isEmpty == false {
            // The name does not depend on the files, so forget their errors.
            context = makeContext()
        } else if found.paths.isEmpty {
            return ProjectOutline()
        }
        let directory = found.directory
        let name = name(files: parsed, directory: directory, variables: variables, context: context)
        if let error = context.diagnostics.first(where: { $0.severity == .error }) {
            return ProjectOutline(problem: ComposeError([context.sources.locate(error)]))
        }
        let sites = SiteFiles(in: directory, environment: projectEnvironment, files: files)
        // Otherwise a command for the site `staging` would act on that environment.
        if let site, projectName == nil, !found.paths.isEmpty {
            do { _ = try sites.select([site]) } catch { return ProjectOutline(problem: error) }
        }
        let model = ModelReader(
            context: context,
            projectDirectory: directory,
            directory: directory,
            variables: found.variables
        )
        .model(of: parsed)
        return ProjectOutline(
            app: Name.app(forProject: withSite(name)),
            composeName: withSite(name),
            nameWithoutSite: name,
            services: model.serviceEntries.map(\.name),
            volumes: model["volumes"]?.objectMembers?.map(\.name) ?? [],
            sites: sites
        )
    }

    /// The files of a project, as absolute paths.
    private struct Found {
        /// The compose files to merge.
        var paths: [String]
        var directory: String
        /// The files of variables that the user chose, now or in an earlier deploy.
        var envFiles: [String]
        var variables: [String: String]
        /// The development override, if neither `-f` nor an earlier deploy has chosen it.
        var impliedOverride: String?
    }

    private func withSite(_ name: String) -> String { site.map { "\(name)-\($0)" } ?? name }

    /// Reads a site's variables into the context. They can use the project's shared variables, and the other way round.
    private func read(site: String, context: LoadContext) {
        let scratch = makeContext()
        scratch.siteVariables = [SiteFiles.variable: site]
        let shared = locate(context: scratch)
        let path = SiteFiles(in: shared.directory, environment: projectEnvironment, files: files).path(
            of: site
        )
        let lookup = { (name: String) in scratch.siteVariables[name] }
        for member in EnvFile.read(path, for: nil, context: context, lookup: lookup, earlier: shared.variables) {
            context.siteVariables[member.name] = member.node.scalarText
            context.variableFiles[member.name] = path
        }
        context.siteVariables[SiteFiles.variable] = site
        // Only the user's own choice of files may decide which directories the project can read.
        for name in ["COMPOSE_FILE", "COMPOSE_PATH_SEPARATOR"]
        where context.siteVariables.removeValue(forKey: name) != nil {
            context.fail(
                "\(context.displayName(of: path)) cannot set \(name); use COMPOSE_PROFILES instead",
                at: nil
            )
        }
    }

    /// An environment's own file is not a default.
    private var readsDefaultEnvFile: Bool {
        projectEnvironment != nil
            || !["1", "t", "true"].contains(environment["COMPOSE_DISABLE_ENV_FILE"]?.lowercased())
    }

    private func locate(context: LoadContext) -> Found {
        let environment = environment.merging(context.siteVariables) { $1 }
        // A .env file can name the compose files, whose directory can have another .env file.
        let firstDirectory = self.directory(of: paths.map(absolute))
        let named = composeFiles(namedIn: environment)
        for chosen in [firstDirectory] + (paths.isEmpty ? named.map(LexicalPath.parent) : []) {
            files.enterProject(at: chosen)
        }
        let home =
            (paths.map(absolute) + named).first.map { self.directory(of: [$0]) } ?? defaultDirectory ?? firstDirectory
        var envFiles = self.envFiles.map(absolute)
        if envFiles.isEmpty, let paths = remembered?.envFiles.nonEmpty {
            files.enterProject(at: home)
            envFiles = recall(paths, of: "--env-file", near: home, context: context)
        }
        var variables: [String: String] =
            envFiles.isEmpty && !readsDefaultEnvFile
            ? environment : context.variables(environment, addingFiles: envFiles, orDefaultIn: firstDirectory, for: nil)
        let listed = composeFiles(namedIn: variables)
        // The default file of variables is usually the developer's own.
        let isChosen =
            !paths.isEmpty || !named.isEmpty || !listed.isEmpty && (!envFiles.isEmpty || projectEnvironment != nil)
        var paths: [String]
        if !isChosen, let earlier = remembered?.files.nonEmpty {
            files.enterProject(at: home)
            paths = recall(earlier, of: "-f", near: home, context: context)
        } else {
            paths = self.paths.map(absolute).nonEmpty ?? listed.nonEmpty ?? defaultFiles(context: context)
        }
        let isImplied =
            self.paths.isEmpty
            && remembered?.files.contains { Self.overrideNames.contains($0.pathParts.last ?? "") } != true
        let implied = paths.first { isImplied && Self.overrideNames.contains($0.pathParts.last ?? "") }
        if let main = paths.first {
            let own = projectEnvironment?.composeFiles(beside: main).first { files.kind(of: $0) != nil }
            let last = OverrideFile.path(for: main)
            if let own, !paths.contains(own) {
                paths.insert(own, at: paths.firstIndex { $0 == last } ?? paths.endIndex)
            }
            if let last, !paths.contains(last), files.kind(of: last) != nil { paths.append(last) }
        }
        let directory: String = recallDirectory(near: home, context: context) ?? self.directory(of: paths)
        if directory != firstDirectory, envFiles.isEmpty, readsDefaultEnvFile {
            variables = context.variables(variables, addingFiles: [], orDefaultIn: directory, for: nil)
        }
        return Found(
            paths: paths,
            directory: directory,
            envFiles: envFiles,
            variables: variables,
            impliedOverride: implied
        )
    }

    /// The project directory that an earlier deploy chose, unless this command chooses one.
    private func recallDirectory(near home: String, context: LoadContext) -> String? {
        guard projectDirectory == nil, let earlier = remembered?.directory else { return nil }
        files.enterProject(at: home)
        return recall([earlier], of: "--project-directory", near: home, context: context).first
    }

    private func composeFiles(namedIn variables: [String: String]) -> [String] {
        let separator: String = variables["COMPOSE_PATH_SEPARATOR"]?.nonEmpty ?? ":"
        return variables["COMPOSE_FILE", default: ""].split(separator: separator).map { absolute(String($0)) }
    }

    /// The absolute paths of the files that an app remembers.
    ///
    /// - Parameter home: The directory of the project that the command is run in.
    private func recall(_ paths: [String], of option: String, near home: String, context: LoadContext) -> [String] {
        let advice = "To choose the files, add \(option) \(option == "--project-directory" ? "DIRECTORY" : "FILE")"
        return paths.compactMap { path in
            let found = LexicalPath.absolute(path, in: top(of: home))
            if path == FileSelection.unknownPath {
                context.fail(
                    "the app was deployed with \(option) and a file that it cannot remember, such as one outside the project. \(advice)",
                    at: nil
                )
            } else if files.kind(of: found) == nil {
                context.failForMissingFile(
                    "the app was deployed with \(path), which this checkout lacks. \(advice)",
                    at: nil
                )
            } else if option == "-f", path == paths.first, !found.isPath(below: home) {
                context.fail(
                    "the app was deployed from \(path), which is another project. To deploy this one beside it, add -p NAME",
                    at: nil
                )
            } else {
                return found
            }
            return nil
        }
    }

    /// The directory that remembered paths start at.
    private func top(of directory: String) -> String { files.repository(containing: directory) ?? directory }

    /// The variables that the project's name can use. An environment takes only this from `.env`.
    private func nameVariables(of found: Found) -> [String: String] {
        guard projectEnvironment != nil else { return found.variables }
        return [directory(of: paths.map(absolute)), found.directory].reduce(found.variables) {
            LoadContext(files: files, workingDirectory: workingDirectory)
                .variables($0, addingFiles: [], orDefaultIn: $1, for: nil)
        }
    }

    private func load(context: LoadContext) -> ComposeModel {
        if let site { read(site: site, context: context) }
        let found = locate(context: context)
        var (paths, variables) = (found.paths, found.variables)
        var project = ComposeModel(name: "", directory: found.directory, root: JSONNode(.null))
        guard !context.diagnostics.contains(where: { $0.severity == .error && $0.offset == nil }) else {
            return project
        }
        let parsed = paths.compactMap { context.parse($0, for: nil) }
        guard !paths.isEmpty, parsed.count == paths.count else { return project }
        guard projectDirectory == nil || [.directory, .emptyDirectory].contains(files.kind(of: project.directory))
        else {
            context.fail(
                "--project-directory: \(context.displayName(of: project.directory)) is not a directory",
                at: nil
            )
            return project
        }
        describe(found, in: &project, context: context)
        guard checkEnvironment(of: project, found: found, context: context) else { return project }

        project.name = name(
            files: parsed,
            directory: project.directory,
            variables: nameVariables(of: found),
            context: context
        )
        project.baseName = projectEnvironment?.base(of: project.name) ?? project.name
        if let site {
            guard check(site, of: project, context: context) else { return project }
            project.site = site
            project.name = withSite(project.name)
        }
        // The name is not one of the app's settings.
        context.inputs = []
        variables["COMPOSE_PROJECT_NAME"] = project.name
        project.environment = variables
        let reader = ModelReader(
            context: context,
            projectDirectory: project.directory,
            directory: project.directory,
            variables: variables
        )
        let listed = variables["COMPOSE_PROFILES", default: ""].split { $0 == "," || $0 == " " }.map(String.init)
        var resolver = ModelResolver(
            context: context,
            directory: project.directory,
            variables: variables,
            profiles: Set(profiles.isEmpty ? listed : profiles)
        )
        let override = OverrideFile.path(for: paths[0])
        project.overrideFile = override.map(context.displayName)
        let merged = OverrideFile.finish(
            reader.model(of: parsed),
            mergedWith: parsed.first { $0.path == override },
            context: context
        )
        resolver.enableProfiles(of: services, in: merged)
        project.declaredServices = merged["services"] ?? project.declaredServices
        project.inactiveServices = resolver.inactiveServices(of: merged)
        let root = resolver.resolve(merged)
        if context.isUsable { project.root = root }
        project.inputs = context.inputs.filter { !$0.name.hasPrefix("COMPOSE_") }
        project.variableFiles = context.variableFiles
        return project
    }

    /// Returns false after reporting that the environment has no files, or would read those of another.
    private func checkEnvironment(of project: ComposeModel, found: Found, context: LoadContext) -> Bool {
        if let environment = projectEnvironment, let path = found.envFiles.first(where: environment.isForeign) {
            context.fail(
                "the environment \(environment) never reads \(context.displayName(of: path)); leave out --env-file",
                at: nil
            )
            return false
        }
        if let environment = projectEnvironment, found.envFiles.isEmpty, !project.environments.contains(environment) {
            let own =
                environment.composeFiles(beside: found.paths[0]).prefix(1).map(context.displayName) + [
                    context.path(replacing: ".env")
                ]
            let others = project.environments.map(\.name).joined(separator: ", ").nonEmpty.map { "Use one of: \($0). " }
            let problem =
                remembered == nil
                ? "this project has no environment \(environment). \(others ?? "")To add it, create"
                : "the app is the environment \(environment) of a project. If this is another one, add -p NAME. Otherwise copy"
            context.fail("\(problem) \(own.joined(separator: " or "))", at: nil)
            return false
        }
        return true
    }

    /// Returns false after reporting why a site's name cannot be added to that of the project, which has just been read.
    private func check(_ site: String, of project: ComposeModel, context: LoadContext) -> Bool {
        let used = ["COMPOSE_PROJECT_NAME"] + context.inputs.map(\.name).sorted()
        let problem =
            used.first { context.siteVariables[$0] != nil }.map {
                "the project's name must not depend on the site's variable \($0). Stellar adds the site to the name"
            } ?? SiteFiles.problem(withName: site, project: project.name, environments: project.environments)
        if let problem { context.fail(problem, at: nil) }
        return problem == nil
    }

    /// Records which files the project is loaded from.
    private func describe(_ found: Found, in project: inout ComposeModel, context: LoadContext) {
        // Without Git, a compose file in a subdirectory still belongs to the project that the command is run in.
        let home = defaultDirectory.flatMap { project.directory.isPath(below: $0) && paths.isEmpty ? $0 : nil }
        let top = top(of: home ?? project.directory)
        func short(_ path: String) -> String {
            path.isPath(below: top)
                ? String(LexicalPath.relative(path, to: top).dropFirst(2)) : FileSelection.unknownPath
        }
        let standard: String? = readsDefaultEnvFile ? context.defaultEnvFile(in: project.directory) : nil
        // /dev/null only turns the default file off.
        let envFiles = found.envFiles == [standard] ? [] : found.envFiles.filter { $0 != "/dev/null" }
        project.selection = FileSelection(
            environment: projectEnvironment,
            files: found.paths.map(short),
            envFiles: envFiles.map(short)
        )
        if project.directory != found.paths.first(where: { $0 != "-" }).map(LexicalPath.parent) ?? workingDirectory {
            // Only a repository has a top that is the same wherever the command is run.
            let repository: String? = files.repository(containing: project.directory)
            project.selection.directory =
                repository.map { $0 == project.directory ? "." : short(project.directory) }
                ?? FileSelection.unknownPath
        }
        let variableFiles = found.envFiles.nonEmpty ?? [standard].compactMap(\.self)
        project.fileNames = (found.paths + variableFiles).map(context.displayName)
        if variableFiles.isEmpty { project.missingEnvFile = context.path(replacing: ".env") }
        project.impliedOverride = found.impliedOverride.map { override in
            let chosen = found.paths.filter { $0 != OverrideFile.path(for: found.paths[0]) }
            return (context.displayName(of: override), chosen.map(context.displayName))
        }
        project.sites = SiteFiles(in: project.directory, environment: projectEnvironment, files: files)
        project.environments = ProjectEnvironment.all(beside: found.paths[0], among: files.names(in: project.directory))
    }

    private func absolute(_ path: String) -> String {
        path == "-" ? path : LexicalPath.absolute(path, in: workingDirectory)
    }

    private func directory(of paths: [String]) -> String {
        projectDirectory.map(absolute) ?? paths.first { $0 != "-" }.map(LexicalPath.parent) ?? workingDirectory
    }

    private static func upwards(from directory: String) -> some Sequence<String> {
        sequence(first: directory) { $0 == "/" ? nil : LexicalPath.parent(of: $0) }
    }

    /// The working directory, or the chosen one, or its nearest parent that has one of the default files.
    private var defaultDirectory: String? {
        Self.upwards(from: LexicalPath.absolute(projectDirectory ?? ".", in: workingDirectory)).first { directory in
            Self.defaultNames.contains { files.kind(of: LexicalPath.absolute($0, in: directory)) != nil }
        }
    }

    /// The absolute paths of the files that Compose merges by default. An environment leaves out the development override.
    private func defaultFiles(context: LoadContext) -> [String] {
        guard let directory = defaultDirectory else {
            context.fail("there is no compose.yaml in this directory or its parents; name a file with -f", at: nil)
            return []
        }
        files.enterProject(at: directory)
        return [Self.defaultNames, projectEnvironment == nil ? Self.overrideNames : []].compactMap { names in
            let found = names.map { LexicalPath.absolute($0, in: directory) }.filter { files.kind(of: $0) != nil }
            if found.count > 1 {
                let shown = found.map(context.displayName)
                context.warn("found \(shown.joined(separator: " and ")); using \(shown[0])", at: nil)
            }
            return found.first
        }
    }

    private func name(
        files: [ParsedFile],
        directory: String,
        variables: [String: String],
        context: LoadContext
    ) -> String {
        let base = baseName(files: files, directory: directory, variables: variables, context: context)
        return projectEnvironment?.project(for: base) ?? base
    }

    private func baseName(
        files: [ParsedFile],
        directory: String,
        variables: [String: String],
        context: LoadContext
    ) -> String {
        func normalized(_ name: String) -> String {
            let kept = name.lowercased().filter { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_" || $0 == "-") }
            return String(kept.drop { $0 == "_" || $0 == "-" })
        }
        if let given = projectName ?? variables["COMPOSE_PROJECT_NAME"], !given.isEmpty {
            if normalized(given) != given {
                let rule = "use lowercase letters, digits, hyphens and underscores, and start with a letter or digit"
                context.fail("invalid project name \(quoted(given)): \(rule)", at: nil)
            }
            return normalized(given)
        }
        let written = files.flatMap(\.documents).compactMap { $0.root[key: "name"] }.last
            .flatMap { context.interpolate(Located($0, path: "name"), variables: variables)?.scalarText }
        // A path that the user has typed keeps its own name.
        let shown: String? = shellDirectory.flatMap { shell in
            Self.upwards(from: LexicalPath.absolute(shell, in: "/")).first { self.files.realPath(of: $0) == directory }
        }
        let candidates = [written ?? "", (shown ?? directory).pathParts.last ?? ""].map(normalized)
        if let name = candidates.first(where: { !$0.isEmpty }) { return name }
        context.fail("the name of the directory is not a valid project name; choose one with -p", at: nil)
        return ""
    }
}
