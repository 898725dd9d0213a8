import ArgumentParser
import StellarClient

struct SecretsDelete: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Remove a secret that no service uses.",
        usage: "sctl [global options] secrets delete <name>",
        discussion: """
            This also removes the secret's earlier values, and cannot be undone. Removing an app does not remove its \
            secrets.

            EXAMPLES:
              sctl secrets rm shop.api_token
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var secret: SecretNameArgument

    func run(with client: ClusterClient) async throws {
        try await client.deleteSecret(secret.name)
        report(secret.name, "deleted")
    }
}
