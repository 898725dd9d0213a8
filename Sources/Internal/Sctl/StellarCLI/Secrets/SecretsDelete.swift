import ArgumentParser
import StellarClient
import StellarCore

struct SecretsDelete: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Move a secret that no service uses to the trash.",
        usage: "sctl [global options] secrets delete <name> [<options>]",
        discussion: """
            The trash keeps the value for a day, and for as long as it has a volume of the app. To get it back, use \
            'sctl secrets set --from-trash'. Removing an app does not remove its secrets.

            While the app has volumes, removing a generated secret needs --allow generated-secret, because a database \
            may be locked without it.

            --purge permanently deletes the secret and its values in the trash. It requires the admin role.

            EXAMPLES:
              sctl secrets rm shop.api_token
              sctl secrets rm shop.api_token --purge --yes
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var secret: SecretNameArgument
    @OptionGroup var allow: AllowOption

    @Flag(help: "Delete the secret permanently, including its values in the trash.")
    var purge: Bool = false

    @Flag(help: "With --purge, keep the secret, and delete only its values in the trash.")
    var trashOnly: Bool = false

    @Flag(name: .shortAndLong, help: "With --purge, do not ask.")
    var yes: Bool = false

    func validate() throws {
        guard purge || !trashOnly else { throw ValidationError("--trash-only requires --purge") }
    }

    func run(with client: ClusterClient) async throws {
        let allows: Bool = allow.contains(.generatedSecret)
        guard purge else {
            try await client.deleteSecret(secret.name, allowingGeneratedSecret: allows)
            report(secret.name, "deleted")
            return console.note(
                "The trash keeps it for a day. To get it back: \(Remedy("secrets", "set", secret.name, "--from-trash"))"
            )
        }
        let subject: String = (trashOnly ? "the trashed values of " : "all values of ") + secret.name
        try resolver(secret.project).confirm("Permanently delete", [subject], yes: yes)
        try await client.purgeSecret(secret.name, trashOnly: trashOnly, allowingGeneratedSecret: allows)
        report(secret.name, "purged", "permanently deleted \(subject)")
    }
}
