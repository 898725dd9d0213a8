import StellarCore
import StellarPlatform

/// The names in a compose project. Unlike ``ComposeProject``, it also loads if the project is not ready to deploy.
package struct ProjectOutline: Sendable {
    /// The app's name; nil if there is no project, or an error hides its name.
    package var app: String?
    /// The project's name as Docker Compose spells it.
    package var composeName: String?
    /// ``composeName`` without the site at its end.
    package var nameWithoutSite: String?
    /// The keys of the services and jobs, in all profiles.
    package var services: [String] = []
    /// The keys of the named volumes.
    package var volumes: [String] = []
    package var sites: SiteFiles?
    /// The error that hides the project's name.
    package var problem: ComposeError?

    /// Finds the project as a deploy does. It asks no questions, and does not read standard input.
    package static func load(in directory: String, options: ComposeProject.Options) -> ProjectOutline {
        let directory = LexicalPath.absolute(directory, in: FileManager.default.currentDirectoryPath)
        let typed = (options.files + options.chosenEnvFiles).map { LexicalPath.absolute($0, in: directory) }
        do {
            let reader = ProjectReader(allowing: typed, standardInput: options.standardInput, pipes: options.pipes)
            return try options.loader(in: directory, files: reader).outline()
        } catch {
            return ProjectOutline(problem: error)
        }
    }
}
