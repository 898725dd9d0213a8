import ArgumentParser
import StellarAPI
import SwiftProtobuf

struct SecretsDelete: Verb {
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

    func run() async throws {
        try await withClient { try await $0.secrets.delete(.with { $0.name = secret.name }) }
        report(secret.name, "deleted")
    }
}
