import ArgumentParser
import StellarAPI
import StellarClient
import StellarPlatform
import SwiftProtobuf

struct SecretsList: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List secrets and the services that use them.",
        usage: "sctl [global options] secrets list [<app> ...]",
        discussion: """
            Secret values are not shown.

            EXAMPLES:
              sctl secrets list shop
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    @Argument(
        help: ArgumentHelp(
            "List only the secrets of this app or service. (default: this directory's project, or all)",
            valueName: "app"
        ),
        completion: NameCompletion.apps
    )
    var apps: [String] = []

    func run(with client: ClusterClient) async throws {
        let secrets =
            try await list(apps, in: scope, resolve: { try await $0.target($1, for: .app) }, read: client.listSecrets)
            ?? Gathered()
        try render(gathered: secrets) {
            let now = Int64(time(nil))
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
}
