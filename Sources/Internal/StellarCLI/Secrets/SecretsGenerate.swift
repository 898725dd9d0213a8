import ArgumentParser
import StellarAPI
import StellarClient

struct SecretsGenerate: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "generate",
        abstract: "Set a secret to a random value.",
        usage: "sctl [global options] secrets generate <name> [--force] [--progress <mode>]",
        discussion: """
            The value has 32 lowercase letters and digits, and is not printed. Services that use the secret get a \
            rolling update.

            EXAMPLES:
              sctl secrets generate shop.session_key          # Create the secret
              sctl secrets generate shop.session_key --force  # Replace its value
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption
    @OptionGroup var secret: SecretNameArgument

    @Flag(name: .long, help: "Replace the value if the secret already has one.")
    var force = false

    func run(with client: ClusterClient) async throws {
        try await follow(progress.progress) {
            try await client.generateSecret(secret.name, replacing: force, progress: $0)
        }
        report(secret.name, "generated")
    }
}
