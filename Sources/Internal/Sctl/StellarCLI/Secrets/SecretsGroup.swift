import ArgumentParser
import StellarCompose
import StellarCore

struct SecretsGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "secrets",
        abstract: "Set, list and remove secrets.",
        subcommands: [SecretsSet.self, SecretsList.self, SecretsDelete.self],
        aliases: ["secret"]
    )
}

/// The argument that names one secret.
struct SecretNameArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp(
            "The secret's name: APP.NAME, such as shop.db_password, or NAME in a project.",
            valueName: "name"
        ),
        completion: NameCompletion.secrets
    )
    var name = ""

    @Argument(help: .private)
    var extra: [String] = []

    @OptionGroup var project: ProjectOption

    mutating func validate() throws {
        let leading = LeadingOptions.current
        if !name.contains(".") || leading.environment != nil || leading.sites != nil,
            let app = try ProjectOption.load(named: project.projectName).project.app
        {
            if !name.contains(".") { name = "\(app).\(name)" }
            guard name.hasPrefix("\(app).") else {
                throw ValidationError("--environment selects the app \(app), so write only the secret's own name")
            }
        }
        // Do not repeat the arguments in an error: they may contain a value.
        let parts = name.split(separator: ".", maxSplits: 1).map(String.init)
        guard parts.count == 2, Name.problem(with: parts[0]) == nil else {
            throw ValidationError("name the secret as APP.NAME, such as shop.db_password")
        }
        guard extra.isEmpty, !name.contains("=") else {
            throw ValidationError(
                "give only APP.NAME. A value is never an argument, because it would stay in your shell's history; "
                    + "\(Remedy("secrets", "set")) reads it from a prompt, stdin or --file"
            )
        }
        if let problem = Secret.problem(withName: parts[1]) { throw ValidationError(problem) }
    }
}
