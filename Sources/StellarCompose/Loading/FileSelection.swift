package import StellarCore
import StellarPlatform

/// The environment and the files that an app was deployed from. Later commands use them, unless their options say otherwise.
///
/// Paths start at the top of the project's Git repository, or else at the project's directory, so they hold in any checkout.
package struct FileSelection: Sendable, Hashable, CustomStringConvertible {
    private static let label = "stellar.files"
    /// Stands for standard input, for a file outside the project, or for production's variables in another environment.
    static let unknownPath = "-"

    package var environment: ProjectEnvironment?
    package var files: [String] = []
    /// Empty if the variables come from the default file.
    package var envFiles: [String] = []
    /// nil if the project's directory is that of the first file.
    var directory: String?

    init(environment: ProjectEnvironment? = nil, files: [String] = [], envFiles: [String] = []) {
        self.environment = environment
        self.files = files
        self.envFiles = envFiles
    }

    /// Reads an app's label, which any login that may deploy the app can have written.
    package init?(of app: App) {
        guard let text = app.labels[Self.label], var words = try? ShellWords.split(text)[...] else { return nil }
        while let option = words.popFirst() {
            guard let value = words.popFirst() else { return nil }
            let path = value.isAbsolutePath || value.pathParts.contains("..") ? Self.unknownPath : value
            switch option {
            case "--environment": environment = try? ProjectEnvironment(value)
            case "-f": files.append(path)
            case "--env-file": envFiles.append(path)
            case "--project-directory": directory = path
            default: return nil
            }
        }
        guard let environment else { return }
        // Otherwise a login for staging could make a colleague upload production's passwords.
        envFiles = envFiles.map { environment.isForeign($0) ? Self.unknownPath : $0 }
    }

    package func record(in app: inout App) { app.labels[Self.label] = description }

    /// The options of `sctl deploy` that select the same files.
    package var description: String {
        let options: [(String, [String])] = [
            ("--environment", environment.map { [$0.name] } ?? []), ("-f", files), ("--env-file", envFiles),
            ("--project-directory", directory.map { [$0] } ?? []),
        ]
        return options.flatMap { option, values in values.map { "\(option) \($0.shellWord)" } }.joined(separator: " ")
    }
}

/// A value that a project takes from outside its compose files: a variable, or a secret's file.
package struct ProjectInput: Sendable, Hashable {
    /// The variable's name, or `secret NAME`.
    package var name: String
    /// nil if the variable is not set.
    package var value: String?
    /// The absolute path of the file that has the value; nil if it comes from the process, or is not set.
    package var file: String?
    /// Whether the file is a service's `env_file`, all of whose variables are used.
    package var isOfService = false
}
