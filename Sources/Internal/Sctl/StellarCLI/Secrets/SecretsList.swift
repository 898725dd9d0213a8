import ArgumentParser
import StellarAPI
import StellarClient
import StellarPlatform
import SwiftProtobuf

struct SecretsList: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List secrets and the services that use them.",
        usage: "sctl [global options] secrets list [--trash] [<app> ...]",
        discussion: """
            Secret values are not shown.

            EXAMPLES:
              sctl secrets list shop
              sctl secrets list --trash
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    @Flag(help: "List the trash instead. 'sctl secrets set --from-trash' can restore these values.")
    var trash: Bool = false

    @Argument(
        help: ArgumentHelp(
            "List only the secrets of this app or service. (default: this directory's project, or all)",
            valueName: "app"
        ),
        completion: NameCompletion.apps
    )
    var apps: [String] = []

    func run(with client: ClusterClient) async throws {
        let read: ([String]) async throws -> Gathered<SecretsSecret> = {
            try await trash ? client.listSecretTrash($0) : client.listSecrets($0)
        }
        let secrets =
            try await list(apps, in: scope, resolve: { try await $0.target($1, for: .app) }, read: read) ?? Gathered()
        try render(gathered: secrets) {
            let now = Int64(time(nil))
            guard !trash else { return Self.table(ofTrash: secrets.items, now: now) }
            var table = Table(["SECRET", "VERSION", "UPDATED", "USED BY"], minimumWidth: 0)
            for secret in secrets.items {
                table.add(
                    secret.name,
                    secret.version,
                    secret.hasUpdatedAt ? secret.updatedAt.ago(now: now) : "missing",
                    secret.services.isEmpty ? "-" : secret.services.joined(separator: ", ")
                )
            }
            return table.text
        }
    }

    /// - Parameter now: seconds since 1970.
    private static func table(ofTrash secrets: [SecretsSecret], now: Int64) -> String {
        var table: Table = Table(["SECRET", "ITEM", "TRASHED"], minimumWidth: 0)
        for secret in secrets { table.add(secret.name, secret.version, secret.trashedAt.ago(now: now)) }
        return table.text
    }
}
