import StellarCore
import StellarPlatform

/// The names in a compose project. Unlike ``ComposeProject``, it also loads if the project is not ready to deploy.
package struct ProjectOutline: Sendable {
    /// The app's name; nil if there is no project, or an error hides its name.
    package var app: String?
    /// The keys of the services and jobs, in all profiles.
    package var services: [String] = []
    /// The keys of the named volumes.
    package var volumes: [String] = []
    /// The error that hides the project's name.
    package var problem: String?

    /// Finds the project as a deploy does. It asks no questions, and does not read standard input.
    package static func load(in directory: String, options: ComposeProject.Options) -> ProjectOutline {
        let directory = LexicalPath.absolute(directory, in: FileManager.default.currentDirectoryPath)
        let environment = options.variables
        let envFiles = options.chosenEnvFiles
        let typed = (options.files + envFiles).map { LexicalPath.absolute($0, in: directory) }
        var loader = ComposeLoader(
            workingDirectory: directory,
            environment: environment,
            files: ProjectReader(allowing: typed)
        )
        loader.paths = options.files
        loader.projectName = options.name
        loader.envFiles = envFiles
        return loader.outline()
    }
}
