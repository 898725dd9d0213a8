import StellarCore

/// Finds, reads and merges the files of a compose project.
package struct ComposeLoader {
    /// The values of `-f`. If empty, the loader looks for the default files.
    package var paths: [String] = []
    package var projectName: String?
    package var profiles: [String] = []
    package var envFiles: [String] = []

    private let workingDirectory: String
    private let environment: [String: String]
    private let files: any ProjectFiles

    package init(workingDirectory: String, environment: [String: String], files: any ProjectFiles) {
        self.workingDirectory = workingDirectory
        self.environment = environment
        self.files = files
    }

    /// Loads the project. Problems are in its ``ComposeProject/diagnostics``; if a file is unusable, the root is null.
    package func load() -> ComposeProject {
        ComposeProject(name: "", directory: workingDirectory, root: JSONNode(.null))
    }
}
