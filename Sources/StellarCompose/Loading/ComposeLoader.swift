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
    package var profiles: [String] = []
    /// The services whose profiles are enabled too.
    package var services: [String] = []
    package var envFiles: [String] = []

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
        let context = LoadContext(files: files, workingDirectory: workingDirectory)
        var project = load(context: context)
        context.reportUnsetVariables()
        project.sources = context.sources
        project.diagnostics = context.diagnostics
        return project
    }

    /// Reads only the project's names, and ignores the errors that cannot affect the name of its app.
    package func outline() -> ProjectOutline {
        var context = LoadContext(files: files, workingDirectory: workingDirectory)
        let (paths, variables) = locate(context: context)
        let parsed = paths.compactMap { context.parse($0, for: nil) }
        if (projectName ?? variables["COMPOSE_PROJECT_NAME"])?.isEmpty == false {
            // The name does not depend on the files, so forget their errors.
            context = LoadContext(files: files, workingDirectory: workingDirectory)
        } else if paths.isEmpty {
            return ProjectOutline()
        }
        let directory = directory(of: paths)
        let name = name(files: parsed, directory: directory, variables: variables, context: context)
        if let error = context.diagnostics.first(where: { $0.severity == .error }) {
            return ProjectOutline(problem: context.sources.locate(error).description)
        }
        let model = ModelReader(
            context: context,
            projectDirectory: directory,
            directory: directory,
            variables: variables
        )
        .model(of: parsed)
        func keys(of section: String) -> [String] { model[key: section]?.objectMembers?.map(\.name) ?? [] }
        return ProjectOutline(
            app: Name.app(forProject: name),
            services: Normalizer.serviceSections.flatMap(keys),
            volumes: keys(of: "volumes")
        )
    }

    /// Finds the files to merge, and their variables.
    private func locate(context: LoadContext) -> (paths: [String], variables: [String: String]) {
        // A .env file can name the compose files, whose directory can have another .env file.
        let firstDirectory = directory(of: paths.map(absolute))
        let named = environment["COMPOSE_FILE", default: ""].split(separator: ":").map { absolute(String($0)) }
        for chosen in [firstDirectory] + (paths.isEmpty ? named.map(LexicalPath.parent) : []) {
            files.enterProject(at: chosen)
        }
        var variables = addingEnvFiles(to: environment, in: firstDirectory, context: context)
        var paths = composeFiles(variables: variables, context: context)
        let override = paths.first.flatMap(OverrideFile.path)
        if let override, !paths.contains(override), files.kind(of: override) != nil { paths.append(override) }
        if directory(of: paths) != firstDirectory, envFiles.isEmpty {
            variables = addingEnvFiles(to: variables, in: directory(of: paths), context: context)
        }
        return (paths, variables)
    }

    private func load(context: LoadContext) -> ComposeModel {
        var (paths, variables) = locate(context: context)
        var project = ComposeModel(name: "", directory: directory(of: paths), root: JSONNode(.null))
        let parsed = paths.compactMap { context.parse($0, for: nil) }
        guard !paths.isEmpty, parsed.count == paths.count else { return project }

        project.name = name(files: parsed, directory: project.directory, variables: variables, context: context)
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
        project.options = options(files: paths, profiles: resolver.profiles, in: project.directory)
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
        return project
    }

    private func options(files: [String], profiles: Set<String>, in directory: String) -> [String] {
        // A path outside the project, such as that of a temporary file, differs from one machine to the next.
        func short(_ path: String) -> String {
            path.hasPrefix(directory + "/")
                ? String(path.dropFirst(directory.count + 1)) : String(path.split(separator: "/").last ?? "")
        }
        let variables = envFiles.map(absolute) == [directory + "/.env"] ? [] : envFiles
        return files.flatMap { ["-f", short($0)] } + variables.flatMap { ["--env-file", short(absolute($0))] }
            + profiles.sorted().flatMap { ["--profile", $0] }
    }

    private func absolute(_ path: String) -> String {
        path == "-" ? path : LexicalPath.absolute(path, in: workingDirectory)
    }

    private func directory(of paths: [String]) -> String {
        paths.first { $0 != "-" }.map(LexicalPath.parent) ?? workingDirectory
    }

    private func addingEnvFiles(
        to variables: [String: String],
        in directory: String,
        context: LoadContext
    ) -> [String: String] {
        let paths = envFiles.map { LexicalPath.absolute($0, in: workingDirectory) }
        return context.variables(variables, addingFiles: paths, orDefaultIn: directory, for: nil)
    }

    /// The absolute paths of the files to merge.
    private func composeFiles(variables: [String: String], context: LoadContext) -> [String] {
        if !paths.isEmpty { return paths.map(absolute) }
        let listed = variables["COMPOSE_FILE", default: ""].split(separator: ":")
        if !listed.isEmpty { return listed.map { absolute(String($0)) } }

        var directory = LexicalPath.absolute(".", in: workingDirectory)
        func find(_ names: [String]) -> String? {
            let found = names.map { LexicalPath.absolute($0, in: directory) }.filter { files.kind(of: $0) != nil }
            if found.count > 1 {
                let shown = found.map(context.displayName)
                context.warn("found \(shown.joined(separator: " and ")); using \(shown[0])", at: nil)
            }
            return found.first
        }
        while true {
            if let main = find(Self.defaultNames) {
                files.enterProject(at: directory)
                return [main, find(Self.overrideNames)].compactMap { $0 }
            }
            guard directory != "/" else { break }
            directory = LexicalPath.parent(of: directory)
        }
        context.fail("there is no compose.yaml in this directory or its parents; name a file with -f", at: nil)
        return []
    }

    private func name(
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
        let candidates = [written ?? "", String(directory.split(separator: "/").last ?? "")].map(normalized)
        if let name = candidates.first(where: { !$0.isEmpty }) { return name }
        context.fail("the name of the directory is not a valid project name; choose one with -p", at: nil)
        return ""
    }
}
